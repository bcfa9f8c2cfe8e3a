/**
 * The names of lives (CR36). A life lasts from an insert to its delete. It is named by the actor and the version of its
 * insert, as in an observed-remove set (Bieniusa and others, "An optimized conflict-free replicated set", 2012). No name
 * is used twice, so a purge cannot make two lives alike.
 *
 * The version's number is written as a causal length. An actor's later life of a key thus replaces its earlier one by
 * the rules of `merge.ts`, and a key has at most one slot for each actor.
 */
import type { Life, VersionName } from "../wire/changes.ts";

/** The life that begins when this version inserts a row. */
export function lifeBornIn({ actor, version }: VersionName): Life {
  return { inserter: actor, causalLength: 2 * version - 1, isInsert: true };
}

/** The version that inserted a named life, or the life that a tombstone ends. Null for the common slot, whose inserts are not known. */
export function birthOf({ inserter, causalLength }: Life): VersionName | null {
  return inserter === undefined ? null : { actor: inserter, version: Math.ceil(causalLength / 2) };
}

/** The name alone, for a change that updates the life. */
export function nameOfLife({ inserter, causalLength }: Life): Life {
  return inserter === undefined ? { causalLength } : { inserter, causalLength };
}

/**
 * The tombstone that ends a life. An actor ends all its own earlier lives, so that the tombstone follows from the
 * deleting version alone, and a store can keep many of them as one number.
 * @param by the deleting version, if known
 */
export function endOf({ inserter, causalLength }: Life, by: VersionName | null = null): Life {
  const own = by !== null && by.actor === inserter ? ownEndIn(by).causalLength : 0;
  return nameOfLife({ inserter, causalLength: Math.max(own, causalLength + 1) });
}

/** The tombstone with which this version ends its actor's earlier lives. */
export function ownEndIn({ actor, version }: VersionName): Life {
  return { inserter: actor, causalLength: 2 * version - 2 };
}

export function isSameLife(a: Life, b: Life): boolean {
  return a.causalLength === b.causalLength && a.inserter === b.inserter;
}

/** A text that differs for any two lives of a database. @param table the table's id */
export function lifeText(table: string, keyText: string, { inserter, causalLength }: Life): string {
  return `${table}\0${inserter ?? ""}\0${causalLength}\0${keyText}`;
}
