/** Draws schema changes, each with what it and its undo do to the model (docs/develop/schema-changes.md). */
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { Model } from "./model.ts";
import { type Column, extras, keyKinds, type Table } from "./tables.ts";

export interface Change {
  readonly what: string;
  readonly before: readonly Table[];
  readonly after: readonly Table[];
  /** The table that it changes, as it was. */
  readonly table: Table;
  /** Copies what only an undo will need. */
  readonly applied?: () => void;
  readonly undone?: () => void;
}

export const changeKinds = [
  "add table",
  "drop table",
  "rename table",
  "make local",
  "change key",
  "add column",
  "drop column",
  "rename column",
  "change type",
  "change default",
  "change policy",
  "index, view, trigger or check",
] as const;
export type ChangeKind = (typeof changeKinds)[number];

/** The table as it becomes, null if it is dropped. */
type Step = { readonly to: Table | null } & Pick<Change, "applied" | "undone">;

const [leastTables, mostTables] = [3, 8];

export class Changes {
  readonly #draw: Draw;
  readonly #model: Model;

  constructor(draw: Draw, model: Model) {
    this.#draw = draw;
    this.#model = model;
  }

  table(scope: Table["scope"]): Table {
    const draw = this.#draw;
    const id = this.#model.next();
    const key = draw.one(Object.keys(keyKinds) as Table["key"][]);
    return {
      id,
      name: `t${id}`,
      scope,
      key,
      rekeyed: false,
      withoutRowid: key !== "chosen" && draw.chance(30),
      quoted: draw.chance(30),
      columns: Array.from({ length: draw.between(1, 3) }, () => this.#column(scope)),
      extras: draw.some(extras, 25),
    };
  }

  /** One of these kinds that the manual allows for the present schema. */
  any(kinds: readonly ChangeKind[]): Change {
    const before = this.#model.contents.tables;
    for (;;) {
      const kind = this.#draw.one(kinds);
      if (kind === "add table") {
        if (before.length >= mostTables) continue;
        const table = this.table(this.#draw.one(["shared", "shared", "regional", "local"]));
        return { what: `add table ${table.name}`, before, after: [...before, table], table };
      }
      const table = this.#draw.one(before);
      const column = this.#draw.one(table.columns);
      const step = this.#step(kind, table, column);
      if (step === null) continue;
      const after = before.flatMap((one) => (one === table ? (step.to ?? []) : one));
      const what = `${kind} of ${table.scope} ${table.name} (${column.name})`;
      return { ...step, what, before, after, table };
    }
  }

  /** Null: not for this table or column. */
  #step(kind: Exclude<ChangeKind, "add table">, table: Table, column: Column): Step | null {
    const model = this.#model;
    const { scope, columns } = table;
    const shared = model.contents.tables.filter((one) => one.scope === "shared");
    const mayGo = scope !== "shared" || shared.length >= leastTables;
    const replace = (part: Partial<Column>): Table => ({
      ...table,
      columns: columns.map((one) => (one === column ? { ...one, ...part } : one)),
    });
    switch (kind) {
      case "drop table":
        return mayGo ? { to: null } : null;
      case "rename table":
        return { to: { ...table, name: `t${model.next()}`, was: table.name } };
      case "make local": {
        if (scope !== "shared" || !mayGo || columns.some(({ policy }) => policy)) return null;
        const plain = table.extras.filter((extra) => extra === "check");
        return { to: { ...table, id: model.next(), scope: "local", extras: plain } };
      }
      case "change key":
        return scope === "shared" && table.key !== "chosen" ? this.#otherKey(table) : null;
      case "add column":
        return { to: { ...table, columns: [...columns, this.#column(scope)] } };
      case "drop column":
        if (columns.length === 1 || scope === "local") return null;
        return { to: { ...table, columns: columns.filter((one) => one !== column) } };
      case "rename column":
        return { to: replace({ name: `c${model.next()}`, was: column.name }) };
      case "change type":
        if (column.policy !== null || scope === "local") return null;
        return { to: replace({ type: column.type === "TEXT" ? "INTEGER" : "TEXT" }) };
      case "change default":
        if (scope !== "shared") return null;
        return this.#otherDefault(replace({ initial: column.initial + 1 }), column);
      case "change policy": {
        if (column.policy === null || scope !== "shared") return null;
        const others = (["", "COUNTER", "MAX"] as const).filter((one) => one !== column.policy);
        return this.#otherPolicy(replace({ policy: this.#draw.one(others) }), column);
      }
      case "index, view, trigger or check": {
        const flipped = this.#draw.one(extras);
        const kept = extras.filter((extra) => table.extras.includes(extra) !== (extra === flipped));
        return { to: { ...table, extras: kept } };
      }
    }
  }

  /** An undo drops everything that was written to the recreated table. */
  #otherKey(table: Table): Step {
    const saved = structuredClone(this.#model.placesOf(table));
    return {
      to: { ...table, rekeyed: !table.rekeyed },
      undone: () => this.#model.contents.rows.set(table.id, saved),
    };
  }

  /** Rows that are older than the column go on showing the old default. */
  #otherDefault(to: Table, { id, initial }: Column): Step {
    const fill = (value: number): void => {
      for (const cells of this.#model.allCells(to)) if (!(id in cells)) cells[id] = value;
    };
    return { to, applied: () => fill(initial), undone: () => fill(initial + 1) };
  }

  /** An undo drops everything that was written to the recreated column. */
  #otherPolicy(to: Table, { id, initial }: Column): Step {
    const saved = this.#model.next();
    const copy = (from: number, into: number): void => {
      for (const cells of this.#model.allCells(to)) cells[into] = cells[from] ?? initial;
    };
    return { to, applied: () => copy(id, saved), undone: () => copy(saved, id) };
  }

  #column(scope: Table["scope"]): Column {
    const draw = this.#draw;
    const id = this.#model.next();
    const policy = scope === "local" ? null : draw.one([null, null, "", "COUNTER", "MAX"] as const);
    const type = policy === null && draw.chance(60) ? "TEXT" : "INTEGER";
    return { id, name: `c${id}`, type, policy, initial: draw.between(0, 3) };
  }
}
