/**
 * Runs one production node in this process: opens it, serves its API, reloads its configuration and shuts it down
 * gracefully. The command line handles signals and exit codes.
 */
import { EventEmitter, on } from "node:events";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { loadDetector } from "../engine/config/detector-module.ts";
import type { Catalog } from "../engine/catalog/catalog.ts";
import { externalAddress } from "../engine/joining/own-address.ts";
import { endsWithin } from "../base/process/ends-within.ts";
import { TokenUseFile } from "./token-use-file.ts";
import { NodeCertificates } from "./node-certificates.ts";
import { leaveCatalog, openCatalog } from "./node-catalog.ts";
import { type AdminSocket, startAdminSocket } from "../front/admin/admin-socket.ts";
import { ContinuousBackup } from "../engine/backup/continuous.ts";
import { type BoundAddresses, FrontEnds } from "../front/common/running-front-ends.ts";
import { ClientService } from "../engine/service/client-service.ts";
import { type LoadedConfig } from "../engine/config/load-config.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import {
  fitLive,
  fitPages,
  fitPeerBuffers,
  fitReaders,
  whyTooLittleMemory,
} from "../engine/config/memory.ts";
import { configuredSchema } from "../engine/catalog/schema.ts";
import { receivedSchema } from "./received-schema.ts";
import { Contacts } from "../engine/joining/contacts.ts";
import { admitsPeers } from "../engine/config/plaintext-peers.ts";
import { checkedTls } from "../engine/config/tls-files.ts";
import type { Logger, NodeLog } from "../engine/observe/logger.ts";
import { NodeMetrics } from "../engine/observe/metrics.ts";
import { noSpans, type SpanOptions, startSpans } from "../engine/observe/spans.ts";
import { expiryWarningMs, readCertificate } from "../engine/security/certificate-info.ts";
import { releaseChild, signal } from "../base/process/child.ts";
import { limitDeadBuffers } from "../base/process/dead-buffers.ts";
import { collectSparingly, giveBackSignal } from "../base/process/idle-gc.ts";
import { measureMemory } from "../base/process/memory-use.ts";
import { removeLeftovers } from "../engine/store/copies/backup-leftovers.ts";
import { isLocked } from "../engine/store/database/open-database.ts";
import type { ApiWorkers } from "../front/workers/api-workers.ts";
import { closeDatabaseFiles } from "./closed-files.ts";
import { watchDatabaseFiles } from "./file-watch.ts";
import { frontEndKinds, httpApi } from "./front-end-list.ts";
import { refuseIfLeft } from "./left-mark.ts";
import { requireReadableState } from "./saved-state.ts";
import { LocalNode } from "./local-node.ts";
import type { LocalNodeOptions } from "./local/options.ts";
import type { NetFailure, PeerSnapshot, Started } from "../engine/replication/net-messages.ts";
import { finishInstall, removeSnapshots } from "../engine/writer/rebuild/database-files.ts";
import { MemoryGuard } from "./memory-guard.ts";
import { noteReload, removePid, runningPid, writePid } from "./pid-file.ts";
import { RebuildingAgent, type StartedAgent } from "./rebuilding-agent.ts";
import { reseedIdFor } from "./reseeded.ts";
import { Reloading } from "./reloading.ts";
import { loadMergeModules, missingPolicies } from "../engine/config/merge-modules.ts";
import { diskProblems, expiryProblem, renewalAdvice, upkeepProblems } from "./problems/host.ts";
import type { NodeProblem } from "../engine/observe/problem.ts";
import type { Decree } from "../../core/wire/decree-messages.ts";

/** The node cannot start or continue. The message is one line that says why and what to do. */
export class AgentError extends Error {
  override name = "AgentError";
  readonly code: NetFailure;

  constructor(code: NetFailure, message: string) {
    super(message);
    this.code = code;
  }
}

