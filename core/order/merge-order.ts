/**
 * The order in which versions of several actors are merged at once, so that a store quarantines an insert before it gets
 * the updates of that row (OR05).
 */
import { Heap } from "../base/heap.ts";
import { type ActorId, compareIds } from "../base/ids.ts";
import { compareHlc } from "../clock/hlc.ts";
import type { Chunk } from "../node/store.ts";
import type { VersionName } from "../wire/changes.ts";

export type Head = Pick<Chunk, "actor" | "version" | "hlc">;

interface Actor<Item> {
  next: Item | undefined;
  readonly rest: Iterator<Item, undefined>;
  /** The inserts that `next` may still have to follow; null until `next` is examined. */
  inserts: VersionName[] | null;
}

/**
 * Interleaves the actors' versions, or their chunks. They go by timestamp, which is all that is known of a generation without a name.
 * A wrong clock makes timestamps mislead, so the inserts that an item names are brought forward, with their actors' earlier items.
 * @param streams one for each actor, in the order of its versions
 * @param insertsOf the versions that began the named generations which an item updates
 */
export function* inMergeOrder<Item extends Head>(
  streams: Iterable<Iterator<Item, undefined>>,
  insertsOf: (item: Item) => readonly VersionName[],
): Generator<Item, undefined> {
  const actors = new Map<ActorId, Actor<Item>>();
  const heads = new Heap<Item>((a, b) => compareHlc(a.hlc, b.hlc) || compareIds(a.actor, b.actor));
  const advance = (actor: Actor<Item>): void => {
    const { next: former } = actor;
    actor.next = actor.rest.next().value;
    actor.inserts = null;
    if (actor.next !== undefined) {
      actors.set(actor.next.actor, actor);
      heads.push(actor.next);
    } else if (former !== undefined) actors.delete(former.actor);
  };
  for (const rest of streams) advance({ next: undefined, rest, inserts: null });

  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const first = actors.get(head.actor);
    // The item was already yielded ahead of its timestamp.
    if (first?.next !== head) continue;
    const waiting = [first];
    for (let actor = waiting.at(-1); actor !== undefined; actor = waiting.at(-1)) {
      const item = actor.next as Item;
      actor.inserts ??= actors.size > 1 ? [...insertsOf(item)] : [];
      const inserter = pendingInserter(actor.inserts, actors);
      if (inserter !== undefined) {
        waiting.push(inserter);
        continue;
      }
      yield item;
      advance(actor);
      waiting.pop();
    }
  }
}

/** An actor that has yet to give one of these inserts. Removes from the list those that need no wait. */
function pendingInserter<Item extends Head>(
  inserts: VersionName[],
  actors: ReadonlyMap<ActorId, Actor<Item>>,
): Actor<Item> | undefined {
  for (let insert = inserts.at(-1); insert !== undefined; insert = inserts.at(-1)) {
    const actor = actors.get(insert.actor);
    // An actor that is waiting already closes a cycle, which only damaged versions can form.
    if (actor?.inserts === null && (actor.next as Item).version <= insert.version) return actor;
    inserts.pop();
  }
  return undefined;
}
