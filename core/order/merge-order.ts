/**
 * The order in which versions of several authors are merged at once, so that a store quarantines an insert before it gets
 * the updates of that row (OR05).
 */
import { Heap } from "../base/heap.ts";
import { type ActorId, compareIds } from "../base/ids.ts";
import { compareHlc } from "../clock/hlc.ts";
import type { Chunk } from "../node/store.ts";
import type { VersionName } from "../wire/changes.ts";

export type Head = Pick<Chunk, "actor" | "version" | "hlc">;

interface Author<Item> {
  next: Item | undefined;
  readonly rest: Iterator<Item, undefined>;
  /** The inserts that `next` may still have to follow; null until it is its turn. */
  inserts: VersionName[] | null;
}

/**
 * Interleaves the authors' versions, or their chunks. They go by stamp, which is all that is known of a life without a name.
 * A wrong clock makes stamps mislead, so the inserts that an item names are brought forward, with their authors' earlier items.
 * @param streams one for each author, in the order of its versions
 * @param insertsOf the versions that began the named lives which an item updates
 */
export function* inMergeOrder<Item extends Head>(
  streams: Iterable<Iterator<Item, undefined>>,
  insertsOf: (item: Item) => readonly VersionName[],
): Generator<Item, undefined> {
  const authors = new Map<ActorId, Author<Item>>();
  const heads = new Heap<Item>((a, b) => compareHlc(a.hlc, b.hlc) || compareIds(a.actor, b.actor));
  const advance = (author: Author<Item>): void => {
    const { next: former } = author;
    author.next = author.rest.next().value;
    author.inserts = null;
    if (author.next !== undefined) {
      authors.set(author.next.actor, author);
      heads.push(author.next);
    } else if (former !== undefined) authors.delete(former.actor);
  };
  for (const rest of streams) advance({ next: undefined, rest, inserts: null });

  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const first = authors.get(head.actor);
    // It has been brought forward.
    if (first?.next !== head) continue;
    const waiting = [first];
    for (let author = waiting.at(-1); author !== undefined; author = waiting.at(-1)) {
      const item = author.next as Item;
      author.inserts ??= authors.size > 1 ? [...insertsOf(item)] : [];
      const inserter = pendingInserter(author.inserts, authors);
      if (inserter !== undefined) {
        waiting.push(inserter);
        continue;
      }
      yield item;
      advance(author);
      waiting.pop();
    }
  }
}

/** An author that has yet to give one of these inserts. Removes from the list those that need no wait. */
function pendingInserter<Item extends Head>(
  inserts: VersionName[],
  authors: ReadonlyMap<ActorId, Author<Item>>,
): Author<Item> | undefined {
  for (let insert = inserts.at(-1); insert !== undefined; insert = inserts.at(-1)) {
    const author = authors.get(insert.actor);
    // An author that is waiting already closes a cycle, which only damaged versions can form.
    if (author?.inserts === null && (author.next as Item).version <= insert.version) return author;
    inserts.pop();
  }
  return undefined;
}
