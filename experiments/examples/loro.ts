/**
 * A Loro document in one column. Clients write updates or snapshots to it, and read a snapshot. Needs `npm install loro-crdt`.
 *
 *     patina sim --use loro.ts --seed 1
 */
import { LoroDoc } from "loro-crdt";
import type { CustomPolicy } from "patina/sim";

/** Frees the document afterwards: it lives in WebAssembly's memory, whose size the garbage collector does not see. */
function withDoc<T>(updates: readonly Uint8Array[], use: (doc: LoroDoc) => T): T {
  const doc = new LoroDoc();
  try {
    for (const update of updates) {
      // An export would leave such an update out.
      if (doc.import(update).pending?.size)
        throw new Error("the update builds on one that this node lacks; write the whole document");
    }
    return use(doc);
  } finally {
    doc.free();
  }
}

function frontiersOf(value: Uint8Array): string {
  const ids = withDoc([value], (doc) => doc.oplogFrontiers());
  return ids
    .map(({ peer, counter }) => `${counter}@${peer}`)
    .sort()
    .join();
}

const loro: CustomPolicy<Uint8Array> = {
  join: (a, b) => withDoc([a, b], (doc) => doc.export({ mode: "snapshot" })),
  // The bytes of an export depend on the order of the imports.
  equal: (a, b) => frontiersOf(a) === frontiersOf(b),
  show: (value) => withDoc([value], (doc) => JSON.stringify(doc.toJSON())),
  edit: (value, pick, id) =>
    withDoc(value === null ? [] : [value], (doc) => {
      doc.setPeerId(id);
      const text = doc.getText("text");
      if (text.length > 0 && pick(3) === 2) text.delete(pick(text.length), 1);
      else text.insert(pick(text.length + 1), "word".slice(pick(4)));
      text.free();
      return doc.export({ mode: "snapshot" });
    }),
};

export default {
  schema: ["CREATE TABLE draft (id INTEGER PRIMARY KEY, doc BLOB /* patina: merge loro */)"],
  policies: { loro },
};
