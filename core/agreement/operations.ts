/** Applies the operations of a key-value transaction (`set`, `cas`, `lock` and so on) to the agreed keys, as Consul does. */
import { unreachable } from "../base/assert.ts";
import type { Operation, Reason } from "./commands.ts";
import { allKeys, type Change, type Entry, type State } from "./state.ts";

const noValue = new Uint8Array(0);

export const blankEntry = (key: string, index: number): Entry => ({
  key,
  value: noValue,
  flags: "0",
  createIndex: index,
  modifyIndex: index,
  lockIndex: 0,
  session: "",
  token: 0,
});

/** Why the operation does not apply to this state; null if it does. */
export function obstacle(
  { tables }: State,
  { verb, key, index = 0, session = "" }: Operation,
): Reason | null {
  const entry = tables.key.get(key);
  switch (verb) {
    case "cas":
      return (entry?.modifyIndex ?? 0) === index ? null : "stale";
    case "delete-cas":
      return (entry?.modifyIndex ?? index) === index ? null : "stale";
    case "lock":
      if (tables.delay.has(key)) return "delayed";
      if (!tables.session.has(session)) return "noSession";
      if (tables.delay.has(allKeys)) return "delayed";
      return entry === undefined || entry.session === "" || entry.session === session
        ? null
        : "held";
    case "unlock":
      if (session === "") return "noSession";
      return entry?.session === session ? null : "notHolder";
    case "check-session":
      return entry === undefined ? "missing" : entry.session === session ? null : "notHolder";
    case "check-index":
      return entry === undefined ? "missing" : entry.modifyIndex === index ? null : "stale";
    case "check-not-exists":
      return entry === undefined ? null : "exists";
    case "get":
      return entry === undefined ? "missing" : null;
    case "set":
    case "delete":
    case "delete-tree":
    case "get-or-empty":
    case "get-tree":
      return null;
    default:
      return unreachable(verb);
  }
}

/** Carries out an operation that has no obstacle. @returns the entries of its answer */
export function perform(
  state: State,
  operation: Operation,
  index: number,
  write: (change: Change) => void,
): Entry[] {
  const { verb, key, value = noValue, flags = "0", session = "" } = operation;
  const before = state.tables.key.get(key);
  const found = verb.endsWith("-tree") ? state.under(key) : before === undefined ? [] : [before];
  if (verb === "get-or-empty") return [before ?? blankEntry(key, 0)];
  if (verb.startsWith("get")) return found;
  if (verb.startsWith("check")) return found.map(withoutValue);
  if (verb.startsWith("delete")) {
    for (const entry of found) write({ table: "key", name: entry.key, value: null });
    return [];
  }
  let after = { ...(before ?? blankEntry(key, index)), value, flags, modifyIndex: index };
  if (verb === "unlock") after.session = "";
  if (verb === "lock" && after.session === "")
    after = { ...after, session, lockIndex: after.lockIndex + 1, token: index };
  // Writing what is there keeps the index, and wakes nobody.
  if (before !== undefined && isSame(before, after)) return [withoutValue(before)];
  write({ table: "key", name: key, value: after });
  return [withoutValue(after)];
}

const withoutValue = (entry: Entry): Entry => ({ ...entry, value: noValue });

const isSame = (a: Entry, b: Entry): boolean =>
  a.session === b.session &&
  a.flags === b.flags &&
  a.value.length === b.value.length &&
  a.value.every((byte, i) => byte === b.value[i]);