/** The options of `startAgent`. */
export interface AgentOptions {
  readonly loaded: LoadedConfig;
  /** Reads the configuration again. @throws ConfigError */
  readonly loadAgain: () => LoadedConfig;
  readonly log: NodeLog;
  readonly version: string;
  /** Called if the node fails fatally after it has started. */
  readonly failed: (error: AgentError) => void;
  /** Called when an operator has made the node leave. It must lead to `stop`, which is the default. */
  readonly left?: () => void;
}

interface StartOptions extends AgentOptions {
  /** The addresses that the front ends have bound. They are kept across the restart for a rebuild. */
  readonly bound: BoundAddresses;
  readonly left: () => void;
  /** Called if this file of the database has been deleted or replaced. */
  readonly lostFile: (file: string) => void;
}

/** A running node, as `startAgent` returns it. */
export interface Agent {
  readonly node: LocalNode;
  readonly started: Started;
  /** The addresses of the HTTP API, with the ports that were actually bound. */
  readonly apiAddresses: readonly string[];
  reload(): Promise<readonly string[]>;
  /** For the watchdog: resolves if the network thread responds, with how long the writer has been hung (0 during a rebuild). */
  pulse(): Promise<{ readonly storeBusyMs: number }>;
  /** Ends running requests, hands its last writes to peers, leaves the cluster and closes the database. See `node.handedOver`. */
  stop(): Promise<void>;
}

/** Time limits for the steps of a graceful stop. */
const clientGraceMs = 3000;
const leaveGraceMs = 3000;
/** The time allowed for leaving before an immediate restart. Peers that miss the leave message see the node rejoin. */
const briefLeaveMs = 50;
const spanGraceMs = 1000;
/** The most reader processes that the main process starts. */
const maxReaders = 8;
/** The time limit for a stop after the database's files were lost, since the node may then be unable to finish stopping. */
const lostFileStopMs = 25_000;
const expiryCheckMs = 12 * 3_600_000;
const dayMs = 86_400_000;

/**
 * Starts a node in this program. It handles no signals: call `stop` before the program exits.
 * @throws AgentError, ConfigError, ListenError
 * @example
 * ```ts
 * import { loadConfig, startAgent, startLog } from "patina";
 *
 * const set = ["db.path=app.db", "gossip.addr=127.0.0.1:0", "api.addr=127.0.0.1:0"];
 * const load = () => loadConfig({ file: null, usualFiles: [], set, env: {}, cwd: process.cwd() });
 * const log = startLog({ name: "app", format: "text", level: "warn" });
 * const agent = await startAgent({ loaded: load(), loadAgain: load, log, version: "1.0", failed: console.error });
 * const { batches } = await agent.node.query({ sql: "SELECT 1 + ?", parameters: [2], timeoutMs: null });
 * for await (const rows of batches) console.log(rows); // => [ [ 3 ] ]
 * await agent.stop();
 * ```
 */
export async function startAgent(given: AgentOptions): Promise<Agent> {
  const bound: BoundAddresses = new Map();
  let agent: Agent | null = null;
  const left = given.left ?? (() => void agent?.stop());
  const lostFile = (file: string): void => void stopForLostFile(agent, file, given);
  const options = { ...given, bound, left, lostFile };
  const { config } = options.loaded;
  const other = runningPid(config.db.path);
  // The pid file alone proves nothing: it may have been copied along with a database in use.
  if (other !== null && other !== process.pid && isLocked(config.db.path)) {
    const remedy = "stop that node, or give this one its own file";
    throw new AgentError(
      "open",
      `db.path: ${config.db.path} is in use by another node (process ${other}); ${remedy}`,
    );
  }
  refuseIfLeft(config.db.path);
  requireReadableState(config.db.path);
  finishInstall(config.db.path);
  writePid(config.db.path);
  try {
    removeSnapshots(config.db.path);
    removeLeftovers(config.db.path);
    agent = new RebuildingAgent(await start(options, 0), {
      log: options.log.log,
      restart: (inForce, rebuilds) => start({ ...options, loaded: inForce }, rebuilds),
      failed: (why) => options.failed(new AgentError("open", why)),
    });
    return agent;
  } catch (error) {
    removePid(config.db.path);
    throw error;
  }
}

