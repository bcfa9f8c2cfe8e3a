/**
 * A Liquid template (shopify.github.io/liquid) with one extra tag: `{% sql NAME %}…{% endsql %}` assigns the rows of a
 * query to NAME. Values are given as arguments of the tag and bound as parameters, never spliced into the SQL.
 */
import { existsSync, realpathSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, relative, resolve, sep } from "node:path";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { type Parameters, PatinaError, type RowObject, type Value } from "../../client/client.ts";
import { readText } from "../../engine/config/read-text.ts";
import { systemReason } from "../common/exit-codes.ts";
import { hintOf } from "../common/find-node.ts";
import { useLiquidFilters } from "./filters.ts";
import {
  type Context,
  type Engine,
  liquidPackage,
  type RenderedTag,
  type TagToken,
  type TagValues,
  type Token,
} from "./liquid.ts";
import { parseJson, useLiquidNumbers, WholeFloat, withoutWholeFloat } from "./numbers.ts";
import { isNodeAway } from "./row-source.ts";

const { Drop, Hash, Liquid, LiquidError, ParseError, Tag, TokenKind } = liquidPackage;

/** A value as templates see it; a BLOB becomes a string of hex digits. */
type Shown = string | number | bigint | WholeFloat | null;

/** Runs a query for a template, with the option `exact`. */
export type Ask = (sql: string, parameters: Parameters) => Promise<readonly RowObject[]>;

/** Says where and how a template failed. If the node rejected a query, `cause` is that error. */
export class TemplateError extends Error {
  override name = "TemplateError";
}

export class TemplateFile {
  readonly path: string;
  readonly #liquid: Engine;
  /** The files read for the last rendering, with their contents. */
  #texts = new Map<string, string>();
  /** One object for each value within a rendering, because `uniq` and `group_by` compare by identity. */
  readonly #floats = new Map<number, WholeFloat>();

