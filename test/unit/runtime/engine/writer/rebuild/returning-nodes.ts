/** Database files that take the steps of a cluster by hand: sync, purge, and rebuild from a snapshot. */
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { isOfRegion, markOf } from "../../../../../../core/node/region.ts";
import { VersionSet } from "../../../../../../core/sync/version-set.ts";
import { openStoreFile } from "../../../../../../runtime/engine/store/open-file.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { installSnapshot } from "../../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { assert } from "../../../../../../core/base/assert.ts";
import { stemOf } from "../../../../../../core/base/ids.ts";

/** One clock for all, so that a later write has the later timestamp. */
let nowMs = Date.now();

export class FileNode {
  readonly path: string;
  store: SqliteStore;
  readonly #region: string;
  #schema: readonly string[] | null;

  constructor(
    schema: readonly string[],
    { path, region = "" }: { path?: string | undefined; region?: string } = {},
  ) {
    const folder = testFolder();
    this.path = path ?? join(folder, "state.db");
    this.#schema = schema;
    this.#region = region;
    this.store = this.#open();
    this.#schema = null;
    onTestFinished(() => {
      this.store.abandon();
    });
  }

  #open(): SqliteStore {
    return openStoreFile(this.path, {
      schema: this.#schema,
      region: this.#region,
      synchronous: "off",
    });
  }

  /** One transaction each. */
  write(...statements: string[]): void {
    for (const sql of statements) {
      const outcome = this.store.commitSql((nowMs += 10), [sql]);
      if (outcome.type === "failed") throw new Error(outcome.error);
    }
  }

  /** Changes the cluster's schema. */
  alter(schema: readonly string[]): void {
    this.store.changeSchema((nowMs += 10), schema, { mayDrop: () => true });
  }

  ask(sql: string): unknown[][] {
    return this.store.engine.db.prepare(sql).raw().all() as unknown[][];
  }

  get leftOut(): string[] {
    const sql = 'SELECT "key", action, "values", reason FROM patina_left_out ORDER BY id';
    return this.ask(sql).map((entry) => entry.join(" "));
  }

  /** Takes what the other has, as anti-entropy does: the newest version first, markers last. */
  pull({ store }: FileNode): void {
    const [theirs, ours] = [store, this.store].map((one) => VersionSet.heldIn(one.holdings()));
    const wants = (theirs as VersionSet).without(ours as VersionSet).ranges();
    const { chunks, overwritten } = store.serve(wants, Number.MAX_SAFE_INTEGER);
    this.store.receive(nowMs, chunks, overwritten);
  }

  /** Takes part in a round with those that hold the same. */
  collect(era = this.store.collection.era + 10): void {
    const mark = markOf(this.store.region);
    const all = VersionSet.heldIn(this.store.holdings()).ranges();
    const stable = all.filter(({ actor }) => !isOfRegion(actor, mark));
    const region = { mark, era, stable: all.filter(({ actor }) => isOfRegion(actor, mark)) };
    const regions = [{ mark, era, members: [] }];
    const regional = region.stable.length === 0 ? {} : { region, regions };
    this.store.keepCollection({
      era,
      stable,
      members: [],
      free: true,
      erases: true,
      agreed: null,
      ...regional,
    });
    while (this.store.forgetDead(100));
  }

  crash(): void {
    this.store.abandon();
    this.store = this.#open();
  }

  async rebuildFrom(giver: FileNode): Promise<void> {
    const snapshot = `${this.path}.snapshot`;
    giver.store.file.backupTo(snapshot);
    const { nodeId } = this.store;
    this.store.close();
    await installSnapshot(this.path, snapshot, null);
    this.store = this.#open();
    const isRecognized =
      this.store.nodeId !== nodeId && stemOf(this.store.nodeId) === stemOf(nodeId);
    assert(isRecognized, "a rebuild changes the node id, but not its stem (SW39)");
  }

  async returnTo(centre: FileNode): Promise<void> {
    await this.rebuildFrom(centre);
    centre.pull(this);
  }
}
