/**
 * Finds the rows of an imported JSON file inside an envelope: the object that an API puts around them, as in
 * `{"data":[…],"next":null}`.
 */
import { type Input, wrongAt } from "../input.ts";
import type { ImportFlags } from "../source.ts";

/** Follows the keys and brackets of JSON text, a character at a time. */
export class Envelope {
  isInString = false;
  /** The path of the array at this place, such as `hits.hits`; null elsewhere, and within another array. */
  list: string | null = null;
  /** The paths of the arrays so far, and whether each has an object. */
  readonly lists = new Map<string, boolean>();
  /** The number of objects and arrays that have begun at the top level. */
  count = 0;
  /** The first keys at the top level. */
  readonly keys: string[] = [];
  /** The current key of each open object; null for an array. */
  readonly #open: (string | null)[] = [];
  #string = "";
  #isEscaped = false;

  get isOpen(): boolean {
    return this.#open.length > 0;
  }

  add(c: string): void {
    const open = this.#open;
    if (this.isInString) {
      this.isInString = this.#isEscaped || c !== '"';
      this.#isEscaped = !this.#isEscaped && c === "\\";
      if (this.isInString && this.#string.length < 200) this.#string += c;
    } else if (c === '"') [this.isInString, this.#string] = [true, ""];
    else if (c === ":" && typeof open.at(-1) === "string") {
      open[open.length - 1] = this.#string;
      if (open.length === 1 && this.keys.length < 100) this.keys.push(this.#string);
    } else if ("{[]}".includes(c)) {
      if (c === "{" && this.list !== null) this.lists.set(this.list, true);
      if (!this.isOpen) this.count++;
      if (c === "{" || c === "[") open.push(c === "{" ? "" : null);
      else open.pop();
      const isList = open.length > 1 && open.length < 10 && open.indexOf(null) === open.length - 1;
      this.list = isList ? open.slice(0, -1).join(".") : null;
      if (this.list !== null && !this.lists.has(this.list) && this.lists.size < 100)
        this.lists.set(this.list, false);
    }
  }
}

const usualList = /^(?:data|docs|features|hits|items|records|results?|rows|value)$/i;
const aboutAnswer =
  /count|total|pag|next|prev|limit|offset|skip|cursor|more|meta|link|status|success|error|^ok$/i;

export const asOneRow = "--format ndjson reads each outer object as one row";

/** Finds the array of rows from the file's first bytes. @throws CliError if that is ambiguous. */
export function rowsPathOf(
  input: Input,
  flags: ImportFlags,
): { readonly path?: string; readonly note?: string } {
  if (flags.rows !== undefined) return { path: flags.rows };
  if (flags.format === "ndjson" || /\.(?:ndjson|jsonl)(?:\.gz)?$/i.test(input.path)) return {};
  const envelope = new Envelope();
  for (const c of new TextDecoder(input.encoding).decode(input.head)) envelope.add(c);
  if (envelope.count !== 1) return {};
  const all = [...envelope.lists.keys()];
  const filled = all.filter((path) => envelope.lists.get(path));
  const path = filled[0] ?? all.find((one) => usualList.test(one));
  if (path === undefined) return {};
  if (envelope.keys.some((key) => /^_?id$/i.test(key)))
    return { note: `the object has an id, so it is one row; --rows ${path} reads that array` };
  if (filled.length > 1) throw wrongAt(input.name, 1, severalLists(filled));
  const [outer = ""] = path.split(".");
  const field = envelope.keys.find((key) => key !== outer && !aboutAnswer.test(key));
  if (field !== undefined && !usualList.test(outer)) {
    const what = `the object may be one row; --rows ${path} reads that array and skips ${field} (${asOneRow})`;
    throw wrongAt(input.name, 1, what);
  }
  return { path, note: `the rows are those of "${path}"; the rest of the object is skipped` };
}

export function severalLists(paths: readonly string[]): string {
  return `several arrays could be the rows; choose with --rows ${paths.join(" or --rows ")} (${asOneRow})`;
}
