/**
 * Assembles a node's service catalog: its in-memory view of the catalog's tables, its own registrations and health checks, and the
 * member list. The keeper, started once the node is ready, restores this node's rows and reaps those of dead nodes.
 */
import { stalledAfterMs } from "../../../core/stall/stall.ts";
import { endsWithin } from "../../base/process/ends-within.ts";
import { ConfigError } from "../config/config-error.ts";
import { hostOf } from "../config/listen-guard.ts";
import type { CatalogConfig } from "../config/node-config.ts";
import type { Logger } from "../observe/logger.ts";
import {
  type MemberInfo,
  type NodeService,
  ServiceError,
  type Statement,
} from "../service/node-service.ts";
import { CheckRunner } from "./checks/check-runner.ts";
import { ProbeThread } from "./checks/probe-thread.ts";
import { readDefinitions } from "./definitions/files.ts";
import { MirrorWatch } from "./mirror-watch.ts";
import { CarriedFile, readCarried } from "./own/carried.ts";
import type { Definitions } from "./own/definitions.ts";
import { KeeperHost } from "./own/keeper-host.ts";
import { loadLastRun } from "./own/last-run.ts";
import { Registry } from "./own/registry.ts";
import type { StoredRow } from "./own/stored.ts";
import type { NodeRecord } from "./records.ts";
import { CatalogState, type StateLimits } from "./state/catalog-state.ts";
import { Distances } from "./state/distances.ts";
import { DistancesTable } from "./state/distances-table.ts";
import { isReadable } from "../service/readable.ts";
import { MembersTable } from "./state/members-table.ts";
import { NodeTallies } from "./state/node-tallies.ts";
import { TableFollower } from "./state/table-follower.ts";
import { TableReader } from "./state/table-reader.ts";
import { commit } from "./write-behind.ts";
import type { CurrentOverlay } from "../readers/overlay.ts";
import { Notes } from "./unstored/notes.ts";
import { primaryKeyOf } from "./statements.ts";
import { Deputy } from "./unstored/deputy.ts";
import { NotedReader } from "./unstored/noted-reader.ts";
import { NotedRows } from "./unstored/noted-rows.ts";
import { overlayOf } from "./unstored/overlay.ts";

export interface CatalogOptions {
  readonly config: CatalogConfig;
  readonly node: Pick<
    NodeService,
    | "transact"
    | "onChange"
    | "members"
    | "onMember"
    | "unready"
    | "hasCaughtUp"
    | "agreement"
    | "withoutMajorityMs"
    | "unreadable"
    | "awaitReadable"
  >;
  /**
   * Notes are messages with catalog rows that a stalled node has not stored yet (`core/stall`). The overlay shows those rows to
   * SQL queries. Without them, only stored rows are visible.
   */
  readonly notes?: Notes;
  readonly overlay?: CurrentOverlay;
  /** The path of the database file. */
  readonly path: string;
  /** This node: its id in hex, and the address that peers dial. */
  readonly self: Pick<MemberInfo, "name" | "addr" | "region"> & { readonly nodeId: string };
  readonly log: Logger;
  readonly limits?: StateLimits | undefined;
}

/** Consul's change indexes start from the clock, so they rise across restarts. They stay below 10^14, as Lua prints 14 digits. */
const indexesPerMs = 20;
const readyPollMs = 100;
/** After this time, a change that is not stored yet shows in this node's answers anyway, through its note. */
const notedMs = 750;
const carryMs = 10_000;

