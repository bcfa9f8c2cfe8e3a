/**
 * SQLite-backed disks for simulated nodes. A crash either leaves the file as it is or simulates a power loss, which
 * keeps only the versions held at the last checkpoint, read back from the log.
 */
import { copyFileSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert } from "../../../core/base/assert.ts";
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { IntervalSet } from "../../../core/base/interval-set.ts";
import { orderFor } from "../../../core/schema/canary.ts";
import { regionalDropsIn } from "../../../core/schema/regional-drops.ts";
import { idOf } from "../../../core/crdt/schema.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { PurgeState } from "../../../core/node/purge-state.ts";
import type {
  ActorHoldings,
  Chunk,
  CommitOutcome,
  Op,
  ReceiveOutcome,
  VersionRange,
} from "../../../core/node/store.ts";
import type { Disk } from "../../../sim/store/store-factory.ts";
import { storedStatements } from "../../engine/store/file/stored-statements.ts";
import { SchemaRefusedError } from "../../engine/store/schema/schema-refusal.ts";
import { type FileLook, readFileContents } from "../../engine/store/file/file-contents.ts";
import type { LocalTransaction } from "../../engine/store/local/local-transaction.ts";
import type { AnsweredRows } from "../../engine/store/local/answered-rows.ts";
import { corruptOneCell } from "./corrupt-cell.ts";
import type { EmptyImages } from "./empty-images.ts";
import { quarantinedVersions } from "../../engine/store/merge/quarantine.ts";
import { rowsAside } from "../../engine/store/local/table-rows.ts";
import {
  type QueryOutcome,
  SimulatedQueries,
  statementOf,
  withBindErrors,
} from "./simulated-sql.ts";
import { sharedSource } from "./shared-numbers.ts";
import { SqliteStore } from "../../engine/store/sqlite-store.ts";
import type { SqliteStoreOptions } from "../../engine/store/store-options.ts";
import { VirtualFunctions } from "../../engine/store/virtual-functions.ts";
import { thresholdsOf, usualThresholds } from "../../base/process/thresholds.ts";

/** Options shared by all stores; the omitted ones are set on each open. */
export type SqliteDiskOptions = Omit<SqliteStoreOptions, "path" | "actor" | "node" | "schema">;

/** The result of opening a disk, as in `sim/store/store-factory.ts`. */
export interface OpenedDisk {
  readonly store: DiskStore;
  readonly nodeId: NodeId;
  readonly lastEpoch: number;
  readonly fresh: boolean;
  readonly aside: DiskStore | null;
}

/** A `storeFactory` on SQLite files. Call `dispose` to remove them. */
export interface SqliteStores {
  readonly name: "sqlite";
  disk(node: number): SqliteDisk;
  copy(node: number, of: object, wallMs: number): SqliteDisk;
  /** Closes the stores made so far, which must not be used any more. */
  clear(): void;
  /** Closes open stores and removes the files. */
  dispose(): void;
}

/** Returns a `storeFactory` with the store of real nodes. Its files are in a new directory under `parent`. */
export function sqliteStores(options: SqliteDiskOptions = {}, parent = tmpdir()): SqliteStores {
  return storesFrom(undefined, options, parent);
}

