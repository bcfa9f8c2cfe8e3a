/**
 * The names of generations (CR36). A generation is a row from its insert to its delete. It is named by the actor and the version
 * of its insert, as in an observed-remove set (Bieniusa and others, "An optimized conflict-free replicated set", 2012). No name is
 * used twice, so a purge cannot make two generations alike.
 *
 * The version's number is written as a causal length. An actor's later generation of a key thus replaces its earlier one by the
 * rules of `merge.ts`, and a key has at most one slot (a generation or its tombstone) for each actor.
 */
import type { Generation, VersionName } from "../wire/changes.ts";

/** The generation that begins when this version inserts a row. */
export function generationBornIn({ actor, version }: VersionName): Generation {
  return { inserter: actor, causalLength: 2 * version - 1, isInsert: true };
}

/**
 * The version that inserted a named generation, or the generation that a tombstone ends. Null for the common slot, whose
 * generations have no name.
 */
export function birthOf({ inserter, causalLength }: Generation): VersionName | null {
  return inserter === undefined ? null : { actor: inserter, version: Math.ceil(causalLength / 2) };
}

/** The name alone, for a change that updates the generation. */
export function nameOfGeneration({ inserter, causalLength }: Generation): Generation {
  return inserter === undefined ? { causalLength } : { inserter, causalLength };
}

/**
 * The tombstone that ends a generation. An actor ends all its own earlier generations, so that the tombstone follows from the
 * deleting version alone, and a store can keep many of them as one number.
 * @param by the deleting version, if known
 */
export function endOf(
  { inserter, causalLength }: Generation,
  by: VersionName | null = null,
): Generation {
  const own = by !== null && by.actor === inserter ? ownEndIn(by).causalLength : 0;
  return nameOfGeneration({ inserter, causalLength: Math.max(own, causalLength + 1) });
}

/** The tombstone with which this version ends its actor's earlier generations. */
export function ownEndIn({ actor, version }: VersionName): Generation {
  return { inserter: actor, causalLength: 2 * version - 2 };
}

export function isSameGeneration(a: Generation, b: Generation): boolean {
  return a.causalLength === b.causalLength && a.inserter === b.inserter;
}

/** A text that differs for any two generations of a database. @param table the table's id */
export function generationText(
  table: string,
  keyText: string,
  { inserter, causalLength }: Generation,
): string {
  return `${table}\0${inserter ?? ""}\0${causalLength}\0${keyText}`;
}
