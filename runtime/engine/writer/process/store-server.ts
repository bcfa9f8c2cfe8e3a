/** Runs the writer process's commands (`messages.ts`) on the store, one at a time. Errors are returned as answers. */
import { quotedJsonIn } from "../../../../core/schema/nested-json.ts";
import { statSync } from "node:fs";
import type { StoreResponse } from "../../../../core/node/event.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { runStore } from "../../../../core/node/run-store.ts";
import type { Chunk, Served } from "../../../../core/node/store.ts";
import { writeAgain } from "../../../../core/node/write-again.ts";
import { assert } from "../../../../core/base/assert.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { limitDeadBuffers } from "../../../base/process/dead-buffers.ts";
import {
  markOpened,
  markRestored,
  readIsComplete,
  readIsRestored,
  writeIsComplete,
} from "../../store/database/complete.ts";
import { readBeganMs, writeBeganMs } from "../../store/database/began.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { SchemaRefusedError } from "../../store/schema/schema-refusal.ts";
import { deadReferences } from "../../store/schema/dead-references.ts";
import { restrictFilesOf } from "../../store/copies/backup-access.ts";
import { StoreOpenError } from "../../store/database/open-database.ts";
import { isAboutRow, StoreError, storeError } from "../../../base/sqlite/store-error.ts";
import { type ListenOrder, listenTo, type ReportChanges } from "../change-listeners.ts";
import { type Binding, bindActor, rekey, takeFreshActor } from "./signing-key.ts";
import { checkSigningKey, FreshActor, type SigningKey } from "../signing-key.ts";
import type {
  CommittedGroup,
  CommittedVersion,
  FailedAnswer,
  Fenced,
  GroupCommand,
  OpenStore,
  StoreAnswer,
  StoreCommand,
  TransactAnswer,
} from "../messages.ts";
import { ChangeReports } from "./change-reports.ts";
import { HistoryWatch } from "./history-watch.ts";
import { NodeStore } from "./node-store.ts";
import { runRevertJob } from "./revert-job.ts";
import { CommandRefusedError } from "./command-refusals.ts";
import type { UpgradeCopy } from "../../store/copies/upgrade-copy.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { SqliteStoreOptions } from "../../store/store-options.ts";
import { type KeptRehearsal, migrationWaits } from "../precedence.ts";
import { ProgressWriter } from "../progress.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";
import { addedLabel } from "../../store/schema/change-summary.ts";
import type { History } from "../../../../core/lineage/greeting.ts";
import { readPeersExcerpt, writePeersExcerpt } from "./start/peers-excerpt.ts";
import { readLineage, writeLineage } from "../../store/database/lineage-table.ts";
import { readRevocations, writeRevocation } from "../../store/database/revocation-table.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Claim } from "../../../../core/sequence/claims.ts";
import { mandateOf } from "../../../../core/sequence/stand-in.ts";
import { packedCredentials } from "../../store/database/credentials.ts";
import { dropUnusedCredentials } from "./start/unused-credentials.ts";
import { noteIfDamage } from "../../store/file/damage-note.ts";
import { installedVersions } from "../../../../core/crdt/custom-policy.ts";

/** The result of a group of transactions: the answer for the clients, and the versions for the node. */
export interface GroupDone {
  readonly answer: TransactAnswer;
  readonly committed: readonly CommittedVersion[];
}

const lockPollMs = 20;
/** How often the store checks whether another program has written a local table that has listeners. */
const outsideWritesMs = 250;
/** How long an idle client's transaction is kept open. It holds the file's lock, which another program may need. */
const keptIdleMs = 250;
const hourMs = 3_600_000;
/** The first scrub starts this long after startup, when a node has usually caught up. */
const scrubFirstMs = 600_000;

export class StoreServer {
  #store: NodeStore | null = null;
  #signing: SigningKey | null = null;
  #progress: ProgressWriter | null = null;
  /** The database's path, for error messages. */
  #path = "";
  /** Whether the actor that this node writes as is settled. */
  #isAdmitted = false;
  #history: HistoryWatch | null = null;
  #claims: readonly Claim[] = [];
  /** The mode of the database file at the last check. */
  #mode: number | undefined;
  #reports: ChangeReports | null = null;
  #idle: NodeJS.Timeout | undefined;
  #isPolling = false;

  carryOut(command: StoreCommand): StoreAnswer {
    try {
      this.#progress?.atJob();
      this.#endRehearsal();
      return this.#dispatch(command);
    } catch (error) {
      return this.#failed(error);
    } finally {
      this.#pollWhileWatched();
    }
  }