/** An orderly stop saves what can be saved: it passes the last writes to the peers, and checkpoints the write-ahead log. */
async function stopForLostFile(
  agent: Agent | null,
  file: string,
  { log, failed }: AgentOptions,
): Promise<void> {
  const why = `${file} was deleted, moved or replaced while the node was running`;
  log.log.error({}, `${why}; stopping, because further writes would be lost`);
  await Promise.race([agent?.stop().catch(() => {}), sleep(lostFileStopMs, null, { ref: false })]);
  failed(new AgentError("disk", `${why}; stop a node before you change its files`));
}

/** Pins the gossip port that the system chose, so that a restart binds the same one. */
function withPort(loaded: LoadedConfig, { listening }: Started): LoadedConfig {
  const { config } = loaded;
  return { ...loaded, config: { ...config, gossip: { ...config.gossip, addr: listening } } };
}

async function start(options: StartOptions, rebuilds: number): Promise<StartedAgent> {
  const { config } = options.loaded;
  const { log } = options.log;
  const reloading = new Reloading(options.loadAgain, options.log);
  const reload = (): Promise<readonly string[]> => recordReload(reloading.run(), config.db.path);
  const arrivals = new EventEmitter();
  const snapshots = on(arrivals, "snapshot") as AsyncIterable<[PeerSnapshot]>;
  const fronts = new FrontEnds(frontEndKinds(config), config, options.bound);
  const certificates = new NodeCertificates(options.loaded, reloading, fronts, log);
  const { node, started } = await startNode(options, fronts, certificates.decrees, {
    joining: certificates,
    isLastIssuer: () => certificates.isLastIssuer,
    rebuilds,
    reload,
    leftBehind: (snapshot) => arrivals.emit("snapshot", snapshot),
  });
  const collected = spanOptionsOf(config, options.version, started);
  const spans = collected === null ? noSpans : await startSpans(collected);
  const metrics = new NodeMetrics();
  const service = new ClientService({
    migrationLock: node.migrationLock,
    locks: node.locks,
    node,
    config: config.api,
    mayBeOpen: fronts.mayBeOpen,
    denied: () => metrics.refused("right"),
  });
  let admin: AdminSocket | null = null;
  let catalog: Catalog | null = null;
  try {
    catalog = await openCatalog(config, node, started, log);
    if (config.adminPath !== null) admin = await startAdminSocket(service, config.adminPath);
    await fronts.start({ service, catalog, log, metrics, spans, collected });
  } catch (error) {
    admin?.close();
    catalog?.close();
    service.close();
    await node.stop(0);
    throw error;
  }
  const endLeaving = leaveCatalog(config, node, started, log);
  const api = fronts.running(httpApi);
  const workers = api?.workers ?? null;
  if (workers !== null) node.joinWorkers(workers);
  const tokenUses = new TokenUseFile(config.db.path, service, workers);
  node.tokenUses = () => tokenUses.list();
  let expiring: readonly NodeProblem[] = [];
  const checkExpiry = (): void => {
    expiring = reportExpiry(reloading.config, fronts, log, metrics);
  };
  const rotated = (): void => {
    checkExpiry();
    certificates.endorse();
  };
  reloading.begin(options.loaded, { node, fronts, catalog, rotated });
  checkExpiry();
  certificates.start(node, started.address);
  metrics.watchCounts(() => certificates.counts);
  const backups = backupsOf(config, node, log);
  const guard = guardMemory(config, node, fronts, workers, log);
  if (backups !== null) node.backupCounts = backups.counts;
  metrics.watchCounts(() => ({ ...guard.counts, ...catalog?.checks.counts }));
  node.problems.config = () => reloading.config;
  node.problems.watch(() => [
    ...diskProblems(dirname(config.db.path)),
    ...upkeepProblems({ ...backups?.counts, ...certificates.counts }),
    ...expiring,
  ]);
  const expiry = setInterval(checkExpiry, expiryCheckMs);
  expiry.unref();
  const endWatch = watchDatabaseFiles(config.db.path, options.lostFile);
  return {
    node,
    started,
    apiAddresses: api?.addresses ?? [],
    reload,
    snapshots,
    loaded: () => withPort(reloading.loaded, started),
    pulse: () => node.pulse(),
    stop: async (comesBack = false) => {
      node.announceStop();
      clearInterval(expiry);
      endWatch();
      endLeaving();
      certificates.close();
      guard.stop();
      backups?.close();
      admin?.close();
      // A disk that hangs must not delay the stop.
      const usesSaved = endsWithin(tokenUses.close(), clientGraceMs);
      await fronts.close(clientGraceMs);
      await usesSaved;
      catalog?.close();
      service.close();
      metrics.close();
      await node.stop(comesBack ? briefLeaveMs : leaveGraceMs, !comesBack);
      removePid(config.db.path);
      // An unreachable span collector must not delay the stop.
      await Promise.race([spans.close().catch(() => {}), sleep(spanGraceMs)]);
    },
  };
}

