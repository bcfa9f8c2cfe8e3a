/**
 * An add-wins set of tags in one column, as a JSON object. Each add has a unique id: {"7f3a": "red"}. A remove sets the
 * ids that it has seen to null, so a concurrent add survives it.
 *
 *     patina sim --use tags.ts --seed 1 --runs 20
 */
import type { CustomPolicy } from "patina/sim";

function entries(text: string): [id: string, tag: string | null][] {
  const all = Object.entries<string | null>(JSON.parse(text));
  if (!/^\s*\{/.test(text) || all.some(([, tag]) => tag !== null && typeof tag !== "string"))
    throw new Error('expected an object such as {"id": "tag"}');
  return all;
}

const tags: CustomPolicy<string> = {
  join(a, b) {
    const all = new Map(entries(a));
    for (const [id, tag] of entries(b)) {
      // Comparing the tags keeps the join commutative even if a client uses an id twice.
      if (all.get(id) !== null && (tag === null || tag >= (all.get(id) ?? ""))) all.set(id, tag);
    }
    return JSON.stringify(Object.fromEntries([...all].sort(([x], [y]) => (x < y ? -1 : 1))));
  },
  edit(value, pick, id) {
    const tag = ["red", "green", "blue"][pick(3)];
    if (pick(3) < 2) return JSON.stringify({ [id]: tag });
    const seen = entries(value ?? "{}").filter(([, one]) => one === tag);
    return JSON.stringify(Object.fromEntries(seen.map(([add]) => [add, null])));
  },
};

export default {
  schema: ["CREATE TABLE photo (id INTEGER PRIMARY KEY, tags TEXT /* patina: merge tags */)"],
  policies: { tags },
};