  /** The change of the cluster's schema that the last command brought; null if none. */
  takeFollowed(): Extract<StoreAnswer, { type: "followed" }> | null {
    const followed = this.#store?.takeFollowed() ?? null;
    return followed === null ? null : { type: "followed", ...followed };
  }

  /** After a command, carries over the writes that a schema change missed (`NodeStore.carry`). Returns the versions written. */
  carry(): readonly CommittedVersion[] {
    if (!this.#isAdmitted || !this.#store?.mayCarry) return [];
    try {
      return this.#store.carry();
    } catch (error) {
      // The next command will hit the same damage, and has a caller to report it to.
      if (storeError(this.#path, error) === null) throw error;
      return [];
    }
  }

  /** Runs client transactions and commits them together. */
  runGroup({ group, members }: GroupCommand): GroupDone {
    try {
      const { results, committed } = this.#opened().groups.run(Date.now(), group, members);
      clearTimeout(this.#idle);
      const idleMs = this.kept?.isMigration
        ? Math.max(this.kept.costMs, migrationWaits.allMs)
        : keptIdleMs;
      if (this.kept !== null) this.#idle = setTimeout(() => this.#endRehearsal(), idleMs).unref();
      if (members[0]?.replay?.migration && results[0]?.type === "committed")
        results[0] = { ...results[0], schema: this.#opened().schema() };
      // A client's commit is reported before it is answered.
      this.#reports?.flush();
      return { answer: { type: "group", results }, committed };
    } catch (error) {
      return { answer: this.#failed(error), committed: [] };
    } finally {
      this.#pollWhileWatched();
    }
  }

  get wantsRanges(): boolean {
    return this.#isAdmitted && this.#store?.sqlite.engine.numbers.mayBeLow === true;
  }

  /** The kind of data that the database holds (`history-watch.ts`), if that has changed since the last call. */
  takeHistory(): History | null {
    if (this.#store === null || this.kept?.isMigration) return null;
    return this.#history?.take() ?? null;
  }

  /** The granted claims to ranges of sequence numbers, if they have changed since the last call. */
  takeClaims(): readonly Claim[] | null {
    const claims = this.#store?.sqlite.engine.numbers.ranges.claims ?? [];
    return claims.length === 0 || claims === this.#claims ? null : (this.#claims = claims);
  }

  get kept(): KeptRehearsal | null {
    return this.#store?.groups.kept ?? null;
  }

  #endRehearsal(): void {
    this.#store?.groups.endRehearsal();
    this.#pollWhileWatched();
  }

  /** Reports SQLite's errors about the file as store errors, wherever they were thrown. */
  #failed(error: unknown): FailedAnswer {
    const failure = storeError(this.#path, error) ?? error;
    noteIfDamage(this.#path, failure);
    return failed(failure);
  }

  /** Whether the process must be replaced, after a schema change. */
  get needsRestart(): boolean {
    return this.#store?.groups.needsNewConnection === true;
  }

  get isClosed(): boolean {
    return this.#store === null;
  }

  fence(tables: readonly string[]): Fenced {
    const { engine } = this.#opened().sqlite;
    const mergedMs = Array.from(
      engine.plans,
      ([name, { id }]) => [foldCase(name), engine.writes.mergedMs(id)] as const,
    );
    return { heads: engine.fence.set(engine, tables), mergedMs };
  }

  interruptMigration(): void {
    if (this.kept?.isMigration) this.#endRehearsal();
  }

  withdraw(group: number, member: number): void {
    this.#opened().groups.withdraw(group, member);
  }

  /** The results of the last groups. */
  committedGroups(): CommittedGroup[] {
    return this.#opened().groups.committed();
  }

  /** Reports only the requested tables from now on: first null, then the changes, each with the new versions. */
  listen(order: ListenOrder | null, onChanges: ReportChanges): void {
    this.#endRehearsal();
    this.#reports ??= new ChangeReports(onChanges);
    listenTo(this.#opened().sqlite, order, this.#reports);
    this.#pollWhileWatched();
  }

  /** Call after any work that may have changed which local tables have listeners. */
  #pollWhileWatched(): void {
    if (this.#isPolling || this.#store?.sqlite.engine.changes.watchesLocalTables !== true) return;
    this.#isPolling = true;
    setTimeout(() => {
      this.#isPolling = false;
      this.#noticeOutsideWrites();
      this.#pollWhileWatched();
    }, outsideWritesMs).unref();
  }

  #noticeOutsideWrites(): void {
    // No other program can write meanwhile, and earlier writes are noticed afterwards.
    if (this.kept !== null) return;
    try {
      this.#store?.sqlite.engine.changes.noticeOutsideWrites();
    } catch (error) {
      // A lock is temporary, and the next command has a caller to report damage to.
      if (storeError(this.#path, error) === null) throw error;
    }
  }

  /** Frees caches. */
  shrink(): void {
    this.#store?.groups.shrink();
    this.#pollWhileWatched();
    this.#store?.maintenance.shrink();
  }

  #dispatch(command: StoreCommand): StoreAnswer {
    if (command.type === "open") return this.#open(command.options);
    const node = this.#opened();
    const { sqlite: store, maintenance } = node;
    switch (command.type) {
      case "protocol":
        if (command.request.type === "receive") this.#history?.arrived(command.request.chunks);
        return { type: "protocol", response: protocol(store, command.request) };
      case "ranges":
        // Until the actor is settled, the file's numbers may be another node's.
        if (!this.#isAdmitted) return { type: "done" };
        return node.stepNumbers(command);
      case "saveLineage":
        writeLineage(store.engine.db, command.lineage);
        return { type: "done" };
      case "yield":
        if (this.#history?.history === "exclusive")
          return { type: "failed", why: "the node has given keys meanwhile", code: "schema" };
        node.numbers.yieldTo(command.peer);
        writeLineage(store.engine.db, command.lineage);
        return { type: "done" };
      case "savePeersExcerpt":
        writePeersExcerpt(store.engine, command.excerpt);
        return { type: "done" };
      case "markRestored":
        markRestored(store.engine.db);
        return { type: "done" };
      case "saveRevocation":
        writeRevocation(store.engine.db, command.revocation);
        return { type: "done" };
      case "saveEpoch":
        store.saveEpoch(command.epoch);
        return { type: "done" };
      case "saveCredential":
        store.saveCredential(command.key, command.credential);
        return { type: "done" };
      case "saveComplete":
        writeIsComplete(store.engine.db, command.isComplete);
        return { type: "done" };
      case "settle":
        store.settle(command.address);
        return { type: "done" };
      case "renew": {
        const former = store.actor;
        const credential = takeFreshActor(store, this.#signing);
        const seal = (chunk: Chunk): Chunk => store.sealed(chunk);
        const versions = writeAgain(store, former, command.sinceMs, Date.now(), seal);
        return { type: "renewed", actor: store.actor, credential, versions };
      }
      case "rekey": {
        const credential = rekey(store, command.signing);
        this.#signing = command.signing;
        return { type: "rekeyed", credential };
      }
      case "migrate":
        return { type: "migrated", ...node.migrate(command.schema) };
      case "planSchema":
        return { type: "planned", plan: node.planSchema(command.schema) };
      case "actorOf": {
        const isRegional = store.tables.some(
          ({ name, regional }) => regional === true && command.tables.includes(foldCase(name)),
        );
        return { type: "actor", actor: isRegional ? store.regionalActor : store.actor };
      }
      case "origins":
        return { type: "origins", origins: store.origins(command.table, command.key) };
      case "rowState": {
        const { table, key, versions } = command;
        return { type: "rowState", row: store.rowState(table, key, versions) };
      }
      case "operate":
        return {
          type: "schemaChanged",
          ...node.operate(command.command, command.backfills, command.isCutOff),
        };
      case "revert":
        return runRevertJob(store, command.job);
      case "tablesOf":
        return { type: "tables", tables: node.tablesOf(command.command) };
      case "backfill":
        return node.backfill(command.work);
      case "enterRegion": {
        // A previous process may have made the move and died before answering.
        const isThere = store.region === command.region;
        if (!isThere && !store.mayLeaveRegion(Date.now(), command.upTo)) return { type: "done" };
        // Do the step that can fail first, so that a failure leaves the actor unchanged.
        if (!isThere) store.enterRegion(command.region);
        const credential = takeFreshActor(store, this.#signing);
        return { type: "moved", actor: store.actor, credential, summary: store.summary() };
      }
      case "serveOwn": {
        const own = ownAbove(store, store.actor, command.after);
        const chunks =
          own.length > 0 ? own : ownAbove(store, store.regionalActor, command.regional);
        return { type: "own", chunks, summary: store.summary() };
      }
      case "requestPurge":
        maintenance.history.isDue = true;
        return { type: "done" };
      case "upkeep":
        this.#followMode();
        maintenance.files.othersErasedEra = command.othersErasedEra ?? 0;
        if (command.review === true) maintenance.review();
        return {
          type: "upkeep",
          whyHistoryStays: maintenance.history.run(command.erasesHistory === true),
          more: maintenance.run(Date.now(), command.dirty, command.isCutOff, command.isClockOff),
          purgeable: maintenance.purgeable,
          hasGrown: maintenance.hasGrown(),
          erasure: maintenance.erasure,
          increments: node.listedIncrements,
          askedEra: maintenance.files.askedEra,
          damage: maintenance.takeDamage(),
        };
      case "info":
        return { type: "info", info: node.info() };
      case "check":
        return { type: "checked", problems: store.check() };
      case "admit":
        this.#isAdmitted = true;
        return { type: "done" };
      case "close":
        store.close();
        this.#store = null;
        return { type: "done" };
    }
  }

  /** Restricts the node's other files to the database's permissions, which an administrator may `chmod` at any time. */
  #followMode(): void {
    const mode = statSync(this.#path, { throwIfNoEntry: false })?.mode;
    if (mode !== this.#mode) restrictFilesOf(this.#path);
    this.#mode = mode;
  }

  #opened(): NodeStore {
    assert(this.#store !== null, "the first command opens the store");
    return this.#store;
  }

  #open(options: OpenStore): StoreAnswer {
    assert(this.#store === null, "a store is opened once");
    const progress = new ProgressWriter(options.progressPath);
    this.#progress = progress;
    this.#path = options.path;
    limitDeadBuffers(options.bufferBytes ?? Infinity);
    const begins = (group: number, member: number): void => progress.at(group, member);
    let lacking: readonly string[] = [];
    let postponed: string | null = null;
    let upgraded: UpgradeCopy | null = null;
    // A set, because the store may be opened twice.
    const unfit = new Set<string>();
    const { node, why } = openSigning(options, begins, {
      journal: progress,
      retriesFailed: options.retriesFailed === true,
      lacking: (what) => {
        lacking = what;
      },
      postponed: (refused) => {
        postponed = refused.message;
      },
      upgraded: (copy) => {
        upgraded = copy;
      },
      unfit: (refused) => unfit.add(refused.message),
    });
    const { sqlite: store } = node;
    const { renewal } = store;
    this.#store = node;
    this.#history = new HistoryWatch(store);
    store.engine.numbers.source = node.numbers;
    this.#followMode();
    this.#signing = options.signing;
    markOpened(store.engine, renewal?.why === "backup");
    if (options.isFirst === true && options.signing !== null)
      dropUnusedCredentials(store, options.path, options.signing.clusterId);
    const holdings = store.holdings();
    if (holdings.length === 0) {
      writeBeganMs(store.engine.db, Date.now());
      writeIsComplete(store.engine.db, false);
    }
    return {
      type: "opened",
      actor: store.actor,
      node: store.nodeId,
      epoch: store.epoch,
      lineage: readLineage(store.engine.db),
      peersExcerpt: readPeersExcerpt(store.engine),
      revocations: readRevocations(store.engine.db),
      history: this.#history.history,
      claims: store.engine.numbers.ranges.claims,
      mandate: mandateOf(store.engine.numbers.ranges),
      renewal: renewal === null ? null : { ...renewal, why: why ?? renewal.why },
      holdings,
      staged: store.gate.staged(),
      summary: store.summary(),
      collection: store.collection,
      isComplete: readIsComplete(store.engine.db),
      isRestored: readIsRestored(store.engine.db),
      beganMs: readBeganMs(store.engine.db),
      schema: node.schema(),
      upgraded,
      lacking,
      postponed,
      unfit: [...unfit],
      dead: deadReferences(storedSchema(store.engine.db)).map(({ why: reason }) => reason),
      quotedJson: quotedJsonIn(storedSchema(store.engine.db)).map(({ why: reason }) => reason),
      schemaGrew: store.schemaGrew,
      policies: installedVersions(),
      changed: store.changedByStart,
      onlyAdded: store.changedByStart.every((line) => line.startsWith(addedLabel)),
      aside: store.asideByStart,
      schemaTrouble: node.schemaTrouble(),
      unacceptedWrites: node.unacceptedWrites,
      quarantined: node.quarantined(),
      credentials: packedCredentials(store.engine),
      mayBeImage: store.opening.mayBeImage,
      addressBefore: store.opening.addressBefore,
      region: store.region,
      movesTo: (options.region ?? store.region) === store.region ? null : (options.region ?? null),
    };
  }
}

/**
 * Opens the store. If versions are signed, makes sure that it can sign for its actor.
 * @returns `why`: the reason it had to take a fresh actor; null if it did not
 */
function openSigning(
  options: OpenStore,
  begins: (group: number, member: number) => void,
  callbacks: Pick<
    SqliteStoreOptions,
    "lacking" | "postponed" | "unfit" | "upgraded" | "journal" | "retriesFailed"
  >,
): { readonly node: NodeStore; readonly why: string | null } {
  const { path, freshActor, freshNode: node, synchronous, schema, signing, lockWaitMs } = options;
  // Check before anything is written: a mismatched key must leave the database unchanged.
  if (signing !== null) checkSigningKey(signing);
  const fresh = signing === null ? null : new FreshActor(signing);
  const actor = fresh?.actor ?? freshActor;
  const { region, name, pagesKiB: cacheKiB } = options;
  const place = region === undefined ? {} : { region };
  const { historyHours, historyMb = Infinity } = options;
  const history =
    historyHours === undefined
      ? undefined
      : { keptMs: historyHours * hourMs, maxBytes: historyMb * 2 ** 20 };
  const plain = {
    path,
    name,
    actor,
    node,
    synchronous,
    cacheKiB,
    schema,
    history,
    ...place,
    ...callbacks,
  };
  const everyMs = options.scrubHours * hourMs;
  const keptMs = options.idempotencyHours * hourMs;
  const scrub = everyMs === 0 ? null : { firstMs: scrubFirstMs, everyMs };
  const opened = retryWhileLocked(() => new NodeStore(plain, begins, scrub, keptMs), lockWaitMs);
  if (signing === null || fresh === null) return { node: opened, why: null };
  let binding: Binding;
  try {
    binding = bindActor(opened.sqlite, path, signing, fresh);
  } catch (error) {
    opened.sqlite.close();
    throw error;
  }
  if (binding.type === "bound") return { node: opened, why: null };
  opened.sqlite.close();
  const again = new NodeStore({ ...plain, renew: "actor" }, begins, scrub, keptMs);
  bindActor(again.sqlite, path, signing, fresh);
  return { node: again, why: binding.why };
}

/** Retries while the file is locked: an exiting process may hold the lock for a moment. */
function retryWhileLocked<T>(open: () => T, waitMs: number): T {
  const untilMs = machineMs() + waitMs;
  for (;;) {
    try {
      return open();
    } catch (error) {
      const locked = error instanceof StoreOpenError && classOfCode(error.sqlite) === "locked";
      if (!locked || machineMs() >= untilMs) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, lockPollMs);
    }
  }
}

/** Unless the file is damaged, an error becomes a `failed` response. The protocol retries later. */
function protocol(
  store: SqliteStore,
  request: Extract<StoreCommand, { type: "protocol" }>["request"],
): StoreResponse {
  try {
    return runStore(store, Date.now(), request);
  } catch (error) {
    const { code, why } = failed(error);
    if (code === "damaged") throw error;
    return {
      type: "failed",
      why: code === "bug" ? `internal error: ${(error as Error).message}` : why,
    };
  }
}

/** Returns complete versions only, and at least one if any exists. */
function ownAbove(store: SqliteStore, actor: ActorId, after: number): readonly Chunk[] {
  const head = store.engine.actors.find(actor)?.head ?? 0;
  const chunks: Chunk[] = [];
  let bytes = 0;
  for (let version = after + 1; version <= head && bytes < thresholds.catchUpBytes; version++) {
    const want = { actor, from: version, to: version };
    const served: Served = store.serve([want], Number.MAX_SAFE_INTEGER);
    for (const chunk of served.chunks) {
      chunks.push(chunk);
      bytes += chunk.payload.length;
    }
  }
  return chunks;
}

function failed(error: unknown): FailedAnswer {
  const why = error instanceof Error ? error.message : String(error);
  if (error instanceof SchemaRefusedError) return { type: "failed", why, code: "schema" };
  if (error instanceof CommandRefusedError)
    return { type: "failed", why, code: "schema", mentions: error.mentions };
  if (error instanceof StoreOpenError)
    return { type: "failed", why, code: "open", sqlite: error.sqlite };
  if (error instanceof StoreError) {
    return { type: "failed", why, code: error.damaged ? "damaged" : "disk" };
  }
  if (isAboutRow(error)) return { type: "failed", why, code: "disk" };
  const story = error instanceof Error ? (error.stack ?? error.message) : why;
  return { type: "failed", why: story, code: "bug" };
}
