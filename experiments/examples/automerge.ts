/**
 * An Automerge document in one column. Clients read and write whole saved documents. Needs `npm install @automerge/automerge`.
 *
 *     patina sim --use automerge.ts --seed 1
 */
import * as Automerge from "@automerge/automerge";
import type { CustomPolicy } from "patina/sim";

type Board = Record<string, number>;

/** Frees the document afterwards: it lives in WebAssembly's memory, whose size the garbage collector does not see. */
function withDoc<T>(
  saved: Uint8Array | null,
  use: (doc: Automerge.Doc<Board>) => T,
  actor?: string,
): T {
  const doc = saved === null ? Automerge.init<Board>(actor) : Automerge.load<Board>(saved, actor);
  try {
    return use(doc);
  } finally {
    Automerge.free(doc);
  }
}

const headsOf = (saved: Uint8Array): string => withDoc(saved, Automerge.getHeads).toSorted().join();

const automerge: CustomPolicy<Uint8Array> = {
  join: (a, b) =>
    withDoc(a, (ours) => withDoc(b, (theirs) => Automerge.save(Automerge.merge(ours, theirs)))),
  // A saved document lists its changes in the order of their arrival.
  equal: (a, b) => headsOf(a) === headsOf(b),
  show: (value) => withDoc(value, (doc) => JSON.stringify(doc)),
  edit(value, pick, id) {
    const card = `card${pick(5)}`;
    const change = (board: Board): void => {
      if (card in board && pick(3) === 2) delete board[card];
      else board[card] = id;
    };
    // The actor and the time are fixed, so that a seed repeats.
    const actor = id.toString(16).padStart(8, "0");
    return withDoc(
      value,
      (doc) => Automerge.save(Automerge.change(doc, { time: 0 }, change)),
      actor,
    );
  },
};

export default {
  schema: ["CREATE TABLE board (id INTEGER PRIMARY KEY, doc BLOB /* patina: merge automerge */)"],
  policies: { automerge },
};
