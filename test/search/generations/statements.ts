/** What clients write, and the changes that a writer makes of it from the slots that it sees. */
import type { Mutant } from "./mutants.ts";
import {
  type Cells,
  type Change,
  endOf,
  isAlive,
  generationsOf,
  type Row,
  rowOf,
  type Slot,
  slotName,
  type Slots,
  talliesOf,
  versionId,
} from "./slots.ts";

/** An upsert inserts a missing row. `copy` is the insert with which a change of the key moves a row to the new table. */
export type Verb = "upsert" | "replace" | "delete" | "reset" | "copy";

export interface Statement {
  readonly verb: Verb;
  readonly key: string;
  readonly value: number;
}

export interface Writer {
  readonly actor: string;
  readonly number: number;
  readonly clock: number;
  readonly isOld: boolean;
  readonly mutant: Mutant | null;
}

/** This key has a column of every policy. The others have only `text`, so one update overwrites their whole insert. */
export const richKey = "rich";

/** A copy loses to every write of a client. */
const copyAge = 1_000_000;

function tagOf(value: number): number {
  return 1 << (value % 30);
}

function cellsOf(writer: Writer, values: Readonly<Record<string, number>>): Cells {
  const version = versionId(writer.actor, writer.number);
  const cellOf = (value: number) => ({ value, timestamp: writer.clock, version });
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, cellOf(value)]));
}

function insert(slots: Slots, writer: Writer, { verb, key, value }: Statement): Change {
  const { actor, number } = writer;
  const counter = verb === "copy" ? { base: 1 } : { base: 0, [`tally ${actor}`]: 1 };
  const rich = { note: value, best: value, ...counter, [`tags ${actor}`]: tagOf(value) };
  const cells = cellsOf(writer, { text: value, ...(key === richKey && rich) });
  if (!writer.isOld) return { kind: "insert", key, inserter: actor, length: 2 * number - 1, cells };
  const last = slots.get(slotName({ key, inserter: null }))?.length ?? 0;
  const length = last % 2 === 0 ? last + 1 : last + 2;
  return { kind: "insert", key, inserter: null, length, cells };
}

function end(generation: Slot, writer: Writer): Change {
  const version = versionId(writer.actor, writer.number);
  const ended = endOf(generation, { value: 0, timestamp: writer.clock, version });
  return generation.inserter === writer.actor ? { ...ended, length: 2 * writer.number - 2 } : ended;
}

function update(generation: Slot, row: Row, writer: Writer, value: number): Change {
  const values: Record<string, number> = { text: value };
  if (generation.key === richKey) {
    const tally = `tally ${writer.actor}`;
    values[tally] = (generation.cells[tally]?.value ?? 0) + 1;
    values[`tags ${writer.actor}`] = row.tags | tagOf(value);
    if (row.best === null || value > row.best) values["best"] = value;
  }
  return { ...generation, kind: "update", cells: cellsOf(writer, values) };
}

function reset(generations: readonly Slot[], writer: Writer, value: number): Change[] {
  return generations.flatMap((generation): Change[] => {
    const isMain = generation === generations.at(-1);
    if (!isMain && (talliesOf(generation) === 0 || writer.mutant === "reset-main-generation"))
      return [];
    const base = (isMain ? value : 0) - talliesOf(generation);
    return [{ ...generation, kind: "update", cells: cellsOf(writer, { base }) }];
  });
}

function changesOf(slots: Slots, writer: Writer, statement: Statement): Change[] {
  const { verb, key, value } = statement;
  const { mutant } = writer;
  const generations = generationsOf(slots, key);
  const mainGeneration = generations.slice(-1);
  switch (verb) {
    case "upsert": {
      const row = rowOf(slots, key, mutant);
      if (row === null) return [insert(slots, writer, statement)];
      const updated = mutant === "update-every-life" ? generations : mainGeneration;
      return updated.map((generation) => update(generation, row, writer, value));
    }
    case "replace": {
      const born = insert(slots, writer, statement);
      if (mutant === "replace-keeps-lives") return [born];
      const others = generations.filter((generation) => generation.inserter !== born.inserter);
      return [...others.map((generation) => end(generation, writer)), born];
    }
    case "delete":
      return (mutant === "delete-main-generation" ? mainGeneration : generations).map(
        (generation) => end(generation, writer),
      );
    case "reset":
      return key === richKey ? reset(generations, writer, value) : [];
    case "copy":
      return [insert(slots, { ...writer, clock: writer.clock - copyAge }, statement)];
  }
}

/** The timestamps that a change must be above (CR09). */
function overwrittenBy(slots: Slots, change: Change, mutant: Mutant | null): number[] {
  const generations = generationsOf(slots, change.key);
  const seen = mutant === "stamp-main-generation" ? generations.slice(-1) : generations;
  if (mutant === "stamp-above-tombstones") {
    seen.push(...[...slots.values()].filter((slot) => slot.key === change.key && !isAlive(slot)));
  }
  return seen
    .flatMap((slot) => Object.entries(slot.cells))
    .filter(([name]) => change.kind !== "update" || name in change.cells)
    .map(([, cell]) => cell.timestamp);
}

/** The changes of one transaction, whose statements have different keys. */
export function transact(slots: Slots, writer: Writer, statements: readonly Statement[]): Change[] {
  const changesAt = (clock: number): Change[] =>
    statements.flatMap((statement) => changesOf(slots, { ...writer, clock }, statement));
  const draft = changesAt(writer.clock);
  const timestamps = draft.flatMap((change) => overwrittenBy(slots, change, writer.mutant));
  return changesAt(Math.max(writer.clock, ...timestamps.map((timestamp) => timestamp + 1)));
}

/** The row that SQL promises to the writer itself. It does not depend on slots, so it checks the rules for writes. */
export function promisedRow(before: Row | null, { verb, key, value }: Statement): Row | null {
  if (verb === "delete") return null;
  if (verb === "reset")
    return before !== null && key === richKey ? { ...before, hits: value } : before;
  if (key !== richKey) return { text: value, note: null, best: null, hits: 0, tags: 0 };
  if (before === null || verb === "replace") {
    return { text: value, note: value, best: value, hits: 1, tags: tagOf(value) };
  }
  return {
    text: value,
    note: before.note,
    best: Math.max(before.best ?? value, value),
    hits: before.hits + 1,
    tags: before.tags | tagOf(value),
  };
}
