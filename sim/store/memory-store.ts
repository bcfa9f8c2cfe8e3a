/**
 * A complete in-memory implementation of the Store port: the store of simulations, and the model that the SQLite store is tested
 * against. Each live piece of state (such as a cell) points to the version that wrote it (`Origin`), which counts these
 * references. The content of a version with none is dropped at the next checkpoint, which stands for a sync to disk.
 */
import { assert } from "../../core/base/assert.ts";
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { ActorId } from "../../core/base/ids.ts";
import { heldFor } from "../../core/schema/canary.ts";
import { copyTimestamp } from "../../core/crdt/copy-timestamp.ts";
import { IntervalSet } from "../../core/base/interval-set.ts";
import { HybridClock } from "../../core/clock/hybrid-clock.ts";
import { compareHlc, formatHlc } from "../../core/clock/hlc.ts";
import type { NetChange } from "../../core/crdt/net-change.ts";
import { OpError } from "../../core/crdt/op-values.ts";
import { Origin } from "../../core/crdt/origin.ts";
import { schemaTable } from "../../core/schema/schema-rows.ts";
import { changeOfOp } from "../../core/schema/schema-to-rows.ts";
import type { TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import {
  allStable,
  type PurgeState,
  differInEra,
  nothingPurged,
  withRegion,
} from "../../core/node/purge-state.ts";
import type {
  ActorHoldings,
  Chunk,
  CommitOutcome,
  Op,
  RangeDigest,
  ReceiveOutcome,
  RowState,
  Served,
  Store,
  StoreSummary,
  VersionRange,
  Want,
} from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { encodeChunks } from "../../core/wire/changes.ts";
import { targetChunkBytes } from "../../core/wire/limits.ts";
import type { Timestamp } from "../../core/wire/row-state.ts";
import { WireError } from "../../core/wire/wire-error.ts";
import { Batch } from "./batch.ts";
import { assemble, reportBuffered } from "./chunk-buffer.ts";
import { MemoryCanaries } from "./memory-canaries.ts";
import { MemoryRegion } from "./memory-region.ts";
import { type Applied, MemoryState } from "./memory-state.ts";
import {
  addSchemaTable,
  followSchema,
  schemaRows,
  latestIn,
  schemaChanges,
  schemaDigest,
  versionsHeld,
  whyWaiting,
} from "./memory-schema.ts";
import { chunksOf } from "./own-chunks.ts";
import { rotOneCell } from "./rot.ts";
import { type BrokenCheck, brokenIn, type Check, Transaction } from "./transaction.ts";
import { someLiving, sourceOf, StoredVersion, VersionLog } from "./version-log.ts";
import { Gate } from "../../core/order/gate.ts";
import { HeldBack, inReleaseOrder } from "../../core/order/held-back.ts";
import { regionalDropsIn } from "../../core/schema/regional-drops.ts";
import { MemoryOrder } from "./memory-order.ts";
import { holdingsOf } from "../../core/node/held-versions.ts";
import { serveFrom } from "../../core/node/serve-versions.ts";

export interface MemoryStoreOptions {
  readonly actor: ActorId;
  readonly schema: readonly string[];
  /** The region whose rows the regional tables hold; "" by default. */
  readonly region?: string;
  readonly driftMs?: number;
  /** The payload size at which a version is split into chunks. */
  readonly chunkBytes?: number;
  /**
   * Predicates that stand in for the schema's constraints; without this option the schema may declare none. They are
   * enforced on local transactions, and `brokenChecks()` lists the rows that a merge has broken.
   */
  readonly checks?: readonly Check[];
}

export class MemoryStore implements Store {
  readonly gate: Gate;
  readonly #order: MemoryOrder;
  readonly #options: MemoryStoreOptions;
  #clock: HybridClock;
  readonly #checks: readonly Check[];
  readonly #state: MemoryState;
  readonly #logs = new Map<ActorId, VersionLog>();
  #own: VersionLog;
  /** Versions whose writes have all been overwritten. The next checkpoint drops their content. */
  readonly #dead: StoredVersion[] = [];
  readonly #quarantined: StoredVersion[] = [];
  /** The `CREATE` statements of the current tables. */
  #statements: readonly string[];
  #followed = 0;
  #schemaDigest: string | null = null;
  /** The logs that hold unsynced versions, which a power failure would lose. */
  readonly #unsafe: VersionLog[] = [];
  /** The last era (number of purges) in which the content of stable versions was erased (`VersionLog.stripped`). */
  #strippedEra = 0;
  #collection: PurgeState = nothingPurged;
  /** The actors under which this store has written. It holds none of their versions back. */
  #ownActors = new Set<ActorId>();
  readonly #region: MemoryRegion;
  /** During a rebuild, the store being copied. Versions that it has applied are not held back again. */
  #source: MemoryStore | null = null;
  readonly #canaries = new MemoryCanaries();

  /** @throws RangeError when the schema cannot be replicated, in one line. */
  constructor(options: MemoryStoreOptions) {
    this.#options = options;
    this.#region = new MemoryRegion(options.region ?? "");
    this.#clock = new HybridClock(undefined, options.driftMs);
    this.#checks = options.checks ?? [];
    this.#statements = options.schema;
    this.#state = new MemoryState(options.schema, options.checks !== undefined);
    this.#order = new MemoryOrder(this.#state, this.#logs);
    this.gate = new Gate(this.#order);
    this.#own = this.#logOf(options.actor);
    this.#ownActors.add(options.actor);
  }

  get actor(): ActorId {
    return this.#own.actor;
  }

  get regionalActor(): ActorId {
    return this.#region.actorOf(this.actor);
  }

  get region(): string {
    return this.#region.name;
  }

  get tables(): readonly TableSchema[] {
    const schemas = [...this.#state.tables.values()].map((table) => table.rules.schema);
    return this.#followed === 0 ? schemas : schemas.filter(({ name }) => name !== schemaTable);
  }

  get regionalDrops(): readonly number[] {
    return this.#state.hasRegional && this.#followed > 0
      ? regionalDropsIn(schemaRows(this.#state))
      : [];
  }

  /** How often the store has adopted the cluster's schema. While this is 0, its schema comes from the node's files. */
  get followed(): number {
    return this.#followed;
  }

  get baseline(): readonly VersionRange[] {
    return Array.from(this.#state.baseline, ([actor, to]) => ({ actor, from: 1, to }));
  }

  setBaseline(versions: readonly VersionRange[]): void {
    this.#state.baseline.clear();
    for (const { actor, to } of versions) this.#state.extendBaseline(actor, to);
  }

  set nodeName(name: string) {
    this.#canaries.follow(this.#state, name);
  }

  get holdsBack(): boolean {
    return this.#quarantined.some(({ quarantined }) => heldFor(quarantined ?? "") !== null);
  }

  orderCanary(wallMs: number, first: string, seconds: number): CommitOutcome {
    addSchemaTable(this.#state);
    this.#clock.followWallClock(wallMs);
    const { last } = this.#clock;
    return this.#commitSchemaRows(wallMs, this.#canaries.order(this.#state, first, seconds, last));
  }

  releaseDue(wallMs: number): ReceiveOutcome | null {
    const batch = new Batch();
    this.#canaries.nowMs = wallMs;
    if (this.holdsBack) this.#releaseQuarantined(wallMs, batch);
    if (batch.versions.length > 0) this.#followed++;
    return batch.versions.length > 0 ? batch.finish(this.summary()) : null;
  }

  alter(wallMs: number, edit: (statements: readonly string[]) => readonly string[]): CommitOutcome {
    const now = this.#statements;
    addSchemaTable(this.#state);
    const id = `${this.actor}/${(this.#logs.get(this.actor)?.head ?? 0) + 1}`;
    const versions = versionsHeld(this.#logs.values(), this.#quarantined);
    const actor = { id, by: this.#canaries.name, home: this.region, ...versions };
    const { found, changed } = schemaChanges(this.#state, now, edit(now), actor, wallMs);
    if (found.length === 0) return this.#commitSchemaRows(wallMs, changed);
    const chunks = [found, changed].flatMap((ops, i) => {
      const changes = ops.map(changeOfOp);
      const timestamp = this.#clock.tick(wallMs, i === 0 ? null : latestIn(this.#state, changes));
      assert(timestamp !== null, "a timestamp is available for the schema change");
      const version = { actor: this.actor, version: this.#own.head + 1 + i };
      const hlc = i === 0 ? copyTimestamp(timestamp) : timestamp;
      const payloads = encodeChunks(changes, targetChunkBytes);
      const count = payloads.length;
      return payloads.map((payload, index) => ({ ...version, index, count, hlc, payload }));
    });
    for (const chunk of chunks) this.#accept(wallMs, chunk, new Batch());
    this.#followClusterSchema(wallMs);
    return { type: "committed", chunks, summary: this.summary() };
  }

  /** Commits rows of the schema table and applies them to this store at once. */
  #commitSchemaRows(wallMs: number, ops: readonly Op[]): CommitOutcome {
    const outcome = this.commit(wallMs, ops);
    if (outcome.type === "failed") return outcome;
    this.#followClusterSchema(wallMs);
    return { ...outcome, summary: this.summary() };
  }

  /** Updates the tables to the cluster's current schema, and applies the versions that waited for it. */
  #followClusterSchema(wallMs: number, batch = new Batch()): void {
    addSchemaTable(this.#state);
    this.#followed++;
    const released = new Batch();
    this.#releaseQuarantined(wallMs, released);
    while (schemaDigest(this.#state) !== this.#schemaDigest) {
      this.#schemaDigest = schemaDigest(this.#state);
      this.#statements = followSchema(this.#state);
      this.#canaries.follow(this.#state);
      this.#releaseQuarantined(wallMs, released);
    }
    batch.released(released.versions);
  }

  get #isSchemaBehind(): boolean {
    if (this.#followed === 0 && !this.#quarantined.some((one) => one.quarantined === whyWaiting))
      return false;
    return schemaDigest(this.#state) !== this.#schemaDigest || this.#followed === 0;
  }

  holdings(): readonly ActorHoldings[] {
    return holdingsOf(this.#logs.values());
  }

  summary(): StoreSummary {
    return this.#state.summary();
  }

  get quarantined(): number {
    return this.#quarantined.length;
  }

  commit(wallMs: number, ops: readonly Op[]): CommitOutcome {
    try {
      const isRegional =
        this.#state.hasRegional && this.#region.isWrittenBy(this.#state, wallMs, ops);
      const own = isRegional ? this.#logOf(this.regionalActor) : this.#own;
      const transaction = new Transaction(this.#state.tables, this.#checks);
      for (let i = 0; i < ops.length; i++) transaction.run(ops[i] as Op);
      const { actor } = own;
      const changes = transaction.changes(actor, { actor, version: own.head + 1 });
      const chunks = changes.length === 0 ? [] : this.#commitChanges(wallMs, own, changes);
      return { type: "committed", chunks, summary: this.summary() };
    } catch (error) {
      if (!(error instanceof OpError)) throw error;
      return { type: "failed", code: error.code, error: error.message };
    }
  }

  mayLeaveRegion(wallMs: number, upTo: number): boolean {
    if ((this.#logs.get(this.regionalActor)?.head ?? 0) === upTo) return true;
    this.#region.close(wallMs);
    return false;
  }

  enterRegion(region: string): void {
    const isGone = (log: VersionLog): boolean => this.#region.has(log);
    for (const log of this.#logs.values()) if (isGone(log)) this.#logs.delete(log.actor);
    this.gate.leaveRegion(this.region);
    this.#state.dropCensuses((origin) => this.#region.has(origin));
    this.#dead.splice(0, Infinity, ...this.#dead.filter(({ log }) => !isGone(log)));
    for (const stored of this.#takeQuarantined())
      if (!isGone(stored.log)) this.#quarantine(stored, stored.quarantined ?? "");
    const unsafe = this.#unsafe.filter((log) => !isGone(log));
    this.#unsafe.splice(0, this.#unsafe.length, ...unsafe);
    this.#state.clearRegional();
    this.#region.enter(region);
    this.#collection = withRegion(this.#collection);
    this.#beginEra();
  }

  #commitChanges(wallMs: number, own: VersionLog, changes: readonly NetChange[]): Chunk[] {
    const { chunkBytes = targetChunkBytes } = this.#options;
    const chunks = chunksOf(changes, own, this.#clock, wallMs, chunkBytes);
    const { actor, version, hlc } = chunks[0] as Chunk;
    const stored = new StoredVersion(own, hlc, version, chunks, this.#dead);
    this.#ownActors.add(actor);
    for (const change of changes.flatMap((net) => net.changes)) {
      assert(this.#state.merge(change, stored) > 0, "a local write wins over the stored value");
    }
    this.#keep(stored);
    return chunks;
  }

  receive(
    wallMs: number,
    chunks: readonly Chunk[],
    overwritten: readonly VersionRange[],
  ): ReceiveOutcome {
    this.#canaries.nowMs = wallMs;
    const batch = new Batch();
    for (let i = 0; i < chunks.length; i++) this.#accept(wallMs, chunks[i] as Chunk, batch);
    for (const { actor, from, to } of overwritten) {
      if (from < 1 || to < from) continue;
      const log = this.#logOf(actor);
      for (const [low, high] of log.held.gaps(from, to)) this.#noteUnsafe(log, low, high);
      log.mark(from, to);
    }
    reportBuffered(batch);
    if (this.#isSchemaBehind) this.#followClusterSchema(wallMs, batch);
    return batch.finish(this.summary());
  }

  #accept(wallMs: number, chunk: Chunk, batch: Batch): void {
    const log = this.#logOf(chunk.actor);
    const whole = assemble(log, chunk, batch);
    if (whole !== null) this.#complete(wallMs, log, whole, batch);
  }

  #complete(wallMs: number, log: VersionLog, chunks: readonly Chunk[], batch: Batch): void {
    const { actor, version, hlc } = chunks[0] as Chunk;
    const stored = new StoredVersion(log, hlc, version, chunks, this.#dead);
    try {
      const applied = this.#apply(stored, chunks);
      if (applied.type === "quarantined") this.#quarantine(stored, applied.why);
      this.#keep(stored);
      const isOwn = log === this.#own || (this.#state.hasRegional && actor === this.regionalActor);
      if (isOwn) this.#ownActors.add(actor);
      if (this.#clock.observe(wallMs, hlc, isOwn) === "far") batch.farFuture++;
      if (applied.type === "applied") {
        const { won, lost } = applied;
        batch.say({ type: "applied", actor, version, won, lost });
      } else {
        batch.say({ type: "quarantined", actor, version, why: applied.why });
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      batch.versions.push({ type: "rejected", actor, version, why: error.message });
    }
  }

  #apply(stored: StoredVersion, chunks: readonly Chunk[]): Applied {
    const isRegional = this.#state.hasRegional && this.#region.has(stored);
    const source = this.#source;
    const isApplied =
      source !== null &&
      source.#logs.get(stored.actor)?.versions.get(stored.version)?.quarantined === null;
    const mayHold = !isApplied && !this.#ownActors.has(stored.actor);
    const whyHeld = mayHold ? this.#canaries.whyHeld(stored.hlc) : null;
    const purgedRows = source === null ? null : source.#state.purgedRows;
    const { heldBack } = this.#order;
    const whyBehind =
      mayHold && !heldBack.isEmpty ? () => heldBack.whyBehind(this.#order, chunks) : null;
    return this.#state.apply(stored, chunks, purgedRows, isRegional, whyHeld, whyBehind);
  }

  #quarantine(stored: StoredVersion, why: string): void {
    stored.quarantined = why;
    this.#quarantined.push(stored);
    this.#order.heldBack.add(stored, stored.footprint.tables, why);
  }

  /** Empties the quarantine. @returns its versions */
  #takeQuarantined(): StoredVersion[] {
    const versions = this.#orderedQuarantine();
    this.#quarantined.length = 0;
    this.#order.heldBack = new HeldBack();
    return versions;
  }

  #orderedQuarantine(): StoredVersion[] {
    return inReleaseOrder(this.#quarantined, ({ footprint }) => footprint);
  }

  #keep(stored: StoredVersion): void {
    const { log, version } = stored;
    log.keep(stored);
    this.#noteUnsafe(log, version, version);
    if (stored.live === 0 && stored.quarantined === null) this.#dead.push(stored);
  }

  serve(wants: readonly Want[], maxBytes: number): Served {
    return serveFrom(sourceOf(this.#logs), wants, maxBytes);
  }

  tableDigests(): readonly (readonly [table: string, hash: string])[] {
    return this.#state.tableDigests();
  }

  rangeDigests(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    parts: number,
  ): readonly RangeDigest[] {
    return this.#state.rangeDigests(table, from, to, parts);
  }

  readRows(
    table: string,
    from: Uint8Array,
    to: Uint8Array,
    maxBytes: number,
  ): { readonly rows: readonly RowState[]; readonly next: Uint8Array | null } {
    return this.#state.readRows(table, from, to, maxBytes);
  }

  mergeRows(
    wallMs: number,
    rows: readonly RowState[],
  ): { readonly changed: number; readonly summary: StoreSummary } {
    const found = new Map<string, Origin>();
    const originOf = (timestamp: Timestamp): Origin =>
      getOrAdd(found, timestamp.actor + formatHlc(timestamp.hlc), () => {
        this.#clock.observe(wallMs, timestamp.hlc);
        return this.#originOf(timestamp);
      });
    const changed = this.#state.mergeRows(rows, originOf);
    if (this.#isSchemaBehind) this.#followClusterSchema(wallMs);
    return { changed, summary: this.summary() };
  }

  /** The stored version with this timestamp, or a new `Origin` if its content is not here. */
  #originOf({ actor, hlc }: Timestamp): Origin {
    for (const stored of this.#logs.get(actor)?.versions.values() ?? []) {
      if (stored.quarantined === null && compareHlc(stored.hlc, hlc) === 0) return stored;
    }
    return new Origin(actor, hlc, 0);
  }

  checkpoint(): void {
    for (const log of this.#unsafe) log.unsafe.clear();
    this.#unsafe.length = 0;
    const { baseline, purged } = this.#state;
    for (const stored of this.#dead.splice(0)) {
      const { actor, version, log } = stored;
      const isKept = version <= (baseline.get(actor) ?? 0) && !purged.stable.has(actor, version);
      if (isKept) this.#dead.push(stored);
      else if (stored.live === 0) log.shrink(stored);
    }
  }

  get collection(): PurgeState {
    return this.#collection;
  }

  keepCollection(collection: PurgeState): void {
    const isNewEra = differInEra(collection, this.#collection);
    this.#collection = collection;
    this.gate.reset();
    if (isNewEra) this.#beginEra();
    this.checkpoint();
  }

  #beginEra(): void {
    this.#state.purged.stable = VersionSet.of(allStable(this.#collection));
    if (!differInEra(this.#collection, nothingPurged)) return;
    const held = VersionSet.heldIn(this.holdings());
    this.#state.purgedRows.begin(held, this.#collection.region !== undefined);
  }

  waitingVersions(): readonly VersionRange[] {
    return this.#orderedQuarantine().map(({ actor, version }) => ({
      actor,
      from: version,
      to: version,
    }));
  }

  strippedVersions(): readonly StoredVersion[] {
    return [...this.#logs.values()].flatMap(({ versions, stripped }) =>
      [...versions.values()].filter(({ version }) => stripped.has(version)),
    );
  }

  asCopyOf(source: Store, work: () => void): void {
    assert(source instanceof MemoryStore, "a store is copied from a store of the same kind");
    this.#source = source;
    work();
    this.#source = null;
    const { purgedRows, regionalIds } = source.#state;
    this.#state.purgedRows.take(purgedRows, regionalIds);
  }

  copyStripped(source: Store, wallMs: number): readonly string[] {
    assert(source instanceof MemoryStore, "a store is copied from a store of the same kind");
    // Disk images are made from chunks, so the chunks of stripped versions (`VersionLog.stripped`) are copied too.
    this.#source = source;
    for (const { actor, versions, stripped } of source.#logs.values()) {
      if (!source.#region.has({ actor })) continue;
      const taken = [...versions.values()].filter(({ version }) => stripped.has(version));
      for (const { chunks } of taken) this.receive(wallMs, chunks, []);
      this.#logs.get(actor)?.strip(({ version }) => stripped.has(version));
    }
    this.#source = null;
    return this.#state.copyRepaired(source.#state, ({ hlc }) => this.#clock.observe(wallMs, hlc));
  }

  forgetDead(maxRows: number): boolean {
    const { era, free, erases } = this.#collection;
    if (!free) return false;
    if (this.#state.forgetDead(maxRows)) return true;
    if (erases !== true || era === this.#strippedEra) return false;
    this.#strippedEra = era;
    const { stable } = this.#state.purged;
    for (const log of this.#logs.values())
      log.strip(({ actor, version }) => stable.has(actor, version));
    return false;
  }

  migrate(wallMs: number, schema: readonly string[]): ReceiveOutcome {
    // Once the cluster has a schema, the schema files are ignored.
    if (this.#followed === 0) {
      this.#state.migrate(schema);
      this.#statements = schema;
    }
    const batch = new Batch();
    this.#releaseQuarantined(wallMs, batch);
    return batch.finish(this.summary());
  }

  #releaseQuarantined(wallMs: number, batch: Batch): void {
    for (const stored of this.#takeQuarantined()) {
      const { actor, version, chunks } = stored;
      const applied = this.#apply(stored, chunks);
      if (applied.type === "quarantined") {
        this.#quarantine(stored, applied.why);
        continue;
      }
      stored.quarantined = null;
      if (stored.live === 0) this.#dead.push(stored);
      this.#clock.observe(wallMs, stored.hlc);
      batch.versions.push({ ...applied, actor, version });
    }
  }

  /** Corrupts one stored value, as failing hardware would. Returns false if there is none. */
  rot(): boolean {
    return rotOneCell(this.#state.tables.values());
  }

  rows(table: string): Iterable<readonly Value[]> {
    return this.#state.rows(table);
  }

  /** Rows that violate a check after a merge, ordered by check, then by key. */
  brokenChecks(): BrokenCheck[] {
    return brokenIn(this.#state.tables, this.#checks);
  }

  /** Switches to `actor`, which must be unused, for all further writes. */
  renew(actor: ActorId): void {
    assert(!this.#logs.has(actor), "a fresh actor has written nothing");
    this.#own = this.#logOf(actor);
    this.#ownActors.add(actor);
  }

  /** Like `renew`, for an image of another node's store: that node's versions no longer count as its own. */
  adopt(actor: ActorId): void {
    this.#ownActors.clear();
    this.renew(actor);
  }

  /**
   * The store that a power loss leaves behind: what was here at the last checkpoint, under a new
   * actor, since commits that peers have seen may be lost.
   */
  afterPowerLoss(wallMs: number, actor: ActorId, schema: readonly string[]): MemoryStore {
    return this.#rebuild(wallMs, actor, schema, ({ unsafe }) => unsafe);
  }

  /**
   * A copy of the store as a disk image would have it now.
   * @param lies falsely mark one live version as overwritten
   */
  copy(wallMs: number, schema: readonly string[], lies = false): MemoryStore {
    const none = () => new IntervalSet();
    const store = this.#rebuild(
      wallMs,
      this.actor,
      schema,
      none,
      lies ? someLiving(this.#logs.values()) : null,
    );
    for (const { partials } of this.#logs.values())
      for (const { chunks } of partials.values()) store.receive(wallMs, [...chunks.values()], []);
    for (const [actor, versions] of this.#order.staged)
      store.#order.staged.set(actor, new Map(versions));
    store.#clock = new HybridClock(this.#clock.save(), this.#options.driftMs);
    return store;
  }

  /** Builds a new store by replaying this one's versions, except those in `lostOf`. `hidden` is passed off as overwritten. */
  #rebuild(
    wallMs: number,
    actor: ActorId,
    schema: readonly string[],
    lostOf: (log: VersionLog) => IntervalSet,
    hidden: StoredVersion | null = null,
  ): MemoryStore {
    const store = new MemoryStore({ ...this.#options, actor, schema, region: this.region });
    store.nodeName = this.#canaries.name;
    const { purgedRows } = this.#state;
    store.#source = this;
    for (const log of this.#logs.values()) {
      const { chunks, overwritten } = log.contents(lostOf(log), hidden);
      const isApplied = ({ version }: Chunk) => log.versions.get(version)?.quarantined === null;
      store.receive(wallMs, chunks.filter(isApplied), overwritten);
      store.#logs.get(log.actor)?.strip(({ version }) => log.stripped.has(version));
    }
    store.#source = null;
    store.#collection = this.#collection;
    store.#ownActors = this.#ownActors.union(store.#ownActors);
    store.#state.baseline = new Map(this.#state.baseline);
    store.#state.purgedRows = purgedRows.clone();
    store.#state.purged.stable = this.#state.purged.stable;
    // Quarantined versions come last, so that canary tables hold them back again, and CT02 applies once they are released.
    const heldBack = this.#orderedQuarantine()
      .filter(({ log, version }) => !lostOf(log).has(version))
      .flatMap(({ chunks }) => chunks);
    if (heldBack.length > 0) store.receive(wallMs, heldBack, []);
    store.checkpoint();
    return store;
  }

  close(): void {}

  #logOf(actor: ActorId): VersionLog {
    return getOrAdd(this.#logs, actor, () => new VersionLog(actor));
  }

  #noteUnsafe(log: VersionLog, from: number, to: number): void {
    if (log.unsafe.isEmpty) this.#unsafe.push(log);
    log.unsafe.add(from, to);
  }
}
