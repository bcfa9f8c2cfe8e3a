/**
 * Checks what a rebuild does to common slots, whose lives have no names, so that `final-rows.ts` cannot judge them. The
 * node must not resurrect a row that the snapshot's side has deleted, and each value that it held must be in the cluster,
 * overwritten by another write, or listed as left out.
 */
import { compareHlc, formatHlc } from "../../core/clock/hlc.ts";
import { encodeKeyText, keyText } from "../../core/crdt/key.ts";
import { extremeOrder } from "../../core/crdt/policies.ts";
import { idOf } from "../../core/crdt/schema.ts";
import { knownTo } from "../../core/rejoin/receipts.ts";
import type { CarriedOver } from "../../core/rejoin/unseen.ts";
import { stampName, tableOf } from "../../core/rejoin/unseen-versions.ts";
import type { Chunk, Store } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { RowChange } from "../../core/wire/changes.ts";
import {
  type CellState,
  decodeSlots,
  type SlotState,
  type Stamp,
  stampsOf,
} from "../../core/wire/row-state.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import { rowName, type VersionRecord } from "../host/history.ts";

/** An insert by a client, and the rewritten versions that carry its row. */
type Insert = VersionRecord[];

interface Write {
  readonly version: VersionRecord;
  readonly change: RowChange;
  /** The inserts that created the row that this write changed: several, if they were concurrent. */
  readonly inserts: readonly Insert[];
  /** Earlier writes with a higher causal length that the writer lacked. They end the row wherever they meet it. */
  readonly rivals: readonly VersionRecord[];
}

type CommonSlot = SlotState & { readonly key: Uint8Array };

type IsHeld = (version: VersionRecord) => boolean;

