/** Samples a simulated run between its events, to show how far its nodes diverge over time. */
import { assert } from "../../../core/base/assert.ts";
import { IntervalSet } from "../../../core/base/interval-set.ts";
import type { Run } from "../../../sim/run/run.ts";

type SimNode = Run["world"]["nodes"][number];

export interface Moment {
  readonly atMs: number;
  /** By node: versions that some running node holds and this one does not; null while it does not run. */
  readonly missing: readonly (number | null)[];
  /** Versions held by at least one running node. */
  readonly versions: number;
  /** How many rows differ among the running nodes, out of the `rows` that any of them has. */
  readonly rowsApart: number;
  readonly rows: number;
  /** The number of distinct data states among the running nodes. */
  readonly states: number;
}

export function sampleRun(run: Run): Moment {
  const { nodes } = run.world;
  const running = nodes.filter((node) => node.live && node.replica !== null && node.store !== null);
  const known = new Map<string, IntervalSet>();
  for (const node of running) {
    for (const { actor, held } of node.replica?.ledger.actors() ?? []) {
      const union = known.get(actor);
      if (union === undefined) known.set(actor, held.clone());
      else union.addAll(held);
    }
  }
  let versions = 0;
  for (const union of known.values()) versions += union.count;
  const { rowsApart, rows } = compareRows(running);
  return {
    atMs: run.nowUs / 1000,
    missing: nodes.map((node) =>
      running.includes(node) ? versions - (node.replica?.ledger.heldVersions ?? 0) : null,
    ),
    versions,
    rowsApart,
    rows,
    states: new Set(running.map((node) => node.summary.hash)).size,
  };
}

/** Compares rows by their values, as a reader sees them. */
function compareRows(nodes: readonly SimNode[]): { rowsApart: number; rows: number } {
  const counts = new Map<string, number>();
  for (const node of nodes) {
    for (const table of node.store?.tables ?? []) {
      for (const row of node.store?.rows(table.name) ?? []) {
        const text = rowText(table.name, table.keyColumns, row);
        counts.set(text, (counts.get(text) ?? 0) + 1);
      }
    }
  }
  const all = new Set<string>();
  const apart = new Set<string>();
  for (const [text, count] of counts) {
    const key = text.slice(0, text.indexOf("\n"));
    all.add(key);
    if (count < nodes.length) apart.add(key);
  }
  return { rowsApart: apart.size, rows: all.size };
}

/** The row's table and key, a line feed, then its values. */
function rowText(table: string, keyColumns: readonly number[], row: readonly unknown[]): string {
  const plain = (_key: string, value: unknown): unknown =>
    typeof value === "bigint" ? `${value}n` : value;
  const key = JSON.stringify([table, ...keyColumns.map((i) => row[i])], plain);
  return `${key}\n${JSON.stringify(row, plain)}`;
}

/**
 * Groups the moments into `columns` slots of equal length from 0 to `endMs`. Each slot keeps the moment at which the
 * nodes were furthest apart, so that a brief divergence still shows.
 */
export function slots(
  moments: readonly Moment[],
  endMs: number,
  columns: number,
): (Moment | null)[] {
  assert(endMs > 0 && columns > 0, "a strip must have a positive length");
  const strip: (Moment | null)[] = Array.from({ length: columns }, () => null);
  for (const moment of moments) {
    const column = Math.min(columns - 1, Math.floor((moment.atMs / endMs) * columns));
    const there = strip[column];
    if (there === null || there === undefined || totalMissing(moment) > totalMissing(there))
      strip[column] = moment;
  }
  // A slot without a sample repeats the previous slot.
  for (let i = 1; i < columns; i++) strip[i] ??= strip[i - 1] ?? null;
  return strip;
}

function totalMissing(moment: Moment): number {
  return moment.missing.reduce((sum: number, n) => sum + (n ?? 0), 0);
}
