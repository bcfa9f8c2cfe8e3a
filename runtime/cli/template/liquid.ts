/** Types for the parts of the `liquidjs` package that are used here. */
import { createRequire } from "node:module";

export interface Token {
  readonly kind: number;
  /** The whole source text that the token comes from. */
  readonly input: string;
  readonly file?: string;
  getText(): string;
  getPosition(): readonly [line: number, column: number];
}

export interface TagToken extends Token {
  readonly name: string;
}

/** Reads the text after a tag's name. */
interface Tokenizer {
  readIdentifier(): { readonly content: string };
}

/** A tag's `name: value` arguments. */
export interface TagValues {
  render(context: Context): unknown;
}

export interface Context {
  /** The scope that `assign` writes to. */
  bottom(): Record<string, unknown>;
}

export interface Tag {
  readonly tokenizer: Tokenizer;
}

type TagClass<Made extends Tag> = new (token: TagToken, remaining: Token[], liquid: Engine) => Made;

/** The engine awaits the promises that `render` yields. */
export type RenderedTag = TagClass<Tag & { render(context: Context): Generator }>;

export interface LiquidError extends Error {
  readonly token: Token;
  readonly originalError?: unknown;
}

interface Files {
  exists(file: string): Promise<boolean>;
  existsSync(file: string): boolean;
  readFile(file: string): Promise<string>;
  readFileSync(file: string): string;
  resolve(folder: string, file: string): string;
  contains(folder: string, file: string): Promise<boolean>;
  containsSync(folder: string, file: string): boolean;
  dirname(file: string): string;
  readonly sep: string;
}

interface Options {
  readonly root: string;
  readonly strictVariables: boolean;
  readonly strictFilters: boolean;
  readonly lenientIf: boolean;
  readonly jsTruthy: boolean;
  readonly ownPropertyOnly: boolean;
  readonly outputEscape: (value: unknown) => string;
  readonly globals: object;
  readonly fs: Files;
}

/** May return a generator, which the engine runs. */
export type Filter = (this: unknown, ...values: unknown[]) => unknown;

export interface Engine {
  readonly filters: Readonly<Record<string, unknown>>;
  registerFilter(name: string, filter: Filter): void;
  registerTag(name: string, tag: RenderedTag): void;
  parse(text: string, file: string): object;
  render(template: object): Promise<unknown>;
}

interface LiquidPackage {
  readonly Liquid: new (options: Options) => Engine;
  /** The base class of wrapper values, which the engine unwraps with `valueOf`. */
  readonly Drop: new () => object;
  readonly Tokenizer: {
    readonly prototype: {
      readNumber: (this: unknown) => (Token & { content: unknown }) | undefined;
    };
  };
  readonly Tag: TagClass<Tag>;
  readonly Hash: new (tokenizer: Tokenizer) => TagValues;
  readonly LiquidError: { is(error: unknown): error is LiquidError };
  readonly ParseError: new (error: Error, token: Token) => LiquidError;
  readonly TokenKind: { readonly Tag: number; readonly HTML: number };
}

export const liquidPackage = createRequire(import.meta.url)("liquidjs") as LiquidPackage;
