/** Counts the rows that overwrite an earlier row of the same import. The node's answers do not tell them apart. */
import { rowText } from "../../client/wire/value-text.ts";
import { formatCount } from "../common/format.ts";
import { looseName } from "./formats/records.ts";
import type { Item } from "./source.ts";

export class RepeatedKeys {
  readonly #given: readonly string[] | undefined;
  readonly #seen = new Set<string>();
  /** How many more characters of keys may be remembered. */
  #room = 2_000_000;
  #count = 0;

  /** @param key `--key`, which may name UNIQUE columns. */
  constructor(key: string | undefined) {
    this.#given = key?.split(",").map(looseName);
  }

  add(item: Item): void {
    if (!("target" in item)) return;
    const { table, columns, key } = item.target;
    const isKey = (name = ""): boolean =>
      key.length > 0 ? key.includes(name) : this.#given?.includes(looseName(name)) === true;
    const values = item.values.filter((_, i) => isKey(columns[i]));
    if (values.length === 0 || values.includes(null) || key.length === columns.length) return;
    const text = table + rowText(values);
    if (this.#seen.has(text)) this.#count++;
    else if ((this.#room -= text.length) >= 0) this.#seen.add(text);
  }

  get summary(): string[] {
    const count = `${this.#room < 0 ? "at least " : ""}${formatCount(this.#count)}`;
    return this.#count === 0 ? [] : [`${count} of them overwrote an earlier one with the same key`];
  }
}