  constructor(path: string, ask: Ask) {
    this.path = resolve(path);
    this.#liquid = new Liquid({
      root: dirname(this.path),
      // A mistyped name must fail, not render as empty text.
      strictVariables: true,
      strictFilters: true,
      lenientIf: true,
      // SQL's booleans are 0 and 1, so 0 must count as false.
      jsTruthy: true,
      ownPropertyOnly: true,
      outputEscape: textOf,
      globals: { hostname: hostname(), env: { ...process.env } },
      fs: {
        exists: async (file) => await Promise.resolve(existsSync(file)),
        existsSync,
        readFile: async (file) => await Promise.resolve(this.#read(file)),
        readFileSync: (file) => this.#read(file),
        resolve: (folder, file) => resolve(folder, file),
        contains: async (folder, file) => await Promise.resolve(isIn(folder, file)),
        containsSync: isIn,
        dirname,
        sep,
      },
    });
    this.#liquid.registerTag(
      "sql",
      sqlTag(async (sql, parameters) => {
        const shownRow = (row: RowObject): object =>
          Object.fromEntries(
            Object.entries(row).map(([name, value]) => [name, this.#shown(value)]),
          );
        return (await ask(sql, parameters)).map(shownRow);
      }),
    );
    useLiquidNumbers(this.#liquid);
    useLiquidFilters(this.#liquid);
    this.#liquid.registerFilter("parse_json", (value) => this.#parsed(value));
  }

  /** The files read for the last rendering, including the template itself. */
  get files(): ReadonlySet<string> {
    return new Set(this.#texts.keys());
  }

  /** @throws TemplateError */
  async render(): Promise<string> {
    this.#texts = new Map([[this.path, ""]]);
    this.#floats.clear();
    try {
      const template = this.#liquid.parse(this.#read(this.path), this.path);
      return String(await this.#liquid.render(template));
    } catch (error) {
      throw new TemplateError(this.#describeError(error), { cause: causeOf(error) });
    }
  }

  #shown(value: Value): Shown {
    if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
    if (typeof value !== "object" || value === null) return value;
    return this.#float(value.real);
  }

  #float(value: number): WholeFloat {
    return getOrAdd(this.#floats, value, () => new WholeFloat(value));
  }

  /** NULL stays NULL. So does a number, which SQLite stores as such in a column of type JSON. */
  #parsed(value: unknown): unknown {
    if (typeof value !== "string") return value;
    try {
      return parseJson(value, (number) => this.#float(number));
    } catch {
      // The value itself may be a secret, so it stays out of the log.
      throw new Error(
        "parse_json: the value is not JSON text; skip such rows with json_valid(…), and select a BLOB as json(…)",
      );
    }
  }

  #read(file: string): string {
    // Record the file first, so that it is watched even if it cannot be read.
    this.#texts.set(file, "");
    const text = readText(file);
    this.#texts.set(file, text);
    return text;
  }

  #describeError(error: unknown): string {
    const inner = causeOf(error);
    const hint = inner instanceof PatinaError ? hintOf(inner) : null;
    const said = inner instanceof Error && "code" in inner ? inner.message : systemReason(inner);
    const why = hint === null ? said : `${said} (${hint})`;
    if (isNodeAway(inner)) return why;
    if (!LiquidError.is(error)) return `${shownPath(this.path)}: ${why}`;
    const { token } = error;
    // Some tokens have no file name, so find the file by its text.
    const [file] = [...this.#texts].find(([, text]) => text === token.input) ?? [this.path];
    return `${shownPath(token.file ?? file)}:${token.getPosition()[0]}: ${why}`;
  }
}

function causeOf(error: unknown): unknown {
  let inner = error;
  while (LiquidError.is(inner) && inner.originalError !== undefined) {
    inner = inner.originalError;
  }
  return inner;
}

export function shownPath(path: string): string {
  const short = relative("", path);
  return short.startsWith("..") || short === "" ? path : short;
}

/** Templates may include only files in their own folder. Symlinks are resolved first, as they may point outside. */
function isIn(folder: string, file: string): boolean {
  return !existsSync(file) || realpathSync(file).startsWith(realpathSync(folder) + sep);
}

/** Converts a value to the text that `{{ … }}` outputs. Nothing is escaped. */
function textOf(value: unknown): string {
  if (value instanceof Drop) return textOf(value.valueOf());
  if (value === null || value === undefined) return "";
  if (Array.isArray(value)) return value.map(textOf).join("");
  if (typeof value === "object") {
    throw new Error("cannot output an entire row or object: name one of its parts, or add | json");
  }
  return String(value as Shown);
}

function sqlTag(ask: (...query: [string, Parameters]) => Promise<readonly object[]>): RenderedTag {
  return class SqlTag extends Tag {
    readonly #name: string;
    readonly #parameters: TagValues;
    readonly #sql: string;

    constructor(token: TagToken, remaining: Token[], liquid: Engine) {
      super(token, remaining, liquid);
      this.#name = this.tokenizer.readIdentifier().content;
      if (this.#name === "") throw new Error("{% sql %} requires a variable name for the rows");
      this.#parameters = new Hash(this.tokenizer);
      this.#sql = textUntil("endsql", token, remaining);
    }

    *render(context: Context): Generator<unknown, void, never> {
      const given: Record<string, never> = yield this.#parameters.render(context);
      const named = Object.entries(given).map(([name, value]) => [
        `:${name}`,
        withoutWholeFloat(value),
      ]);
      const rows: readonly object[] = yield ask(this.#sql, Object.fromEntries(named));
      const scope: Record<string, unknown> = context.bottom();
      scope[this.#name] = rows;
    }
  };
}

/** Returns the text up to the tag `end`. Only plain text may come before that tag. */
function textUntil(end: string, from: TagToken, remaining: Token[]): string {
  let text = "";
  for (;;) {
    const token = remaining.shift();
    if (token === undefined) throw new Error(`${from.getText()} has no {% ${end} %}`);
    if (token.kind === TokenKind.Tag && (token as TagToken).name === end) return text;
    if (token.kind !== TokenKind.HTML) {
      const remedy = "write {% sql NAME x: VALUE %}, and :x in the statement";
      throw new ParseError(
        new Error(`values must be passed to a statement as parameters: ${remedy}`),
        token,
      );
    }
    text += token.getText();
  }
}
