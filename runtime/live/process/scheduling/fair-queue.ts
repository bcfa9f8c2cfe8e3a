/** A set whose groups take turns, so that an item never waits for a crowd of another group. Within a group, the oldest goes first. */
export class FairQueue<T> implements Iterable<T> {
  /** The group that has waited longest comes first. */
  readonly #groups = new Map<string, Set<T>>();
  readonly #groupOf = new Map<T, string>();
  /** How many items have ever been added. An iteration may miss those that are added during it. */
  added = 0;

  get size(): number {
    return this.#groupOf.size;
  }

  /** An item that is there already keeps its place. */
  add(item: T, group: (item: T) => string): void {
    if (this.#groupOf.has(item)) return;
    const name = group(item);
    this.#groupOf.set(item, name);
    this.#groups.set(name, (this.#groups.get(name) ?? new Set<T>()).add(item));
    this.added++;
  }

  /** Its group has had its turn, and goes to the back. */
  delete(item: T): void {
    const name = this.#groupOf.get(item);
    if (name === undefined) return;
    const group = this.#groups.get(name) as Set<T>;
    this.#groupOf.delete(item);
    group.delete(item);
    this.#groups.delete(name);
    if (group.size > 0) this.#groups.set(name, group);
  }

  *[Symbol.iterator](): Iterator<T> {
    const cursors = new Set(Array.from(this.#groups.values(), (group) => group.values()));
    while (cursors.size > 0) {
      for (const cursor of cursors) {
        const { done, value } = cursor.next();
        if (done === true) cursors.delete(cursor);
        else yield value;
      }
    }
  }
}