/** Opens the database and joins the cluster, once it is certain that the front ends can listen. */
async function startNode(
  options: StartOptions,
  fronts: FrontEnds,
  decrees: readonly Decree[],
  hooks: Pick<LocalNodeOptions, "rebuilds" | "reload" | "leftBehind" | "joining" | "isLastIssuer">,
): Promise<{ readonly node: LocalNode; readonly started: Started }> {
  const { config } = options.loaded;
  const schema = [...receivedSchema(config), ...configuredSchema(config)];
  const tls = config.gossip.tls === null ? null : checkedTls(config.gossip.tls);
  const policies = loadMergeModules(config.db.mergeModules);
  // Only to refuse a faulty file early: the network thread loads its own copy.
  loadDetector(config.gossip.detectorModule);
  if (config.gossip.detectorModule !== undefined)
    options.log.log.info({ file: config.gossip.detectorModule }, "loaded a failure detector");
  for (const warning of missingPolicies(schema, policies)) options.log.log.warn(warning);
  await fronts.check();
  if (!fronts.isOpen) closeDatabaseFiles(config.db.path, options.log.log);
  const reseedId = await reseedIdFor(config);
  const externalAddr = await externalAddress(config).catch(({ message }: Error) => {
    throw new AgentError("listen", message);
  });
  const failure = Promise.withResolvers<never>();
  let failed: (error: AgentError) => void = failure.reject;
  const readers = Math.min(maxReaders, Math.max(4, availableParallelism()));
  const node = new LocalNode({
    ...hooks,
    left: options.left,
    net: {
      ...netOptions(config, reseedId, externalAddr),
      schema,
      tls,
      decrees,
      admitsPeers: admitsPeers(config.gossip, fronts.isOpen),
    },
    hungAfterMs: config.watchdog.stuckMs,
    subscriptions: config.subscriptions,
    log: options.log.log,
    version: options.version,
    readers: fitReaders(config.memoryBytes, readers),
    liveRoom: fitLive(config.memoryBytes),
    failed: ({ code, why }) => failed(new AgentError(code, why)),
  });
  try {
    const started = await Promise.race([node.start(), failure.promise]);
    failed = options.failed;
    return { node, started };
  } catch (error) {
    await node.abandon();
    throw error;
  }
}

function guardMemory(
  config: NodeConfig,
  node: LocalNode,
  fronts: FrontEnds,
  workers: ApiWorkers | null,
  log: Logger,
): MemoryGuard {
  const tooLittle = whyTooLittleMemory(config.memoryBytes);
  if (tooLittle !== null) log.warn(tooLittle);
  // On a busy machine, the guard's next collection may come after large answers have filled the node with garbage.
  limitDeadBuffers(fitPeerBuffers(config.memoryBytes));
  const guard = new MemoryGuard({
    limitBytes: config.memoryBytes,
    measure: measureMemory,
    short: (shortage) => fronts.short(shortage),
    isWriting: () => node.isWriting(),
    endTransaction: () => node.endTransaction(),
    endProcess: (pid) => {
      if (node.readers.endTooLarge(pid) || node.live.endTooLarge(pid)) return;
      // Notify the reader's owner first, or it would take the kill for a crash and run the query again.
      workers?.readerTooLarge(pid);
      signal(pid, "SIGKILL");
    },
    release: releaseChild,
    giveBack: (pid) => {
      node.readers.endIdle();
      if (pid === process.pid) void collectSparingly();
      else signal(pid, giveBackSignal);
    },
    log: (message, fields) => log.warn(fields, message),
  });
  guard.start();
  node.asked = () => guard.stir();
  return guard;
}

