/**
 * Checks that versions are applied whole: a node's rows are exactly the merge (`model.ts`) of the full contents of the
 * versions it counts as held. Runs on one node per sample, on every node at the end, and at the riskiest moments: when
 * markers are counted as held, and when a disk is reopened.
 */
import type { StoreRequest } from "../../core/node/event.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";
import type { History, VersionRecord } from "../host/history.ts";
import { modelRows, type Rows, rowText, sameRow, storedRows } from "./model.ts";
import type { Store } from "../../core/node/store.ts";
import { sameState, shownIn } from "../../core/crdt/custom-policy.ts";
import { type ColumnSchema, idOf } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";

/** The most extra checks per run, and the history size above which extra checks cost too much. */
const maxCloseLooks = 100;
const maxVersionsLookedAt = 5000;

export class WholeVersions implements Check {
  readonly #context: CheckContext;
  #next = 0;
  #extraChecks = 0;
  /** The last state hash verified, with the versions then held, so that an equal node is not recomputed. */
  #known: { holdings: string; hash: string } | null = null;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  sample(): void {
    const { nodes } = this.#context;
    for (let i = 0; i < nodes.length; i++) {
      const node = nodes[this.#next++ % nodes.length] as SimNode;
      if (node.store === null) continue;
      this.#checkNode(node);
      return;
    }
  }

  stored(node: SimNode, request: StoreRequest): void {
    if (request.type === "receive" && request.overwritten.length > 0) this.#extraCheck(node);
  }

  booted(node: SimNode): void {
    this.#extraCheck(node);
  }

  atEnd(): void {
    for (const node of this.#context.nodes) if (node.store !== null) this.#checkNode(node);
  }

  #extraCheck(node: SimNode): void {
    if (node.store === null || this.#extraChecks >= maxCloseLooks) return;
    if (this.#context.history.all.length > maxVersionsLookedAt) return;
    this.#extraChecks++;
    this.#checkNode(node);
  }

  #checkNode(node: SimNode): void {
    const { store } = node;
    // Quarantined versions count as held, but do not show in the tables.
    if (store === null || store.quarantined > 0 || this.#context.rotted) return;
    const { history } = this.#context;
    const holdings = store.holdings();
    const holdingsText = JSON.stringify(holdings);
    const { hash } = store.summary();
    if (this.#known?.holdings === holdingsText && this.#known.hash === hash) return;
    const held = VersionSet.heldIn(holdings);
    const isHeld = (v: VersionRecord): boolean => held.has(v.actor, v.version);
    const model = modelRows(store.tables, history.rows, isHeld);
    const stored = storedRows(store.tables, (table) => store.rows(table));
    const difference = firstDifference(model, stored, joinedRows(history, store));
    if (difference !== null) {
      this.#context.report("whole-versions", node.n, difference);
      return;
    }
    if (this.#known?.holdings === holdingsText) {
      this.#context.report(
        "whole-versions",
        node.n,
        `holds the same versions as another node and shows the same rows, but its state hash is ${hash}, not ${this.#known.hash}`,
      );
    }
    this.#known = { holdings: holdingsText, hash };
  }
}

type ColumnsByRow = ReadonlyMap<string, readonly ColumnSchema[]>;

/** The columns of each row whose table has a custom policy. */
export function joinedRows(history: History, { tables }: Store): ColumnsByRow {
  const found = new Map<string, readonly ColumnSchema[]>();
  for (const table of tables) {
    if (table.columns.every(({ customPolicy }) => customPolicy === undefined)) continue;
    for (const row of history.rows)
      if (row.table === idOf(table)) found.set(row.name, table.columns);
  }
  return found;
}

/** Describes the first difference, or returns null. Rows in `joined` are compared by custom policy, since merge orders differ. */
export function firstDifference(model: Rows, stored: Rows, joined?: ColumnsByRow): string | null {
  const text = (name: string, values: readonly Value[]): string =>
    rowText(values.map((value, i) => shownIn(joined?.get(name)?.[i], value) ?? value));
  for (const [name, values] of model) {
    const found = stored.get(name);
    const made = "the versions held make it";
    if (found === undefined) return `row ${name} is missing; ${made} ${text(name, values)}`;
    const isSame =
      sameRow(found, values) ||
      joined
        ?.get(name)
        ?.every((column, i) => sameState(column, found[i] ?? null, values[i] ?? null));
    if (isSame === true) continue;
    // `show` may leave out the part that differs.
    return text(name, found) === text(name, values)
      ? `row ${name} is ${rowText(found)}; ${made} ${rowText(values)}`
      : `row ${name} is ${text(name, found)}; ${made} ${text(name, values)}`;
  }
  for (const [name, values] of stored) {
    if (!model.has(name)) {
      return `row ${name} is ${text(name, values)}; the versions held make no such row`;
    }
  }
  return null;
}
