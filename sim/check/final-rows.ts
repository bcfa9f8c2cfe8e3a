/**
 * Checks that a purge never changes the rows (CT22): at the end, each node shows the rows that `meaning.ts` gives for
 * the clients' writes. A write counts if the node has applied it, or if a rebuild has dropped it. So the writes that
 * were lost with a disk, or are beyond a lasting partition, do not count; `no-lost-write` and `converge` judge those.
 */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import { idOf } from "../../core/crdt/schema.ts";
import type { StoreRequest } from "../../core/node/event.ts";
import { isOfRegion, markOf } from "../../core/node/region.ts";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import type { CarriedOver } from "../../core/rejoin/unseen.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { Check, CheckContext } from "../host/check.ts";
import { type VersionRecord, type WrittenRow, writesOf } from "../host/history.ts";
import type { SimNode } from "../host/node.ts";
import type { SimStore } from "../store/store-factory.ts";
import { ClientWrites, type IsApplied, type RecordedWrite } from "./client-writes.ts";
import { survivingGenerations, visibleRow } from "./meaning.ts";
import { storedRows } from "./model.ts";
import { firstDifference, joinedRows } from "./whole-versions.ts";

/** Why a row cannot be checked: the history does not determine its contents. */
type Exclusion =
  /** Two nodes may have written the row under one version number. */
  | "shared actor"
  /** A node wrote the row, or ended the run, while it had only the marker of an earlier write and had quarantined its successor. */
  | "seen in part";