export class Rebuilds implements Check {
  readonly #context: CheckContext;
  /** All writes by table and key, in commit order. Unlike `History`, this keeps those of collected rows. */
  readonly #writes = new Map<string, Write[]>();
  /** By key, the time of the latest write that any node has listed as left out. */
  readonly #listed = new Map<string, number>();
  /** Writes that had lost an ordinary merge on a node that was then rebuilt. Its receipts settle them for all nodes. */
  readonly #superseded = new Set<Write>();
  readonly #purged = new Set<Write>();
  /** The deletes for which each rebuilt node has kept no tombstone. Their rows must stay away all the same. */
  readonly #unrecorded = new Map<SimNode, Write[]>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  committed(node: SimNode, chunks: readonly Chunk[], again: boolean): void {
    const version = this.#versionOf(chunks);
    if (version === undefined || again) return;
    // The transaction has not seen the rows of quarantined versions.
    const waiting = VersionSet.of(node.store?.quarantined ? node.store.waitingVersions() : []);
    const isHeld: IsHeld = ({ actor, version: number }) =>
      node.replica?.booksOf(actor)?.held.has(number) === true && !waiting.has(actor, number);
    for (const change of commonChanges(version)) {
      const writes = this.#writesOf(nameOf(change));
      const isDelete = change.causalLength % 2 === 0;
      const inserts = liveInserts(writes, change.causalLength - Number(isDelete), isHeld);
      writes.push({
        version,
        change,
        inserts: inserts.length > 0 || isDelete ? inserts : [[version]],
        rivals: rivalsOf(writes, change, isHeld),
      });
    }
  }

  rebuilding(node: SimNode, former: Store, snapshot: Store): (carried: CarriedOver) => void {
    const [ours, theirs] = [statesOf(former), statesOf(snapshot)];
    const [weHeld, theyHeld] = [heldBy(former), heldBy(snapshot)];
    // A delete that the node has purged ends no later or concurrent insert any more.
    const stable = VersionSet.of(former.collection.stable);
    for (const write of [...this.#writes.values()].flat()) {
      const { change, version } = write;
      if (change.causalLength % 2 === 0 && stable.has(version.actor, version.version))
        this.#purged.add(write);
    }
    for (const [name, { causalLength }] of ours) {
      for (const write of this.#writesOf(name))
        if (write.change.causalLength < causalLength && weHeld(write.version))
          this.#superseded.add(write);
    }
    // Rows of quarantined versions are not visible, and a hostile peer's snapshot may lack any row.
    const isClear =
      !this.#context.hostile && !this.#context.rotted && snapshot.waitingVersions().length === 0;
    return ({ versions, leftOut }) => {
      for (const { key, writtenMs } of leftOut) {
        const text = encodeKeyText([...key.values()]);
        this.#listed.set(text, Math.max(writtenMs, this.#listed.get(text) ?? 0));
      }
      for (const version of versions.flatMap(({ chunks }) => this.#versionOf(chunks) ?? [])) {
        for (const change of commonChanges(version)) {
          const name = nameOf(change);
          const inserts = [
            ...new Set(this.#sourcesOf(name, ours.get(name)).flatMap((one) => one.inserts)),
          ];
          // A concurrent insert keeps the row alive, even if an update has overwritten all its cells.
          const held = liveInserts(this.#writesOf(name), ours.get(name)?.causalLength ?? 0, weHeld);
          const returns =
            change.causalLength % 2 === 1 &&
            !theirs.has(name) &&
            [...inserts, ...held].every((one) => one.some(theyHeld));
          // A node that has only an update cannot distinguish it from an insert.
          if (isClear && returns && inserts.some((one) => one.some(weHeld)))
            this.#report(node, change, "was deleted, and is written again");
          for (const insert of inserts) insert.push(version);
          const rivals = rivalsOf(this.#writesOf(name), change, theyHeld);
          this.#writesOf(name).push({ version, change, inserts, rivals });
        }
      }
      if (isClear) this.#findLost(node, ours, snapshot);
    };
  }

  dying(node: SimNode, fate: DiskFate | "left"): void {
    if (fate === "lost" || fate === "torn") this.#unrecorded.delete(node);
  }

  atEnd(): void {
    for (const [node, deletes] of this.#unrecorded) {
      if (node.store === null) continue;
      const states = statesOf(node.store);
      for (const write of deletes)
        if (this.#isUndone(write, states.get(nameOf(write.change))))
          this.#report(node, write.change, "was deleted, and has returned without being listed");
    }
  }

  /**
   * Whether the row is alive, unlisted, and stems only from the inserts that this delete has ended. A row that updates
   * have overwritten whole does not count, since a node cannot tell it from a new one.
   */
  #isUndone({ change, inserts }: Write, state: CommonSlot | undefined): boolean {
    if (state === undefined || state.causalLength % 2 === 0 || this.#listed.has(keyText(state.key)))
      return false;
    const sources = this.#sourcesOf(nameOf(change), state);
    return (
      sources.some(({ version }) => inserts.some(([first]) => first === version)) &&
      sources.every((source) => source.inserts.every((insert) => inserts.includes(insert)))
    );
  }

  #findLost(node: SimNode, ours: ReadonlyMap<string, CommonSlot>, rebuilt: Store): void {
    const [isHeld, now] = [heldBy(rebuilt), statesOf(rebuilt)];
    // A node that returns with a version skips it if there is a receipt (CT12).
    const isKnown: IsHeld = (one) =>
      isHeld(one) || knownTo(rebuilt, [one]).has(one.actor, one.version);
    for (const [name, state] of ours) {
      const { causalLength, key } = state;
      const length = now.get(name)?.causalLength ?? 0;
      for (const write of this.#sourcesOf(name, state)) {
        // The write that it has lost to was checked when that node was rebuilt.
        if (this.#superseded.has(write)) continue;
        if (this.#purged.has(write) && !this.#isUndone(write, now.get(name))) continue;
        const { version, change, inserts } = write;
        // A delete needs no tombstone if the insert can no longer arrive, or was left out.
        const isOver =
          length > 0 || inserts.length === 0 || inserts.some((one) => one.some(isKnown));
        if (
          causalLength % 2 === 0 &&
          length % 2 === 0 &&
          (isOver || this.#listed.has(keyText(key)))
        ) {
          if (length === 0)
            this.#unrecorded.set(node, [...(this.#unrecorded.get(node) ?? []), write]);
          continue;
        }
        if (isHeld(version) || (this.#listed.get(keyText(key)) ?? -1) >= version.hlc.ms) continue;
        const isSameDelete = (one: Write): boolean =>
          one.change.causalLength === causalLength &&
          isHeld(one.version) &&
          one.inserts.some((insert) => inserts.includes(insert));
        if (causalLength % 2 === 0 && this.#writesOf(name).some(isSameDelete)) continue;
        const later = this.#writesOf(name).filter(
          (one) => compareHlc(one.version.hlc, version.hlc) >= 0,
        );
        // An earlier rebuild may have included the delete of this row, or the write itself.
        const isSettled = later.some(
          (one) =>
            one.change.causalLength > causalLength ||
            (one.change.causalLength === causalLength && isHeld(one.version)),
        );
        // Or it was written again, and then lost to a concurrent delete, which may have an earlier time.
        const isOutlived =
          length > causalLength &&
          later.some(
            (one) => one.version !== version && compareHlc(one.version.hlc, version.hlc) === 0,
          );
        const isBeaten =
          length === causalLength && losesByValue(write, state, now.get(name), rebuilt);
        if (!isSettled && !isOutlived && !isBeaten)
          this.#report(
            node,
            change,
            `has lost its ${causalLength % 2 === 0 ? "delete" : "write"} of ${formatHlc(version.hlc)}, which is not listed`,
          );
      }
    }
  }

  /** The writes that a row's present state comes from. */
  #sourcesOf(name: string, state: CommonSlot | undefined): Write[] {
    if (state === undefined) return [];
    const stamps = stampsOf(state);
    return this.#writesOf(name).filter(({ version }) =>
      stamps.some(
        (stamp) => stamp.actor === version.actor && compareHlc(stamp.hlc, version.hlc) === 0,
      ),
    );
  }

  #writesOf(name: string): Write[] {
    const writes = this.#writes.get(name) ?? [];
    this.#writes.set(name, writes);
    return writes;
  }

  #versionOf([first]: readonly Chunk[]): VersionRecord | undefined {
    return first === undefined ? undefined : this.#context.history.get(first.actor, first.version);
  }

  #report(node: SimNode, { table, key }: RowChange, what: string): void {
    this.#context.report("rebuilds", node.n, `row ${rowName(table, key)} ${what}`);
  }
}

/**
 * The inserts of this causal length among the writes that a node holds, unless it also holds a
 * later or concurrent delete of the row.
 */
function liveInserts(writes: readonly Write[], life: number, isHeld: IsHeld): Insert[] {
  const inserts = new Set<Insert>();
  const ended = new Set<Insert>();
  let isEnded = false;
  for (const { version, change, inserts: own, rivals } of writes.toReversed()) {
    if (change.causalLength < life || !isHeld(version)) continue;
    if (change.causalLength > life) isEnded = true;
    for (const insert of own) (isEnded || rivals.some(isHeld) ? ended : inserts).add(insert);
  }
  return [...inserts].filter((insert) => !ended.has(insert));
}

/** Whether all that was left of the write lies in `max` and `min` columns, and the row now has values that beat it. */
function losesByValue(
  { version, change }: Write,
  before: SlotState,
  now: SlotState | undefined,
  store: Store,
): boolean {
  const columns = tableOf(store, change.table)?.columns ?? [];
  const isOwn = (stamp: Stamp): boolean => stampName(stamp) === stampName(version);
  const left = before.cells.filter((cell) =>
    stampsOf({ sentinel: null, cells: [cell] }).some(isOwn),
  );
  const loses = ({ column, base }: CellState): boolean => {
    const policy = columns.find((one) => idOf(one) === column)?.policy;
    const held = now?.cells.find((cell) => cell.column === column)?.base ?? null;
    if (base === null || held === null || (policy !== "max" && policy !== "min")) return false;
    return extremeOrder(policy, base.value, held.value) <= 0;
  };
  return left.length > 0 && left.every(loses);
}

function rivalsOf(writes: readonly Write[], own: RowChange, isHeld: IsHeld): VersionRecord[] {
  return writes
    .filter(({ version, change }) => change.causalLength > own.causalLength && !isHeld(version))
    .map(({ version }) => version);
}

function commonChanges({ rows }: VersionRecord): RowChange[] {
  return rows.filter(({ inserter }) => inserter === undefined);
}

function nameOf({ table, key }: RowChange): string {
  return `${table}\0${encodeKeyText(key)}`;
}

function heldBy(store: Store): IsHeld {
  const held = VersionSet.heldIn(store.holdings());
  return ({ actor, version }) => held.has(actor, version);
}

function statesOf(store: Store): Map<string, CommonSlot> {
  const none = new Uint8Array(0);
  const rows = store.tables.flatMap(
    (table) => store.readRows(idOf(table), none, none, Infinity).rows,
  );
  const states = new Map<string, CommonSlot>();
  for (const row of rows) {
    const [first] = decodeSlots(row);
    if (first !== undefined && first.inserter === undefined)
      states.set(`${row.table}\0${keyText(row.key)}`, { ...first, key: row.key });
  }
  return states;
}