export class Catalog {
  readonly config: CatalogConfig;
  readonly node: CatalogOptions["node"];
  readonly state: CatalogState;
  /** How many instances and checks each node has. */
  readonly sizes: NodeTallies<{ readonly instances: number; readonly checks: number }>;
  readonly registry: Registry;
  readonly checks: CheckRunner;
  readonly mirrorWatch: MirrorWatch;
  readonly #probes = new ProbeThread();
  readonly distances: Distances;
  readonly reader: TableReader;
  readonly #follower: TableFollower;
  readonly #noted: NotedRows;
  readonly #deputy: Deputy;
  readonly #carried: CarriedFile;
  readonly #overlay: CurrentOverlay | undefined;
  #overlayDue: NodeJS.Immediate | null = null;
  readonly #members: MembersTable;
  readonly #distancesTable: DistancesTable;
  readonly #unsubscribe: () => void;
  readonly #log: Logger;
  /** Null until the node is ready. */
  #keeper: KeeperHost | null = null;
  #hasReread = false;
  #isComplete = false;
  /** Polls for the node to become ready, so that the keeper can start; null before and after that wait. */
  #readyPoll: NodeJS.Timeout | null = null;

  private constructor(options: CatalogOptions) {
    const { config, node, path, self, log, notes = new Notes(() => {}) } = options;
    const noted = new NotedReader(path, log, () => this.#noted.lacking);
    this.state = new CatalogState(self.name, noted, Date.now() * indexesPerMs, options.limits);
    this.sizes = new NodeTallies(this.state, (name) => {
      const size = noted.sizeOf(name);
      return size.instances + size.checks === 0 ? null : size;
    });
    const { members } = this.state;
    this.#overlay = options.overlay;
    this.config = config;
    this.node = node;
    this.#log = log;
    this.reader = new TableReader(path, log);
    this.registry = new Registry({
      self: recordOf(self, config),
      node,
      state: this.state,
      log,
      tell: notes.tell,
      // The write counts as done only after this call.
      wrote: () =>
        this.#carried.isInUse && setImmediate(() => void this.#carried.update().catch(() => {})),
    });
    const { registry, reader } = this;
    this.#carried = new CarriedFile(path, () =>
      registry.rows.hasUnwritten ? registry.storedRows() : null,
    );
    this.checks = new CheckRunner(this.registry, this.#probes.probe, log);
    this.mirrorWatch = new MirrorWatch({
      name: self.name,
      state: this.state,
      mayWrite: () => this.#keeper !== null && registry.conflict === null,
      write: (statements) => this.write(statements, { isOwn: true }),
      log,
    });
    this.distances = new Distances(node, self);
    const changed = this.#notedChanged.bind(this);
    this.#noted = new NotedRows({ node, notes, self: self.addr, members, reader, changed });
    const { lacking } = this.#noted;
    this.#deputy = new Deputy({ node, self: self.addr, members, lacking, log });
    this.#follower = new TableFollower(node, this.state, log);
    this.#members = new MembersTable(node, reader, members, log, () => this.#renewOverlay());
    this.#distancesTable = new DistancesTable({
      self,
      nodes: () => [...this.state.nodes.values()].flatMap(({ record }) => record ?? []),
      measured: () => this.distances.measure(),
      reader: this.reader,
      write: (statements) => commit(node, statements, { isOwn: true }),
      log,
    });
    const seen = (member: MemberInfo): void => {
      this.state.setMember(member);
      this.#members.mark(member.addr);
      this.#noted.memberChanged(member.addr);
      for (const name of member.addr === self.addr ? lacking.keys() : [member.name])
        this.#deputy.review(name);
    };
    // The member list has this node only after its first report.
    seen({ ...self, state: "alive", actorId: "", incarnation: 0, epoch: 0, rttMs: null });
    for (const member of node.members()) seen(member);
    this.#unsubscribe = node.onMember(seen);
  }

  #notedChanged(name: string, keys: readonly string[]): void {
    this.#follower.refresh(keys.map((key) => primaryKeyOf(name, key)));
    this.#renewOverlay();
    this.#deputy.review(name);
  }

  #renewOverlay(): void {
    this.#overlayDue ??= setImmediate(() => {
      this.#overlayDue = null;
      this.#overlay?.set(overlayOf(this.#noted.lacking, this.#members.late));
    });
  }

  /** @throws ConfigError */
  static async open(options: CatalogOptions): Promise<Catalog> {
    const catalog = new Catalog(options);
    try {
      await catalog.#start();
      return catalog;
    } catch (error) {
      catalog.close();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { reader, registry } = this;
    await this.#follower.settled();
    const { failure } = this.#follower;
    if (failure !== null) {
      throw new ConfigError(
        `could not read the catalog's tables: ${failure}; names that begin with catalog_ are the catalog's, and if its tables were dropped, patina schema apply on a node with [catalog] creates them again`,
      );
    }
    const files = readDefinitions(this.config);
    const stored = reader.snapshot(() =>
      reader.all<StoredRow>("SELECT * FROM catalog_registrations"),
    );
    const carried = readCarried(this.#carried.path);
    const shown = this.state.own.checks;
    loadLastRun(registry, { rows: carried ?? stored, files, shown }, this.#log);
    if (carried !== null) {
      this.#carried.isInUse = true;
      for (const { kind, id } of [...stored, ...carried])
        if (kind === "instance" || kind === "check") registry.rows.mark(kind, id);
    }
    this.#registerFiles(files);
    await this.checks.start();
    this.#readyPoll = setInterval(
      () => this.node.unready === null && void this.#catchUp(),
      readyPollMs,
    ).unref();
    await this.#catchUp();
    await endsWithin(this.#distancesTable.keep(), this.#waitMs);
  }

  /** Registers what the definition files say now. @returns whether that changed anything @throws ConfigError */
  loadFiles(config: CatalogConfig): boolean {
    return this.#registerFiles(readDefinitions(config));
  }

  #registerFiles(files: Definitions): boolean {
    let isChanged = false;
    const unsubscribe = this.registry.onChange(() => (isChanged = true));
    try {
      this.registry.registerFiles(files);
      return isChanged;
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      throw new ConfigError(`catalog.definition_paths: ${error.message}`);
    } finally {
      unsubscribe();
    }
  }

  /** Why the catalog cannot be read or written; null if it can. */
  get failure(): string | null {
    return this.#follower.failure ?? this.registry.conflict ?? this.registry.rows.failure;
  }

  /** Why the node may lack members or recent rows, and so should change nothing; null if it has caught up. */
  get unready(): string | null {
    return this.node.hasCaughtUp === true ? null : this.node.unready;
  }

  /**
   * Makes a read wait until the node has a complete copy of the data. Returns null if `state` may be read now, and else a promise
   * that resolves when it may.
   * @param timeoutMs shortens the wait for a complete copy @throws ServiceError
   */
  whenReadable(timeoutMs: number | null = null): Promise<void> | null {
    if (isReadable(this.node)) return this.unready === null ? this.completing() : null;
    this.#isComplete = false;
    return this.node.awaitReadable(timeoutMs).then(async () => {
      await this.completing();
    });
  }

  /** Resolves when `state` shows the rows that the node received before it became ready. Returns null once that is so. */
  completing(): Promise<void> | null {
    return this.#isComplete ? null : this.#catchUp();
  }

  /** Resolves when `state` shows all that the store has applied so far. @throws ServiceError */
  async showStored(timeoutMs: number): Promise<void> {
    // The store reports all earlier changes before it answers a transaction.
    const result = await this.node.transact({
      statements: [],
      timeoutMs,
      idempotencyKey: null,
      isOwn: true,
    });
    if (result.type === "failed") throw result.error;
    await this.#follower.settled();
  }

  /**
   * Makes a client's change of the registry, whole or not at all. Resolves when it is on disk and shows in `state`: in the
   * database or, if the writer takes too long, in the carried file (a fallback file beside the database).
   * @throws ServiceError
   */
  async change<T>(change: () => T): Promise<T> {
    if (this.#keeper === null) await this.#startKeeper();
    const { result, isCommitted } = await this.registry.attempt(change, this.#waitMs);
    if (!isCommitted || this.#carried.isInUse) await this.#carry();
    await this.#follower.settled();
    return result;
  }

  /** As `change`, for a heartbeat. The next one repeats it, so it succeeds whatever becomes of its write. */
  async report<T>(heartbeat: () => T): Promise<T> {
    const { rows } = this.registry;
    const { changes } = rows;
    const result = heartbeat();
    if (rows.changes === changes) return result;
    const shown = rows.written().then(() => this.#follower.settled());
    const isStored = await endsWithin(shown, notedMs).catch(() => false);
    // Otherwise a restart would bring the former status back, for as long as its TTL lasts.
    if (!isStored) await endsWithin(this.#carried.update(), notedMs).catch(() => {});
    return result;
  }

  /** How long a client waits for the writer. */
  get #waitMs(): number {
    return this.state.members.get(this.registry.self.member ?? "")?.stall
      ? notedMs
      : stalledAfterMs;
  }

  async #carry(): Promise<void> {
    const why = await endsWithin(this.#carried.update(), carryMs).then(
      (isDone) => (isDone ? null : "the disk is not responding"),
      ({ code, message }: NodeJS.ErrnoException) =>
        code === "ENOSPC" ? "the disk is full" : (code ?? message),
    );
    if (why === null) return;
    throw new ServiceError("disk_full", `could not save the node's registrations: ${why}`, {
      hint: "the change is in effect, but a restart may undo it",
    });
  }

  /** Resolves when `state` shows what the database has now. */
  shown(): Promise<void> {
    return this.#follower.settled();
  }

  /** Resolves when all registrations so far are on disk and show in `state`. @throws ServiceError */
  settled(): Promise<void> {
    return this.change(() => {});
  }

  /**
   * Commits statements of `statements.ts`, and resolves when they show in `state`. Checks no rights.
   * @returns their version; null if nothing changed @throws ServiceError
   */
  async write(
    statements: readonly Statement[],
    options?: Parameters<typeof commit>[2],
  ): Promise<number | null> {
    const version = await commit(this.node, statements, options);
    await this.#follower.settled();
    return version;
  }

  async #catchUp(): Promise<void> {
    const isReady = this.unready === null;
    // A write that fails is logged and retried.
    await this.settled().catch(() => {});
    this.#isComplete ||= isReady;
  }

  /** Only a node that has caught up knows whether its name is free. */
  async #startKeeper(): Promise<void> {
    if (this.node.unready !== null) return;
    // The report that the node is ready can overtake the store's reports of the rows that it has merged.
    if (!this.#hasReread) this.#follower.reread();
    this.#hasReread = true;
    await this.#follower.settled();
    if (this.#readyPoll === null || this.#follower.failure !== null) return;
    this.#stopPolling();
    const { node, state, registry, reader } = this;
    this.#keeper = new KeeperHost({
      node,
      state,
      registry,
      reader,
      reapAfterMs: this.config.reapAfterMinutes * 60_000,
      write: async (statements) => {
        await registry.rows.written();
        await this.write(statements);
      },
      log: this.#log,
    });
  }

  #stopPolling(): void {
    clearInterval(this.#readyPoll ?? undefined);
    this.#readyPoll = null;
  }

  close(): void {
    this.#stopPolling();
    this.#keeper?.close();
    this.#unsubscribe();
    clearImmediate(this.#overlayDue ?? undefined);
    this.#noted.close();
    this.#deputy.close();
    this.#members.close();
    this.#distancesTable.close();
    this.checks.close();
    this.mirrorWatch.close();
    this.#probes.close();
    this.registry.rows.close();
    this.#follower.close();
    this.reader.close();
  }
}

function recordOf(
  { name, addr, region, nodeId }: CatalogOptions["self"],
  config: CatalogConfig,
): NodeRecord {
  const address = config.address ?? hostOf(addr);
  // Consul's clients expect a UUID.
  const id = nodeId.padEnd(32, "0").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  const taggedAddresses = { lan: address, wan: address };
  return { name, id, address, region, meta: config.nodeMeta, taggedAddresses, member: addr };
}
