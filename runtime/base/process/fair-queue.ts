/** A queue whose groups take turns, so that an item never waits for the whole backlog of another group. */

interface Group<T> {
  /** The next items to take, in reverse order: the oldest is last. */
  front: T[];
  /** The items pushed since `front` was filled, oldest first. */
  back: T[];
}

export class FairQueue<T> {
  /** The groups by name. The group that has waited longest comes first. */
  readonly #groups = new Map<string, Group<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  push(item: T, name: string): void {
    const group = this.#groups.get(name);
    if (group === undefined) this.#groups.set(name, { front: [item], back: [] });
    else group.back.push(item);
    this.#size++;
  }

  shift(): T | undefined {
    for (const [name, group] of this.#groups) {
      const item = group.front.pop();
      if (group.front.length === 0) [group.front, group.back] = [group.back.reverse(), []];
      if (group.front.length === 0) this.#groups.delete(name);
      else this.moveLast(name);
      this.#size--;
      return item;
    }
    return undefined;
  }

  moveLast(name: string): void {
    const group = this.#groups.size > 1 ? this.#groups.get(name) : undefined;
    if (group !== undefined && this.#groups.delete(name)) this.#groups.set(name, group);
  }

  clear(): void {
    this.#groups.clear();
    this.#size = 0;
  }
}
