/** Keeps a module's code from changing the records that checks and later runs rely on. */
import { ScenarioError } from "../scenario/json-reader.ts";
import { isPlain } from "../scenario/json-values.ts";

/** A deep, frozen copy. Bytes cannot be frozen and are only copied; instances of other classes are shared. */
export function frozenCopy<T>(value: T, copies = new Map<unknown, unknown>()): T {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value) as T;
  if (!Array.isArray(value) && !isPlain(value)) return value;
  if (copies.has(value)) return copies.get(value) as T;
  const copy = (Array.isArray(value) ? [...value] : { ...value }) as Record<string, unknown>;
  copies.set(value, copy);
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value))
    copy[key] = frozenCopy(copy[key], copies);
  return Object.freeze(copy) as T;
}

const mutators = "copyWithin fill pop push reverse shift sort splice unshift".split(" ");

/**
 * A list that only its owner extends. Modules get a real array, because properties scan it after every handler, and
 * a proxy would make that many times slower.
 */
export class GrowingList<T> {
  readonly items: T[] = [];
  readonly #shown: T[] = [];
  readonly #name: string;

  constructor(name: string) {
    this.#name = name;
    const refuse = { value: () => this.#refuse() };
    for (const method of mutators) Object.defineProperty(this.#shown, method, refuse);
  }

  get shown(): readonly T[] {
    return this.#shown;
  }

  add(item: T): void {
    this.items.push(item);
    this.#shown[this.#shown.length] = item;
  }

  /** @throws ScenarioError if an element or the length of `shown` has been assigned to */
  verify(): void {
    const isSame = this.items.every((item, i) => item === this.#shown[i]);
    if (!isSame || this.items.length !== this.#shown.length) this.#refuse();
  }

  #refuse(): never {
    throw new ScenarioError("", `${this.#name} is read-only; change a copy: [...${this.#name}]`);
  }
}
