/**
 * Views of a member list, such as its members by region, shared by all lists of a process that have the same members. If
 * each simulated node computed its own, one crash would cost time and memory in the square of the cluster's size.
 */
import type { Identity } from "./identity.ts";

/** `peers` are alive or suspect. Both sets include the node itself, so that they are the same at every node. */
export type MemberSet = "alive" | "peers";

export interface ViewDefinition<View extends object> {
  readonly of: MemberSet;
  /** The most views cached. Overflow policy: the oldest is evicted; lists that hold it keep using it. */
  readonly maxCached: number;
  /** Must depend on nothing but `members`, which are in order of address. */
  readonly make: (members: readonly Identity[]) => View;
}

export class MemberViews {
  readonly #caches = new Map<ViewDefinition<object>, Map<number, object>>();

  /** @param digest identifies the result of `members`, which is called only if the view is not cached */
  find<View extends object>(
    definition: ViewDefinition<View>,
    digest: number,
    members: () => readonly Identity[],
  ): View {
    const cache = this.#caches.get(definition) ?? new Map<number, object>();
    this.#caches.set(definition, cache);
    const view = (cache.get(digest) as View | undefined) ?? definition.make(members());
    cache.set(digest, view);
    if (cache.size > definition.maxCached) cache.delete(cache.keys().next().value as number);
    return view;
  }
}
