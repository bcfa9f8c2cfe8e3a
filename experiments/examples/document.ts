/**
 * A Yjs document in one column. Clients write Yjs updates to it, and read the whole document. Needs `npm install yjs`.
 *
 *     patina sim --use document.ts --seed 1 --runs 20
 */
import type { CustomPolicy } from "patina/sim";
import * as Y from "yjs";

function load(...updates: Uint8Array[]): Y.Doc {
  const doc = new Y.Doc();
  for (const update of updates) Y.applyUpdate(doc, update);
  // Yjs would keep such an update in a form that depends on the order of arrival.
  if (doc.store.pendingStructs !== null || doc.store.pendingDs !== null)
    throw new Error("the update builds on one that this node lacks; write the whole document");
  return doc;
}

const yjs: CustomPolicy<Uint8Array> = {
  // `Y.mergeUpdates` would not do: it gives different bytes for equal documents.
  join: (a, b) => Y.encodeStateAsUpdate(load(a, b)),
  show: (value) => JSON.stringify(load(value).getText().toJSON()),
  edit(value, pick, id) {
    const doc = value === null ? load() : load(value);
    doc.clientID = id;
    const text = doc.getText();
    if (text.length > 0 && pick(3) === 2) text.delete(pick(text.length), 1);
    else text.insert(pick(text.length + 1), "word".slice(pick(4)));
    return Y.encodeStateAsUpdate(doc);
  },
};

export default {
  schema: ["CREATE TABLE page (id INTEGER PRIMARY KEY, body BLOB /* patina: merge yjs */)"],
  policies: { yjs },
};
