/**
 * Keeps order around quarantined versions (OR05). They count as held, so that a canary table or a missing column does not
 * stop everything else that their actor writes. Within the tables that they write, nothing may overtake them.
 */
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { birthOf } from "../crdt/generation.ts";
import type { Chunk } from "../node/store.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import {
  decodeChanges,
  outlineChanges,
  type RowChange,
  type VersionName,
} from "../wire/changes.ts";
import { WireError } from "../wire/wire-error.ts";
import { Births, isPartial, withoutRow } from "./births.ts";
import { type Head, inMergeOrder } from "./merge-order.ts";
import type { TableView } from "./port.ts";

/** A quarantined version and its reason, which the versions behind it inherit. */
interface Obstacle {
  readonly head: Head;
  readonly why: string;
}

interface HeldTable {
  oldest: Obstacle;
  readonly firstOf: Map<ActorId, Obstacle>;
}

export class HeldBack {
  readonly #tables = new Map<string, HeldTable>();

  get isEmpty(): boolean {
    return this.#tables.size === 0;
  }

  has(table: string): boolean {
    return this.#tables.has(table);
  }

  /** @param tables the tables that the quarantined version writes (see `Footprint`) */
  add({ actor, version, hlc }: Head, tables: readonly string[], why: string): void {
    const obstacle = { head: { actor, version, hlc }, why };
    for (const id of tables) {
      const table: HeldTable = this.#tables.get(id) ?? { oldest: obstacle, firstOf: new Map() };
      this.#tables.set(id, table);
      if (compareHlc(hlc, table.oldest.head.hlc) < 0) table.oldest = obstacle;
      const first = table.firstOf.get(actor);
      if (first === undefined || version < first.head.version) table.firstOf.set(actor, obstacle);
    }
  }

  /** The reason of the quarantined version that this one must stay behind; null if there is none. */
  whyBehind(view: TableView, chunks: Iterable<Chunk>): string | null {
    if (this.isEmpty) return null;
    for (const { actor, version, hlc, payload } of chunks) {
      const all = decodeChanges(payload, { actor, version });
      for (const [id, changes] of Map.groupBy(all, ({ table }) => table)) {
        const table = this.#tables.get(id);
        const rules = view.rulesOf(id);
        if (table === undefined || rules === undefined) continue;
        const first = table.firstOf.get(actor);
        if (first !== undefined && first.head.version < version) return first.why;
        const updates = changes.filter(
          (change) => isPartial(rules, change) && obstacleTo(table, change, hlc) !== undefined,
        );
        if (updates.length === 0) continue;
        const births = new Births();
        for (const change of changes) if (!isPartial(rules, change)) births.add(change);
        const missing = withoutRow(view, rules, updates).find((change) => !births.has(change));
        if (missing !== undefined) return (obstacleTo(table, missing, hlc) as Obstacle).why;
      }
    }
    return null;
  }
}

/** The version that an update must stay behind if its row is missing, since it may be the row's insert. */
function obstacleTo(table: HeldTable, update: RowChange, timestamp: Hlc): Obstacle | undefined {
  const insert = birthOf(update);
  const first = insert === null ? undefined : table.firstOf.get(insert.actor);
  if (insert !== null && first !== undefined && first.head.version <= insert.version) return first;
  // Unless a clock is wrong, an insert has an earlier timestamp than the updates of its row.
  return compareHlc(table.oldest.head.hlc, timestamp) < 0 ? table.oldest : undefined;
}

/** What the order needs to know of a version. */
export interface Footprint {
  /** The tables that it holds back in quarantine. Never the schema's own table, whose rows are what ends a quarantine. */
  readonly tables: readonly string[];
  /** The versions that began the named generations which it updates: of each other actor, the last. */
  readonly inserts: readonly VersionName[];
}

export function footprintOf(chunks: Iterable<Chunk>): Footprint {
  const tables = new Set<string>();
  const inserts = new Map<ActorId, VersionName>();
  try {
    for (const chunk of chunks)
      for (const change of outlineChanges(chunk.payload, chunk)) {
        tables.add(change.table);
        if (change.inserter === chunk.actor || change.causalLength % 2 === 0) continue;
        const insert = birthOf(change);
        if (insert !== null && insert.version > (inserts.get(insert.actor)?.version ?? 0))
          inserts.set(insert.actor, insert);
      }
  } catch (error) {
    // The merge reports the damage, unless it finds a reason for a quarantine first.
    if (!(error instanceof WireError)) throw error;
  }
  tables.delete(schemaTable);
  return { tables: [...tables], inserts: [...inserts.values()] };
}

/** Sorts versions so that each comes after those that it may have to stay behind. */
export function inReleaseOrder<Version extends Head>(
  versions: readonly Version[],
  footprint: (version: Version) => Footprint,
): Version[] {
  const sorted = versions.toSorted((a, b) => a.version - b.version);
  const byActor = [...Map.groupBy(sorted, ({ actor }) => actor).values()];
  const streams = byActor.map((own) => own.values());
  return [...inMergeOrder(streams, (version) => footprint(version).inserts)];
}