/** As `sqliteStores`; new databases are copies of `images`. */
export function storesFrom(
  images: EmptyImages | undefined,
  options: SqliteDiskOptions,
  parent: string,
): SqliteStores {
  const directory = mkdtempSync(join(parent, "patina-"));
  const disks: SqliteDisk[] = [];
  let made = 0;
  const granted = new IntervalSet();
  const clear = (): void => {
    for (const disk of disks.splice(0)) disk.dispose();
    granted.clear();
  };
  const diskOf = (node: number): SqliteDisk => {
    const disk = new SqliteDisk(join(directory, `n${node}-${made++}`), options, images);
    disk.granted = granted;
    disks.push(disk);
    return disk;
  };
  return {
    name: "sqlite",
    disk: diskOf,
    copy: (node, of) => {
      assert(of instanceof SqliteDisk, "all disks of a run are of the same kind");
      const disk = diskOf(node);
      disk.imageOf(of);
      return disk;
    },
    clear,
    dispose: () => {
      clear();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

interface DiskStoreOptions extends SqliteStoreOptions {
  readonly schema: readonly string[];
  readonly functions: VirtualFunctions;
}

/** A store that records which versions it holds at each checkpoint, and that can be corrupted on purpose. */
class DiskStore extends SqliteStore {
  readonly #path: string;
  readonly #functions: VirtualFunctions;
  readonly #queries: SimulatedQueries;
  /** The versions that were held in full at the last checkpoint, and so survive a power loss. */
  safe: readonly VersionRange[] = [];
  schema: readonly string[];

  constructor(options: DiskStoreOptions, prepare?: SqliteStoreOptions["prepare"]) {
    super({
      ...options,
      prepare(db) {
        prepare?.(db);
        options.functions.install(db);
      },
    });
    this.#path = options.path;
    this.#functions = options.functions;
    this.#queries = new SimulatedQueries(this.engine.db);
    this.schema = options.schema;
  }

  /** @param each gets every statement's result, and may throw an `OpError` */
  override commitSql(
    wallMs: number,
    statements: readonly unknown[],
    each?: (rowsAffected: number, rows: AnsweredRows) => void,
  ): CommitOutcome {
    return this.transact(wallMs, (transaction) => {
      for (const given of statements) {
        const { sql, parameters } = statementOf(given);
        let answer: AnsweredRows = { columns: [], rows: [] };
        const take = (rows: AnsweredRows): void => void (answer = rows);
        const rowsAffected = withBindErrors(() => transaction.run(sql, parameters, take));
        each?.(rowsAffected, answer);
      }
    });
  }

  query(wallMs: number, statement: unknown): QueryOutcome {
    this.#functions.wallMs = wallMs;
    return this.#queries.run(statement);
  }

  override commit(wallMs: number, ops: readonly Op[]): CommitOutcome {
    this.#functions.wallMs = wallMs;
    return super.commit(wallMs, ops);
  }

  override transact(wallMs: number, body: (transaction: LocalTransaction) => void): CommitOutcome {
    this.#functions.wallMs = wallMs;
    return super.transact(wallMs, body);
  }

  override receive(
    wallMs: number,
    chunks: readonly Chunk[],
    overwritten: readonly VersionRange[],
  ): ReceiveOutcome {
    this.#functions.wallMs = wallMs;
    return super.receive(wallMs, chunks, overwritten);
  }

  override migrate(wallMs: number, schema: readonly string[]): ReceiveOutcome {
    this.#functions.wallMs = wallMs;
    const outcome = super.migrate(wallMs, schema);
    this.schema = schema;
    return outcome;
  }

  /** Changes the schema. A refused change returns a failed outcome and changes nothing. */
  alter(wallMs: number, edit: (statements: readonly string[]) => readonly string[]): CommitOutcome {
    this.#functions.wallMs = wallMs;
    try {
      const schema = edit(storedStatements(this.engine.db));
      return this.changeSchema(wallMs, schema, { mayDrop: () => true });
    } catch (error) {
      if (!(error instanceof SchemaRefusedError)) throw error;
      return { type: "failed", code: "SQLITE_ERROR", error: error.message };
    }
  }

  get holdsBack(): boolean {
    return this.engine.held.size > 0 && this.quarantined > 0;
  }

  releaseDue(wallMs: number): ReceiveOutcome | null {
    this.#functions.wallMs = wallMs;
    return this.schemaChanges.follower.releaseDue(wallMs);
  }

  orderCanary(wallMs: number, first: string, seconds: number): CommitOutcome {
    this.#functions.wallMs = wallMs;
    const table = this.tables.at(-1);
    if (table === undefined) return { type: "committed", chunks: [], summary: this.summary() };
    const order = seconds === 0 ? null : { first: [first], after: seconds };
    this.engine.followWallClock(wallMs);
    const { last } = this.engine.clock;
    const op = orderFor(idOf(table), order, this.schemaChanges.canaries(), last);
    return this.schemaChanges.own.writeOrders(wallMs, [op]);
  }

  override checkpoint(): void {
    super.checkpoint();
    this.#recordDurableState();
  }

  override keepCollection(collection: PurgeState): void {
    super.keepCollection(collection);
    this.#recordDurableState();
  }

  /** Records what survives a power loss. Once tombstones are purged the log is not enough, so the file is copied. */
  #recordDurableState(): void {
    this.safe = this.holdings().flatMap(heldWhole);
    const { era, agreed } = this.collection;
    if (era === 0 && agreed === null) return;
    this.file.checkpointWal({ maxBytes: 0 });
    copyFileSync(this.#path, safeCopyPath(this.#path));
  }

  get quarantined(): number {
    return quarantinedVersions(this.engine).length;
  }

  get regionalDrops(): readonly number[] {
    return regionalDropsIn(this.cluster.rows());
  }

  look(): FileLook {
    return readFileContents(this.#path);
  }

  /** Includes rows kept outside their table after a conflict: they are live, so any merge of the same versions has them too. */
  override *rows(table: string): Generator<readonly Value[]> {
    yield* super.rows(table);
    yield* rowsAside(this.engine, table);
  }

  /** Corrupts one cell. Returns false if there is none. */
  rot(): boolean {
    return corruptOneCell(this.engine);
  }
}

function safeCopyPath(path: string): string {
  return `${path}.safe`;
}

function heldWhole({ actor, head, gaps, partial }: ActorHoldings): VersionRange[] {
  const missing = IntervalSet.of(gaps);
  for (const { version } of partial) missing.add(version);
  return missing.gapsBelow(head).map(([from, to]) => ({ actor, from, to }));
}

export class SqliteDisk {
  /** The sequence numbers that the disks of a run have taken. They share them out without messages. */
  granted = new IntervalSet();
  readonly #base: string;
  readonly #options: SqliteDiskOptions;
  readonly #images: EmptyImages | undefined;
  #generation = 0;
  #schema: readonly string[] = [];
  #store: DiskStore | null = null;
  /** Versions held in full at the last checkpoint. */
  #safe: readonly VersionRange[] = [];
  #exists = false;
  #region = "";
  #name = "";
  #torn = false;
  /** Which id the next open must replace, after adopting an image or after a power loss. */
  #renew: "actor" | "node" | null = null;
  /** The node's highest identity epoch. The next field, `#aside`, holds the file that `adopt` has replaced. */
  #epoch = 0;
  #aside: { readonly path: string; readonly schema: readonly string[] } | null = null;

  constructor(base: string, options: SqliteDiskOptions, images?: EmptyImages) {
    this.#images = images;
    this.#base = base;
    this.#options = options;
  }

  get #path(): string {
    return `${this.#base}.${this.#generation}.db`;
  }

  open(opening: Parameters<Disk["open"]>[0]): OpenedDisk {
    const { schema, freshActor, freshNodeId, wallMs, region = "", name = "" } = opening;
    assert(this.#store === null, "a disk is not opened twice");
    this.#name = name;
    this.#region = region;
    const fresh = !this.#exists;
    if (this.#torn) this.#simulatePowerLoss(freshActor, wallMs);
    const before = fresh ? schema : this.#schema;
    const store = this.#openFile(wallMs, freshActor, freshNodeId, before);
    const aside = this.#openAside(wallMs);
    if (!fresh && schema.join("\0") !== this.#schema.join("\0")) store.migrate(wallMs, schema);
    this.#store = store;
    this.#schema = schema;
    this.#exists = true;
    const lastEpoch = Math.max(store.epoch, this.#epoch);
    return { store, nodeId: store.nodeId, lastEpoch, fresh, aside };
  }

  /** Replaces this disk's file with `image`, a snapshot of another disk. The next `open` returns the old file as `aside`. */
  adopt(image: object): void {
    assert(
      this.#store === null && image instanceof SqliteDisk,
      "an image is taken of a closed disk",
    );
    this.#aside = { path: this.#path, schema: this.#schema };
    this.#generation++;
    copyFileSync(image.#path, this.#path);
    this.#schema = image.#schema;
    this.#safe = image.#safe;
    this.#torn = false;
    this.#renew = "node";
  }

  #openAside(wallMs: number): DiskStore | null {
    const aside = this.#aside;
    this.#aside = null;
    if (aside === null) return null;
    const nobody = "0".repeat(32);
    return this.#openFile(wallMs, nobody as ActorId, nobody as NodeId, aside.schema, aside.path);
  }

  /** Initialises this new disk as an image of another. */
  imageOf(other: SqliteDisk): void {
    assert(!this.#exists, "only a new disk is initialized from an image");
    if (!other.#exists) return;
    other.#store?.checkpoint();
    other.#store?.file.checkpointWal({ maxBytes: 0 });
    copyFileSync(other.#path, this.#path);
    this.#schema = other.#store?.schema ?? other.#schema;
    this.#safe = other.#store?.safe ?? other.#safe;
    this.#exists = true;
  }

  #openFile(
    wallMs: number,
    actor: ActorId,
    node: NodeId,
    schema: readonly string[],
    path = this.#path,
  ): DiskStore {
    const renew = this.#renew;
    this.#renew = null;
    // The simulator decides what is durable; a reopened file has everything that the process wrote.
    const options: DiskStoreOptions = {
      synchronous: "off",
      lock: false,
      // A machine image keeps the file's identity, so a copy cannot be detected.
      place: "",
      // Simulated nodes write little. `actor` is drawn from the run's seed for each start of a node. The keys that a
      // node chooses show in traces, so they stay as they are.
      thresholds: { ...thresholdsOf(actor), keysAhead: usualThresholds.keysAhead },
      ...(renew === null ? {} : { renew }),
      region: this.#region,
      name: this.#name,
      functions: new VirtualFunctions(actor, wallMs),
      ...this.#options,
      path,
      actor,
      node,
      schema,
    };
    const store =
      this.#exists || this.#images === undefined
        ? new DiskStore(options)
        : this.#images.create(options, (prepare) => new DiskStore(options, prepare));
    store.engine.numbers.source = sharedSource(this.granted);
    store.safe = this.#safe;
    return store;
  }

  saveEpoch(epoch: number): void {
    assert(this.#store !== null, "an epoch is saved on a disk that was opened");
    this.#store.saveEpoch(epoch);
  }

  crash(disk: "kept" | "torn" | "lost"): void {
    assert(this.#store !== null, "only an open disk can crash");
    this.#safe = this.#store.safe;
    this.#schema = this.#store.schema;
    this.#epoch = this.#store.epoch;
    this.#store.abandon();
    this.#store = null;
    if (disk === "torn") this.#torn = true;
    if (disk === "lost") {
      this.#exists = false;
      this.#torn = false;
      this.#epoch = 0;
      this.#safe = [];
      this.#nextFile();
    }
  }

  dispose(): void {
    this.#store?.abandon();
    this.#store = null;
  }

  /** Simulates a power loss: switches to a new file with only what was durable at the last checkpoint. */
  #simulatePowerLoss(actor: ActorId, wallMs: number): void {
    this.#torn = false;
    const left = safeCopyPath(this.#path);
    if (existsSync(left)) {
      this.#nextFile();
      copyFileSync(left, this.#path);
      this.#renew = "actor";
      return;
    }
    const old = this.#openFile(wallMs, actor, "0".repeat(32) as NodeId, this.#schema);
    const safe = safeVersions(old);
    const { nodeId, epoch, region, baseline } = old;
    const next = this.#region;
    this.#region = region;
    old.abandon();
    this.#nextFile();
    const store = this.#openFile(wallMs, actor, nodeId, this.#schema);
    store.receive(wallMs, safe.chunks, safe.markers);
    store.setBaseline(baseline);
    store.saveEpoch(epoch);
    store.checkpoint();
    this.#safe = store.safe;
    store.abandon();
    this.#region = next;
  }

  #nextFile(): void {
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true });
    this.#generation++;
  }
}

function safeVersions(store: DiskStore): { chunks: Chunk[]; markers: VersionRange[] } {
  const chunks: Chunk[] = [];
  const markers: VersionRange[] = [];
  for (const { actor, from, to } of store.safe) {
    const served = store.serve([{ actor, from, to }], Number.MAX_SAFE_INTEGER);
    chunks.push(...served.chunks);
    markers.push(...served.overwritten);
  }
  return { chunks, markers };
}