function netOptions(
  config: NodeConfig,
  reseedId: number | null,
  externalAddr: string | null,
): Omit<LocalNodeOptions["net"], "schema" | "tls"> {
  const { db, gossip, name, memoryBytes } = config;
  const { bootstrap } = gossip;
  const contacts = gossip.autoRenew === true ? new Contacts(db.path).addresses : [];
  // The founder has no bootstrap nodes. If it loses its database, it must not found a second cluster.
  const bootstrapsByContacts = bootstrap.length === 0 && contacts.length > 0;
  const bootstrapNodes = bootstrapsByContacts ? contacts : bootstrap;
  return {
    db: { ...db, pagesKiB: fitPages(memoryBytes), bufferBytes: fitPeerBuffers(memoryBytes) },
    name,
    gossip: {
      ...gossip,
      externalAddr,
      bootstrap: [...new Set([...bootstrapNodes, ...(gossip.mergeWith ?? [])])],
      contacts,
      bootstrapsByContacts,
      reseedId,
    },
  };
}

function backupsOf(
  { backup, db }: NodeConfig,
  node: LocalNode,
  log: Logger,
): ContinuousBackup | null {
  const { target } = backup;
  if (target === null) return null;
  return new ContinuousBackup({
    config: { ...backup, target },
    db,
    log,
    origin: () => node.backupOrigin,
    unready: () => node.unready,
  });
}

/** The options for exporting spans; null if no collector is configured. */
function spanOptionsOf(config: NodeConfig, version: string, started: Started): SpanOptions | null {
  const { otlpEndpoint: endpoint } = config.telemetry;
  return endpoint === null
    ? null
    : { endpoint, name: config.name, version, actorId: started.actorId };
}

/** Records the outcome of a reload in the pid file, for a caller that asked for it by signal. */
async function recordReload(
  reload: Promise<readonly string[]>,
  dbPath: string,
): Promise<readonly string[]> {
  try {
    const changes = await reload;
    noteReload(dbPath, { changes, error: null });
    return changes;
  } catch (error) {
    noteReload(dbPath, { changes: [], error: (error as Error).message });
    throw error;
  }
}

/** Exports each certificate's expiry time as a metric, and logs and returns those that are near. */
function reportExpiry(
  config: NodeConfig,
  fronts: FrontEnds,
  log: Logger,
  metrics: NodeMetrics,
): NodeProblem[] {
  const problems: NodeProblem[] = [];
  const { gossip } = config;
  const served = fronts.tlsFiles(config).map(({ certFile }) => certFile);
  const files = [gossip.tls?.caFile, gossip.tls?.certFile, ...served];
  for (const file of new Set(files)) {
    if (file === undefined) continue;
    try {
      const { expiresMs } = readCertificate(readFileSync(file));
      metrics.certificateExpires(file, expiresMs / 1000);
      const leftMs = expiresMs - Date.now();
      // Renewal has its own warning.
      const isRenewed = gossip.autoRenew === true && file === gossip.tls?.certFile;
      if (isRenewed || leftMs > expiryWarningMs) continue;
      const found = expiryProblem(file, expiresMs, renewalAdvice(file, config));
      problems.push(found);
      log.warn(
        { file, days: Math.floor(leftMs / dayMs) },
        `a certificate expires soon: ${found.remedy}`,
      );
    } catch (error) {
      log.warn({ file, why: (error as Error).message }, "could not read a certificate");
    }
  }
  return problems;
}
