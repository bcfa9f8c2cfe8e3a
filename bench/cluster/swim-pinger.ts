/**
 * A non-member with a cluster certificate, on its own thread, that pings a node repeatedly and
 * reports how long each answer took. Nodes answer pings from any authenticated peer. The pinger
 * shares the cores with the nodes, so its own waits for a core are subtracted. The node's waits for
 * a core still count.
 */
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { type Address, address } from "../../core/base/ids.ts";
import { beginPing, decodeSwim } from "../../core/wire/swim-messages.ts";
import { Writer } from "../../core/wire/writer.ts";
import { waitsOfThisThread } from "../../runtime/engine/transport/contention.ts";
import { createTransport } from "../../runtime/engine/transport/create-transport.ts";
import type { TransportKind, TransportTls } from "../../runtime/engine/transport/transport.ts";

export interface PingerOptions {
  /** The node's gossip address. */
  readonly target: string;
  /** One of the cluster's addresses that nobody listens on, and the certificate for it. */
  readonly listen: string;
  readonly tls: TransportTls;
  readonly clusterId: number;
  readonly transport: TransportKind;
}

export interface PingTimes {
  /** Round-trip times in ms, ascending, minus the pinger's own waits for a core. */
  readonly answers: readonly number[];
  /** Pings that were lost, or still unanswered when the results were taken. */
  readonly unanswered: number;
  /** Answers from which such a wait was subtracted: the node took at least that long. */
  readonly shortened: number;
}

const everyMs = 10;
/** The pinger's waits for a core up to this length are not subtracted. */
const ownWaitMs = 3;

export class Pinger {
  readonly #worker: Worker;

  private constructor(worker: Worker) {
    this.#worker = worker;
  }

  /** Resolves when the node has answered once. */
  static start(options: PingerOptions): Promise<Pinger> {
    const worker = new Worker(new URL(import.meta.url), { workerData: options });
    return new Promise((resolve, reject) => {
      worker.once("error", reject);
      worker.once("message", () => resolve(new Pinger(worker)));
    });
  }

  /** The results since the last call. */
  take(): Promise<PingTimes> {
    return new Promise((resolve) => {
      this.#worker.once("message", (times: PingTimes) => resolve(times));
      this.#worker.postMessage("take");
    });
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

interface Moment {
  readonly atMs: number;
  /** How long this thread had waited for a core by then. */
  readonly waitedMs: number;
}

function waitedMs(): number {
  return waitsOfThisThread()?.ms ?? 0;
}

/**
 * The current time. If the thread loses its core between reading the two clocks, both are read
 * again.
 */
function moment(): Moment {
  let waited = waitedMs();
  for (;;) {
    const atMs = performance.now();
    const after = waitedMs();
    if (after === waited) return { atMs, waitedMs: waited };
    waited = after;
  }
}

async function ping({
  target,
  listen,
  tls,
  clusterId,
  transport: kind,
}: PingerOptions): Promise<void> {
  const ignore = (): void => undefined;
  const sent = new Map<number, Moment>();
  let answers: number[] = [];
  let shortened = 0;
  let begun = false;
  const transport = await createTransport({
    listen,
    clusterId,
    tls,
    kind,
    events: {
      greeting: () => ({ marks: [], history: "none", role: "joiner", expects: "nothing" }),
      message(_from, channel, bytes) {
        if (channel !== "swim") return;
        const decoded = decodeSwim(bytes);
        if (decoded.type !== "message" || decoded.message.kind !== "ack") return;
        const { seq } = decoded.message;
        const ping = sent.get(seq);
        if (ping === undefined) return;
        sent.delete(seq);
        const now = moment();
        const ownMs = now.waitedMs - ping.waitedMs;
        const wait = ownMs > ownWaitMs;
        if (wait) shortened++;
        answers.push(now.atMs - ping.atMs - (wait ? ownMs : 0));
        if (begun) return;
        begun = true;
        // Discard pings lost while the connection was being established.
        answers = [];
        shortened = 0;
        sent.clear();
        parentPort?.postMessage("begun");
      },
      unreachable: ignore,
      rtt: ignore,
      datagramBytes: ignore,
      rejected: ignore,
    },
  });
  const to: Address = address(target);
  const writer = new Writer();
  let seq = 0;
  setInterval(() => {
    seq = (seq + 1) % 65_536;
    sent.set(seq, moment());
    beginPing(writer, 0, seq, 0, 0, 0);
    writer.varint(0); // No records.
    transport.send(to, "swim", false, writer.finish());
  }, everyMs);
  parentPort?.on("message", () => {
    const taken = answers.sort((a, b) => a - b);
    const youngMs = performance.now() - everyMs * 2;
    const waiting = [...sent].filter(([, { atMs }]) => atMs < youngMs).map(([waits]) => waits);
    for (const waits of waiting) sent.delete(waits);
    const times: PingTimes = { answers: taken, unanswered: waiting.length, shortened };
    answers = [];
    shortened = 0;
    parentPort?.postMessage(times);
  });
}

if (!isMainThread && (workerData as Partial<PingerOptions> | null)?.target !== undefined) {
  await ping(workerData as PingerOptions);
}
