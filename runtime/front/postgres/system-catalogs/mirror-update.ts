/** Updates PGlite's copy of the schema (the mirror) after a schema change: the parts that differ are dropped and created again. */
import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Mirror, MirrorStep } from "./mirror.ts";

export interface MirrorUpdate {
  readonly drops: readonly string[];
  readonly steps: readonly MirrorStep[];
}

export function updateBetween(before: Mirror, after: Mirror): MirrorUpdate {
  const had = Map.groupBy(before.steps, ({ part }) => part);
  const has = Map.groupBy(after.steps, ({ part }) => part);
  const all = new Set([...had.keys(), ...has.keys()]);
  const stale = new Set(
    all.values().filter((part) => !isDeepStrictEqual(had.get(part), has.get(part))),
  );
  const uses = [...before.parts, ...after.parts].flatMap(([user, { needs }]) =>
    needs.map((needed) => ({ user, needed })),
  );
  const users = Map.groupBy(uses, ({ needed }) => needed);
  for (const part of stale) for (const { user } of users.get(part) ?? []) stale.add(user);
  return {
    drops: [...before.parts].flatMap(([part, { drop }]) => (stale.has(part) ? drop : [])).reverse(),
    steps: after.steps.filter(({ part }) => stale.has(part)),
  };
}

/**
 * The first oid for the objects of a part (a type, relation or foreign key). Clients cache oids, so it is a hash of the name, and
 * survives restarts. It lies between the oids of the empty database and those of enums. PostgreSQL skips one that is in use.
 */
export function firstOidOf(part: string): number {
  return 2 ** 20 + (hash("sha256", part, "buffer").readUInt32BE() >>> 3);
}
