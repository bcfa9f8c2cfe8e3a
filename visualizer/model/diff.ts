/**
 * Finds the rows that are missing or differ on each node at one moment of a trace, compared with a reference state. Each state is
 * given as a `Vision`: the set of versions that it includes.
 */
import { heldSince, type HeldIndex, neverLost } from "./held.ts";
import { regionAt } from "./regions.ts";
import { type RowReader, sees, type Vision } from "./row-reader.ts";
import { statusesAt } from "./timeline.ts";
import type { Trace } from "./trace.ts";
import type { TraceIndex } from "./trace-index.ts";

export const Difference = { same: 0, missing: 1, differs: 2, extra: 3 } as const;
export const differenceNames = ["same", "missing", "differs", "extra"] as const;

/** `written`: the merge of everything written so far; `end`: the state that the run ends with. */
export type Reference = "written" | "end";

export interface TableDiff {
  /** By node: the rows that are missing, different, or extra compared with the reference. */
  readonly missing: Int32Array;
  readonly differs: Int32Array;
  readonly extra: Int32Array;
  /** Live rows in the reference. */
  readonly rows: number;
}

export function nodeVision(held: HeldIndex, n: number, event: number): Vision {
  return { since: heldSince(held, n, event), event };
}

/**
 * Permanently lost versions are not part of a reference, since no node can ever get them.
 * @param n the node compared with the reference, which excludes other regions' rows; −1 for none
 */
export function referenceVision(
  trace: Trace,
  { lostAt, regions }: Pick<TraceIndex, "lostAt" | "regions">,
  reference: Reference,
  event: number,
  n = -1,
): Vision {
  const isEnd = reference === "end";
  const region = regionAt(regions, n, event);
  const since = trace.versions.commit.map((commit, v) => {
    const only = regions.ofActor[trace.versions.actor[v] as number] as number;
    if (n >= 0 && only >= 0 && only !== region) return -1;
    if (isEnd) return lostAt[v] === neverLost ? 0 : -1;
    return (lostAt[v] as number) > event ? commit : -1;
  });
  return { since, event: isEnd ? 0 : event };
}

/**
 * The nodes that are compared at one moment, with the actual and the expected versions of each,
 * indexed like `nodes`.
 */
export interface Comparison {
  readonly nodes: readonly number[];
  readonly visions: readonly Vision[];
  /** Nodes of one region have the same object. */
  readonly references: readonly Vision[];
}

/** Compares those nodes that are members then: not one that has left, or is yet to join. */
export function comparisonAt(
  trace: Trace,
  index: TraceIndex,
  among: readonly number[],
  reference: Reference,
  event: number,
): Comparison {
  const statuses = statusesAt(index.timeline, trace.nodes.length, trace.t[event] ?? 0);
  const nodes = among.filter((n) => !["left", "removed", "absent"].includes(statuses[n] ?? "up"));
  const hasRegional = index.regions.ofActor.some((region) => region >= 0);
  const byRegion: Vision[] = [];
  const references = nodes.map((n) => {
    const region = hasRegional ? regionAt(index.regions, n, event) : 0;
    return (byRegion[region] ??= referenceVision(trace, index, reference, event, n));
  });
  return { nodes, visions: nodes.map((n) => nodeVision(index.held, n, event)), references };
}

/** Compares the row on each of `nodes` with that node's reference, and stores the `Difference` in `out`. */
export function compareRow(
  reader: RowReader,
  row: number,
  references: readonly Vision[],
  nodes: readonly Vision[],
  out: Uint8Array,
): void {
  const { writeStart, writeVersion } = reader.trace.rows;
  const from = writeStart[row] as number;
  const to = writeStart[row + 1] as number;
  for (const [i, vision] of nodes.entries()) {
    const reference = references[i] as Vision;
    let equal = true;
    for (let w = from; w < to && equal; w++) {
      const version = writeVersion[w] as number;
      equal = sees(vision, version) === sees(reference, version);
    }
    if (equal) {
      out[i] = Difference.same;
      continue;
    }
    const expected = reader.isAlive(row, reference);
    const there = reader.isAlive(row, vision);
    if (expected && !there) out[i] = Difference.missing;
    else if (!expected) out[i] = there ? Difference.extra : Difference.same;
    else out[i] = reader.same(row, vision, reference) ? Difference.same : Difference.differs;
  }
}

/** Counts by table (index in `trace.rows.tables`) and node. */
export function diffTables(
  reader: RowReader,
  references: readonly Vision[],
  nodes: readonly Vision[],
): TableDiff[] {
  const { rows } = reader.trace;
  const empty = (): Int32Array => new Int32Array(nodes.length);
  const diffs = rows.tables.map(() => ({
    missing: empty(),
    differs: empty(),
    extra: empty(),
    rows: 0,
  }));
  const out = new Uint8Array(nodes.length);
  const distinct = [...new Set(references)];
  for (let row = 0; row < rows.count; row++) {
    const diff = diffs[rows.table[row] as number];
    if (diff === undefined) continue;
    if (distinct.some((one) => reader.isAlive(row, one))) diff.rows++;
    compareRow(reader, row, references, nodes, out);
    for (let i = 0; i < nodes.length; i++) {
      const kind = out[i];
      if (kind === Difference.same) continue;
      const counts =
        kind === Difference.missing
          ? diff.missing
          : kind === Difference.extra
            ? diff.extra
            : diff.differs;
      counts[i] = (counts[i] as number) + 1;
    }
  }
  return diffs;
}
