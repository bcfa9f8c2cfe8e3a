/** Rows as slots: one for each inserter of a key, and a common one. Nothing here knows of purges. */
import type { Mutant } from "./mutants.ts";

/** An actor and the number of one of its versions, such as `A0.3`. */
export type VersionId = string;

export function versionId(actor: string, number: number): VersionId {
  return `${actor}.${number}`;
}

export interface Cell {
  readonly value: number;
  readonly timestamp: number;
  readonly version: VersionId;
}

/**
 * By name: `text` and `note` are last-writer-wins columns, `best` is a MAX column, `base` and `tally ACTOR` make a
 * counter, and `tags ACTOR` a set of bits. A tombstone has the one cell `end`.
 */
export type Cells = Readonly<Record<string, Cell>>;

export interface Slot {
  readonly key: string;
  /** Null in the common slot. */
  readonly inserter: string | null;
  /** The causal length: odd while the generation lasts. */
  readonly length: number;
  readonly cells: Cells;
}

export interface Change extends Slot {
  readonly kind: "insert" | "update" | "delete";
}

export type Slots = Map<string, Slot>;

export function slotName({ key, inserter }: Pick<Slot, "key" | "inserter">): string {
  return `${key}/${inserter ?? ""}`;
}

export function generationName(slot: Slot): string {
  return `${slotName(slot)}/${slot.length}`;
}

export function isAlive(slot: Slot): boolean {
  return slot.length % 2 === 1;
}

export function isNamed(slot: Slot): boolean {
  return slot.inserter !== null;
}

/** The version that inserted a named generation. For a tombstone, the latest version whose insert it would end. */
export function birthOf({ inserter, length }: Slot): VersionId {
  return versionId(inserter ?? "", Math.ceil(length / 2));
}

export function endOf(generation: Slot, end: Cell): Change {
  return { ...generation, kind: "delete", length: generation.length + 1, cells: { end } };
}

/** Whether there is a slot for this generation, or for a later one of its inserter. */
export function hasReached(slots: Slots, generation: Slot): boolean {
  return (slots.get(slotName(generation))?.length ?? 0) >= generation.length;
}

/** The living slots of a key, the oldest first. The last is the main generation. */
export function generationsOf(slots: Slots, key: string): Slot[] {
  const generations = [...slots.values()].filter((slot) => slot.key === key && isAlive(slot));
  const oldestTimestamp = (generation: Slot) =>
    Math.min(...Object.values(generation.cells).map((c) => c.timestamp));
  return generations.sort(
    (a, b) =>
      Number(isNamed(a)) - Number(isNamed(b)) ||
      oldestTimestamp(a) - oldestTimestamp(b) ||
      ((a.inserter ?? "") < (b.inserter ?? "") ? -1 : 1),
  );
}

function wins(name: string, cell: Cell, held: Cell | undefined): boolean {
  if (held === undefined) return true;
  if (name === "best" && cell.value !== held.value) return cell.value > held.value;
  return cell.timestamp === held.timestamp
    ? cell.version > held.version
    : cell.timestamp > held.timestamp;
}

function mergeCells(held: Cells, more: Cells): Cells {
  const merged = { ...held };
  for (const [name, cell] of Object.entries(more)) {
    if (wins(name, cell, held[name])) merged[name] = cell;
  }
  return merged;
}

/** CR02, CR03 and CR06. */
export function mergeSlot(slots: Slots, { key, inserter, length, cells }: Slot): void {
  const name = slotName({ key, inserter });
  const held = slots.get(name);
  if (held === undefined || held.length < length) {
    slots.set(name, { key, inserter, length, cells });
  } else if (held.length === length) {
    slots.set(name, { ...held, cells: mergeCells(held.cells, cells) });
  }
}

function valuesOf(generation: Slot, prefix: string): number[] {
  const cells = Object.entries(generation.cells).filter(([name]) => name.startsWith(prefix));
  return cells.map(([, cell]) => cell.value);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function talliesOf(generation: Slot): number {
  return sum(valuesOf(generation, "tally"));
}

export interface Row {
  readonly text: number | null;
  readonly note: number | null;
  readonly best: number | null;
  readonly hits: number;
  readonly tags: number;
}

/** What a query shows of a key. */
export function rowOf(slots: Slots, key: string, mutant: Mutant | null): Row | null {
  const generations = generationsOf(slots, key);
  if (generations.length === 0) return null;
  const { text, note, best, base } = generations
    .map((generation) => generation.cells)
    .reduce(mergeCells);
  const newestBases = generations
    .flatMap((generation) => generation.cells["base"] ?? [])
    .filter((cell) => cell.version === base?.version)
    .map((cell) => cell.value);
  const start = mutant === "one-base" ? (base?.value ?? 0) : sum(newestBases);
  return {
    text: text?.value ?? null,
    note: note?.value ?? null,
    best: best?.value ?? null,
    hits: start + sum(generations.map(talliesOf)),
    tags: generations
      .flatMap((generation) => valuesOf(generation, "tags"))
      .reduce((all, tags) => all | tags, 0),
  };
}
