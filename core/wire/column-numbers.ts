/**
 * The columns that a payload has named for its current table, numbered from 1 in order of appearance. Writer and reader
 * each reuse one instance for all payloads: clearing it neither frees nor allocates memory.
 */

/** Up to this many names are searched linearly; most tables have fewer columns. */
const fewColumns = 16;

export class ColumnNumbers {
  readonly #names: string[] = [];
  /** An index of the names, once there are too many for a linear search. */
  #known: Map<string, number> | null = null;

  get size(): number {
    return this.#names.length;
  }

  clear(): void {
    // One by one: setting `length` to 0 would free the capacity that the next names need.
    while (this.#names.length > 0) this.#names.pop();
    this.#known = null;
  }

  /** The number of a column; 0 if the payload has not named it yet. */
  numberOf(name: string): number {
    if (this.#known !== null) return this.#known.get(name) ?? 0;
    const names = this.#names;
    for (let i = 0; i < names.length; i++) if (names[i] === name) return i + 1;
    return 0;
  }

  /** `number` comes from the wire, so it may be out of range. */
  nameOf(number: number): string | undefined {
    return number <= this.#names.length ? this.#names[number - 1] : undefined;
  }

  /** Adds a column that the payload has not named yet. Returns its number. */
  add(name: string): number {
    const number = this.#names.push(name);
    if (this.#known !== null) this.#known.set(name, number);
    else if (number > fewColumns) this.#known = new Map(this.#names.map((n, i) => [n, i + 1]));
    return number;
  }
}
