/**
 * Triggers that write to virtual tables. These writes run wherever a row changes, even in a merge, because each node
 * keeps its own virtual tables. A trigger's other effects travel with the writer's version (`user-trigger.ts`), so a
 * trigger that does both is split in two.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type SchemaObject, splitSchema } from "../../../../core/schema/schema-source.ts";
import { readTrigger, type TriggerText } from "./trigger-text.ts";
import { localTrigger } from "./user-trigger.ts";

/** Name prefix of the triggers generated for tables with `content=` that no user trigger feeds. */
export const keeperPrefix = "patina_search_";
/** Name prefix of the half of a split trigger that writes to virtual tables. */
const halfPrefix = "patina_index_";

/** A trigger that writes only to virtual tables. */
export interface IndexTrigger {
  readonly name: string;
  readonly sql: string;
  /** The virtual tables that it writes to, folded. */
  readonly into: readonly string[];
}

export class VirtualTriggers {
  /** The schema's virtual tables, by case-folded name. */
  readonly virtual: ReadonlyMap<string, SchemaObject>;
  readonly #texts: ReadonlyMap<string, TriggerText>;

  /** @param objects all objects of the schema. */
  constructor(objects: readonly SchemaObject[]) {
    const virtual = objects.filter(({ kind }) => kind === "virtual");
    this.virtual = new Map(virtual.map((object) => [foldCase(object.name), object]));
    const triggers = virtual.length === 0 ? [] : objects.filter(({ kind }) => kind === "trigger");
    this.#texts = new Map(
      triggers.flatMap((object) => {
        const text = readTrigger(object);
        return text === null ? [] : [[foldCase(object.name), text] as const];
      }),
    );
  }

  /** The CREATE statements for a user's trigger: two if it is split. @param local builds the part for the writing node only. */
  make(object: SchemaObject, local = localTrigger): readonly string[] {
    const text = this.#texts.get(foldCase(object.name));
    const isKept = ({ writes }: { readonly writes: string | null }): boolean =>
      writes !== null && this.virtual.has(writes);
    if (text === undefined || text.insteadOf || !text.statements.some(isKept)) {
      return [local(object)];
    }
    if (text.statements.every(isKept)) return [object.sql];
    const half = (name: string, statements: TriggerText["statements"]): string =>
      `CREATE TRIGGER ${quoteName(name)} ${text.head} ${statements.map(({ sql }) => `${sql};`).join(" ")} END`;
    const rest = text.statements.filter((statement) => !isKept(statement));
    const split = splitSchema([{ name: object.source, text: half(object.name, rest) }]);
    const [other = object] = split.ok ? split.objects : [];
    return [half(halfPrefix + object.name, text.statements.filter(isKept)), local(other)];
  }

  /**
   * The folded names of the virtual tables that a trigger in the database writes to; empty if it also does anything
   * else.
   */
  writtenBy(trigger: string): readonly string[] {
    const name = foldCase(trigger);
    const kept = new RegExp(`^${keeperPrefix}(?:insert|delete|update)_(.*)$`, "s").exec(name)?.[1];
    if (kept !== undefined) return [kept];
    const isHalf = name.startsWith(halfPrefix);
    const text = this.#texts.get(isHalf ? name.slice(halfPrefix.length) : name);
    const written = text === undefined ? [] : text.statements.map(({ writes }) => writes ?? "");
    const into = new Set(written.filter((table) => this.virtual.has(table)));
    return isHalf || written.every((table) => into.has(table)) ? [...into] : [];
  }

  /** Whether some schema trigger writes to this virtual table. @param virtual folded. */
  isWritten(virtual: string): boolean {
    return [...this.#texts.values()].some(({ statements }) =>
      statements.some(({ writes }) => writes === virtual),
    );
  }

  /** The insert triggers that write to this virtual table, with their folded names. */
  feeds(virtual: string): [string, TriggerText][] {
    return [...this.#texts].filter(([, { onInsert, insteadOf, statements }]) => {
      return onInsert && !insteadOf && statements.some(({ writes }) => writes === virtual);
    });
  }
}

export function halfOf(trigger: string): string {
  return halfPrefix + trigger;
}
