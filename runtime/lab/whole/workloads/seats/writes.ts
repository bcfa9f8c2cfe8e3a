/** The writes of the simulated workload `seats`: the SQL that the client sends, and the effect that the checker expects. */
import type { Value } from "../../../../../core/crdt/value.ts";
import type { Cell, ClientWrite } from "../../../../../sim/check/meaning.ts";

export const seatIds: readonly string[] = ["s1", "s2", "s3"];

export type Seat = readonly [id: string, owner: string, top: number, hits: number];

export interface Write {
  /** The write's unique id. An upsert or a replace also stores it in the seat's `owner` column. */
  readonly id: string;
  readonly seat: string;
  readonly kind: keyof typeof kinds;
  readonly n: number;
}

/** What one statement has read: a seat's row (`found`), and the ids of the writes to it in the journal `seat_writes` (`seen`). */
export interface Sight {
  readonly seat: string;
  readonly seen: readonly string[];
  readonly found: Seat | null;
}

export type Report =
  | { readonly type: "sent"; readonly write: Write }
  | { readonly type: "failed" }
  | {
      readonly type: "committed";
      readonly id: string;
      readonly actor: string;
      readonly sight: Sight;
    }
  | { readonly type: "read"; readonly via: string; readonly sight: Sight };

interface Kind {
  sql(write: Write): string;
  effect(write: Write, found: Seat | null): Pick<ClientWrite, "action" | "cells">;
}

const set = (column: string, value: Value): Cell => ({ column, how: "set", value });
const hit: Cell = { column: "hits", how: "add", value: 1 };

export const kinds: Readonly<Record<"upsert" | "replace" | "raise" | "reset" | "remove", Kind>> = {
  upsert: {
    sql: ({ seat, id, n }) =>
      `INSERT INTO seats VALUES ('${seat}', '${id}', ${n}, 1) ON CONFLICT (id) DO UPDATE SET owner = excluded.owner, hits = hits + 1`,
    effect: ({ id, n }, found) =>
      found === null
        ? { action: "insert", cells: [set("owner", id), set("top", n), hit] }
        : { action: "update", cells: [set("owner", id), hit] },
  },
  replace: {
    sql: ({ seat, id, n }) =>
      `INSERT OR REPLACE INTO seats VALUES ('${seat}', '${id}', ${n}, ${n})`,
    effect: ({ id, n }) => ({
      action: "replace",
      cells: [set("owner", id), set("top", n), set("hits", n)],
    }),
  },
  raise: {
    sql: ({ seat, n }) => `UPDATE seats SET top = ${n} WHERE id = '${seat}'`,
    effect: ({ n }, found) => ({
      action: "update",
      cells: found !== null && n > found[2] ? [set("top", n)] : [],
    }),
  },
  reset: {
    sql: ({ seat }) =>
      `UPDATE seats SET hits = counter_reset(0) WHERE id = '${seat}' AND hits <> 0`,
    effect: (_write, found) => ({
      action: "update",
      cells: found !== null && found[3] !== 0 ? [{ column: "hits", how: "reset", value: 0 }] : [],
    }),
  },
  remove: {
    sql: ({ seat }) => `DELETE FROM seats WHERE id = '${seat}'`,
    effect: () => ({ action: "delete", cells: [] }),
  },
};

/** Returns a query, valid in both SQLite and PostgreSQL, whose single row `sightOf` converts into a `Sight`. */
export function selectSight(seat: string): string {
  const found = `SELECT id || ',' || owner || ',' || top || ',' || hits FROM seats WHERE id = '${seat}'`;
  const seen = `SELECT string_agg(id, ',') FROM seat_writes WHERE seat = '${seat}'`;
  return `SELECT '${seat}' AS seat, (${seen}) AS seen, (${found}) AS found`;
}

export function sightOf(row: readonly unknown[]): Sight {
  const [seat, seen, found] = row as [string, string | null, string | null];
  const [id = "", owner = "", top, hits] = found?.split(",") ?? [];
  return {
    seat,
    seen: seen?.split(",").sort() ?? [],
    found: found === null ? null : [id, owner, Number(top), Number(hits)],
  };
}
