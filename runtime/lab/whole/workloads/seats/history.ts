/**
 * Computes what a row of the workload `seats` may show, given a *sight*: one read of the row and of the writes to it (CT22).
 * Clients cannot tell which of two concurrent writes has the later timestamp, nor which generation of the row (one of several
 * concurrent inserts) an update changes. So every possibility is tried.
 */
import type { TableSchema } from "../../../../../core/crdt/schema.ts";
import {
  type ClientWrite,
  type Entry,
  survivingGenerations,
  visibleRow,
} from "../../../../../sim/check/meaning.ts";
import { kinds, type Sight, type Write } from "./writes.ts";

/** A write that has committed. */
export interface Commit {
  readonly write: Write;
  readonly actor: string;
  readonly sight: Sight;
}

interface SeatWrite extends ClientWrite {
  readonly id: string;
  inserter?: string | undefined;
}

/** With more combinations of generations than this, a sight (one read of a seat and of the writes to it) is not checked. */
const mostChoices = 512;
const hlc = { ms: 0, counter: 0 };

export class SeatHistory {
  readonly #table: TableSchema;
  /** The writes in causal order: each comes after those that it has seen. */
  readonly #writes: SeatWrite[] = [];
  /** For each update, the inserters of the generations that it has seen. */
  readonly #choices = new Map<SeatWrite, string[]>();

  /** @param commits the commits of one seat. One that has seen an unknown write counts as unknown itself */
  constructor(table: TableSchema, commits: readonly Commit[]) {
    this.#table = table;
    const waiting = new Set(commits);
    for (let before = Infinity; waiting.size < before; ) {
      before = waiting.size;
      for (const commit of waiting)
        if (this.#knows(commit.sight) && waiting.delete(commit)) this.#add(commit);
    }
  }

  /** @returns null if the sight is right, or cannot be judged; otherwise a row that would be right */
  correct(sight: Sight): { readonly row: unknown } | null {
    if (!this.#knows(sight)) return null;
    const updates = [...this.#choices].filter(([{ id }]) => sight.seen.includes(id));
    const count = updates.reduce((product, [, inserters]) => product * inserters.length, 1);
    if (count > mostChoices) return null;
    let rows: unknown[][] = [];
    for (let choice = 0; choice < count; choice++) {
      let rest = choice;
      for (const [update, inserters] of updates) {
        update.inserter = inserters[rest % inserters.length];
        rest = Math.floor(rest / inserters.length);
      }
      rows = this.#possibleRows(sight);
      const isPossible = (value: unknown, i: number): boolean =>
        rows.some((row) => row[i] === value);
      if (sight.found?.every(isPossible) ?? rows.length === 0) return null;
    }
    return { row: rows[0] ?? null };
  }

  #knows({ seen }: Sight): boolean {
    return seen.every((id) => this.#writes.some((write) => write.id === id));
  }

  #add({ write, actor, sight }: Commit): void {
    const added: SeatWrite = {
      ...kinds[write.kind].effect(write, sight.found),
      id: write.id,
      actor,
      hlc,
      hasSeen: (earlier) => sight.seen.includes((earlier as SeatWrite).id),
    };
    // Each generation begins with the cells of its insert.
    const inserters = this.#generations(sight).flatMap(([first]) => first?.by.actor ?? []);
    if (added.action === "update" && added.cells.length > 0 && inserters.length > 0)
      this.#choices.set(added, inserters);
    this.#writes.push(added);
  }

  #generations({ seen }: Sight): Entry[][] {
    return survivingGenerations(this.#writes, (write) => seen.includes((write as SeatWrite).id));
  }

  /** Each column of the seat must have its value in one of these rows. None if the seat must not exist. */
  #possibleRows(sight: Sight): unknown[][] {
    const generations = this.#generations(sight);
    const shown = (latest: ReadonlyMap<string, ClientWrite | undefined>): unknown[] => {
      const timestamp = (entry: Entry): Entry => {
        const ms = Number(latest.get(entry.column) === entry.by);
        return { ...entry, by: { actor: "", hlc: { ms, counter: 0 } } };
      };
      const timestamped = generations.map((generation) => generation.map(timestamp));
      return visibleRow(this.#table, [sight.seat], timestamped) as unknown[];
    };
    const sets = Map.groupBy(
      generations.flat().filter(({ how }) => how === "set"),
      ({ column }) => column,
    );
    // The writes to each column that no other write to it has seen.
    const candidates = Array.from(sets, ([column, entries]) => {
      const writes = entries.map(({ by }) => by as ClientWrite);
      return [column, writes.filter((one) => !writes.some((other) => other.hasSeen(one)))] as const;
    });
    const length = Math.max(0, ...candidates.map(([, writes]) => writes.length));
    return Array.from({ length }, (_, i) =>
      shown(new Map(candidates.map(([column, writes]) => [column, writes[i] ?? writes[0]]))),
    );
  }
}