export class FinalRows implements Check {
  /** How many rows were judged, and how many were not, summed over the nodes. */
  readonly counts = new Map<Exclusion | "judged", number>();
  readonly #context: CheckContext;
  readonly #writes = new ClientWrites();
  /** The versions that a rebuild has dropped, each with the versions that were written in its place. */
  readonly #dropped = new Map<VersionRecord, VersionRecord[]>();
  readonly #excluded = new Map<WrittenRow, Exclusion>();
  /**
   * By node, the versions received as markers (empty changesets) since its quarantine was last empty. Its rows may not reflect
   * them.
   */
  readonly #markers = new Map<SimNode, VersionSet>();
  #isRebuilding = false;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  committed(node: SimNode, chunks: readonly Chunk[], again = false, ops?: readonly Op[]): void {
    const { store, replica } = node;
    const version = this.#versionOf(chunks);
    if (version === undefined || store === null) return;
    if (version.chunks !== chunks || (again && !this.#isRebuilding)) {
      for (const row of [...version.written, ...this.#context.history.rowsOf(chunks)])
        this.#excluded.set(row, "shared actor");
    } else if (again) {
      for (const [i, change] of version.rows.entries())
        if (change.causalLength % 2 === 0)
          this.#writes.recordEnd(version, version.written[i] as WrittenRow, change);
    } else {
      const isHeld: IsApplied = (one) =>
        replica?.booksOf(one.actor)?.held.has(one.version) === true;
      const isApplied = this.#appliedIn(store, isHeld);
      this.#writes.record(version, store, isApplied, ops);
      for (const row of version.written)
        if (this.#showsInPart(node, row, isHeld, isApplied))
          this.#excluded.set(row, "seen in part");
    }
  }

  #showsInPart(node: SimNode, row: WrittenRow, isHeld: IsApplied, isApplied: IsApplied): boolean {
    const markers = node.store?.quarantined === 0 ? undefined : this.#markers.get(node);
    if (markers === undefined) return false;
    const versions = writesOf(row).map(({ version }) => version);
    return (
      versions.some((one) => markers.has(one.actor, one.version)) &&
      versions.some((one) => isHeld(one) && !isApplied(one))
    );
  }

  stored(node: SimNode, request: StoreRequest): void {
    if (request.type !== "receive") return;
    if (node.store?.quarantined === 0) this.#markers.delete(node);
    else for (const range of request.overwritten) this.#markersOf(node).add(range);
  }

  /** A snapshot has the markers of its source, and a rebuilt node keeps its own. */
  adopting(node: SimNode, source: SimNode): void {
    for (const range of this.#markers.get(source)?.ranges() ?? []) this.#markersOf(node).add(range);
  }

  #markersOf(node: SimNode): VersionSet {
    return getOrAdd(this.#markers, node, () => new VersionSet());
  }

  rebuilding(_node: SimNode, former: Store, rebuilt: Store): (carried: CarriedOver) => void {
    this.#isRebuilding = true;
    return ({ versions }) => {
      this.#isRebuilding = false;
      const { history } = this.#context;
      const written = versions.flatMap(({ chunks }) => this.#versionOf(chunks) ?? []);
      const isRegional = ({ actor }: VersionRecord) => isOfRegion(actor, markOf(former.region));
      for (const { actor, from, to } of heldIn(former).without(heldIn(rebuilt)).ranges())
        for (let number = from; number <= to; number++) {
          const version = history.get(actor, number);
          if (version === undefined) continue;
          // The versions that a rebuilt node writes again are applied as one (OR03), so the first of them stands for all.
          const first = written.find((one) => isRegional(one) === isRegional(version)) ?? [];
          this.#dropped.set(version, (this.#dropped.get(version) ?? []).concat(first));
        }
    };
  }

  atEnd(): void {
    if (this.#context.rotted) return;
    // Equal holdings (sets of versions held) and hashes mean equal rows, or else `converge` reports it.
    const judged = new Set<string>();
    for (const node of this.#context.nodes) {
      const { store } = node;
      if (store === null) continue;
      const state = JSON.stringify([store.summary(), store.holdings(), store.quarantined]);
      if (!judged.has(state)) this.#judge(node, store);
      judged.add(state);
    }
  }

  #judge(node: SimNode, store: SimStore): void {
    const { history, sides } = this.#context;
    const held = heldIn(store);
    const isHeld: IsApplied = ({ actor, version }) => held.has(actor, version);
    const isApplied = this.#appliedIn(store, isHeld);
    const tables = new Map(store.tables.map((table) => [idOf(table), table]));
    const shown = storedRows(store.tables, (table) => store.rows(table));
    const [expected, found] = [new Map(), new Map()];
    for (const row of history.rows) {
      const table = tables.get(row.table);
      if (table === undefined) continue;
      const isInPart = this.#showsInPart(node, row, isHeld, isApplied);
      const why = this.#excluded.get(row) ?? (isInPart ? "seen in part" : null);
      this.counts.set(why ?? "judged", (this.counts.get(why ?? "judged") ?? 0) + 1);
      if (why !== null) continue;
      const mayHave = ({ actor }: VersionRecord): boolean =>
        !sides && (table.regional !== true || isOfRegion(actor, markOf(store.region)));
      const counts = ({ version, isClients }: RecordedWrite): boolean =>
        isClients && (isApplied(version) || (this.#isGone(version) && mayHave(version)));
      const generations = survivingGenerations(this.#writes.of(row), (write) =>
        counts(write as RecordedWrite),
      );
      const values = visibleRow(table, row.key, generations);
      if (values !== null) expected.set(row.name, values);
      if (shown.has(row.name)) found.set(row.name, shown.get(row.name));
    }
    const difference = firstDifference(expected, found, joinedRows(history, store));
    if (difference === null) return;
    const detail = difference.replace("the versions held", "the clients' writes");
    this.#context.report("final-rows", node.n, detail);
  }

  /** Whether the store shows a version, or what was written in its place. */
  #appliedIn(store: SimStore, isHeld: IsApplied): IsApplied {
    const waiting = store.quarantined > 0 ? VersionSet.of(store.waitingVersions()) : null;
    const isApplied: IsApplied = (one) =>
      isHeld(one)
        ? waiting?.has(one.actor, one.version) !== true
        : (this.#dropped.get(one)?.some(isApplied) ?? false);
    return isApplied;
  }

  /** Whether rebuilds have dropped a version and put nothing in its place. It must then have had no effect. */
  #isGone(version: VersionRecord): boolean {
    return this.#dropped.get(version)?.every((one) => this.#isGone(one)) ?? false;
  }

  #versionOf([first]: readonly Chunk[]): VersionRecord | undefined {
    return first === undefined ? undefined : this.#context.history.get(first.actor, first.version);
  }
}

function heldIn(store: Store): VersionSet {
  return VersionSet.heldIn(store.holdings());
}
