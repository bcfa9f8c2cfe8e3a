/**
 * An API worker: another copy of the node's HTTP server, in its own process. The main process accepts connections and
 * hands them over.
 */
import type { Socket } from "node:net";
import { type ApiServer, startApi } from "../http/server/server.ts";
import { type NodeLog, startLog } from "../../engine/observe/logger.ts";
import { NodeMetrics } from "../../engine/observe/metrics.ts";
import { noSpans, type Spans, startSpans } from "../../engine/observe/spans.ts";
import { freeWhenIdle, giveBackSignal } from "../../base/process/idle-gc.ts";
import { ParentPipe } from "../../base/process/parent-pipe.ts";
import { ThreadUse } from "../../base/process/thread-use.ts";
import { childHeapGrowsPercent, tuneOnceStarted } from "../../base/process/v8-options.ts";
import { ClientService } from "../../engine/service/client-service.ts";
import type { ToMain, ToWorker, WorkerOptions } from "./messages.ts";
import { RemoteNode } from "./remote-node.ts";

/** Serves the metrics of the whole node, not only of this worker. */
class WorkerMetrics extends NodeMetrics {
  readonly #node: RemoteNode;

  constructor(node: RemoteNode) {
    super();
    this.#node = node;
  }

  override text(): Promise<string> {
    return this.#node.metrics();
  }
}

interface Parts {
  readonly log: NodeLog;
  readonly node: RemoteNode;
  readonly service: ClientService;
  readonly metrics: NodeMetrics;
  readonly spans: Spans;
  readonly api: ApiServer;
}

const send = (message: ToMain): void => pipe.send(message);
let parts: Parts | null = null;
/** Messages that arrived before `open` finished. */
let early: ToWorker[] = [];
const use = new ThreadUse();
/** Chains polls, so that they are answered in order. */
let polls = Promise.resolve();

async function open(options: WorkerOptions): Promise<void> {
  const { path, config, mayBeOpen, tls, log: logged, spans: wanted, timeouts } = options;
  const log = startLog(logged);
  const node = new RemoteNode(path, send);
  const metrics = new WorkerMetrics(node);
  const service = new ClientService({
    node,
    config,
    mayBeOpen,
    denied: () => metrics.refused("right"),
  });
  const spans = wanted === null ? noSpans : await startSpans(wanted);
  const api = await startApi({
    path,
    service,
    config,
    log: log.log,
    metrics,
    spans,
    timeouts,
    handed: { tls },
  });
  parts = { log, node, service, metrics, spans, api };
  for (const message of early) take(message, parts);
  early = [];
  process.on("message", (_, socket) => {
    if (socket !== undefined) api.take(socket as Socket);
  });
  api.limits.share((counts) => send({ type: "counts", counts }));
  send({ type: "up" });
  tuneOnceStarted(childHeapGrowsPercent);
  freeWhenIdle();
  process.on(giveBackSignal, () => node.readers.endIdle());
}

function take(message: ToWorker, all: Parts): void {
  const { log, node, service, api } = all;
  if (node.take(message)) return;
  switch (message.type) {
    case "tokens":
      service.reloadTokens(message.tokens);
      break;
    case "noteOpenRequests":
      polls = polls.then(async () => void (await service.tokenUses()));
      break;
    case "certificate":
      api.reloadTls(message.tls);
      break;
    case "level":
      log.setLevel(message.level);
      break;
    case "elsewhere":
      api.limits.takeElsewhere(message.counts);
      node.shareReaders(message.maxReaders, message.readers);
      break;
    case "closeAfterAnswer":
      api.closeAfterAnswer(message.connections);
      break;
    case "poll":
      polls = polls.then(() => poll(all, message));
      break;
    case "close":
      void close(all, message.graceMs);
      break;
  }
}

async function poll(
  { node, service, metrics, api }: Parts,
  { wantsMetrics, isScraped }: Omit<Extract<ToWorker, { type: "poll" }>, "type">,
): Promise<void> {
  const busy = use.part();
  const { size: readers, kills, queued: queries } = node.readers;
  const reported = wantsMetrics ? await metrics.counted(isScraped) : null;
  if (wantsMetrics) send({ type: "tokenUses", uses: service.tokens.uses });
  send({
    type: "use",
    use: { busy, readers, kills, queries, counts: api.limits.own, metrics: reported },
  });
}

async function close(all: Parts, graceMs: number): Promise<void> {
  const { node, service, spans, api } = all;
  await api.close(graceMs);
  service.close();
  await poll(all, { wantsMetrics: true, isScraped: false });
  node.close();
  await Promise.race([spans.close().catch(() => {}), new Promise((done) => setTimeout(done, 500))]);
  pipe.flush(() => process.exit(0));
}

const pipe: ParentPipe<ToWorker> = new ParentPipe((message) => {
  if (message.type === "open") void open(message.options);
  else if (parts === null) early.push(message);
  else take(message, parts);
});
