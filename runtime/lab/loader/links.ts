/** Removes a file's `import` and `export` declarations, so that it can run as a function, and records them for linking. */
import type {
  ExportDefaultDeclaration,
  ExportNamedDeclaration,
  Identifier,
  ImportDeclaration,
  Literal,
} from "acorn";
import type { Edits } from "./edits.ts";
import { nextToken, resolveImport, type Source } from "./source.ts";

/** An export of a file; with the name null, its namespace. */
export interface Binding {
  readonly url: string;
  readonly name: string | null;
}

/** The variable for a default export that has no name. */
export const defaultVariable = "$patinaDefault";

export class Links {
  /** The files to evaluate first, in order. */
  readonly requested = new Set<string>();
  readonly imports = new Map<string, Binding>();
  /** For each exported name, a local name or another file's export. */
  readonly exports = new Map<string, string | Binding>();
  /** The files of `export * from`. */
  readonly stars: string[] = [];
  /** Whether `defaultVariable` is a function declaration, which must be given the name "default". */
  hasUnnamedFunction = false;
  readonly #source: Source;
  readonly #edits: Edits;
  readonly #resolve: (specifier: string) => string;

  constructor(
    source: Source,
    edits: Edits,
    resolve = (specifier: string): string => resolveImport(source.url, specifier).url,
  ) {
    this.#resolve = resolve;
    this.#source = source;
    this.#edits = edits;
    for (const node of source.tree.body) {
      if (node.type === "ImportDeclaration") this.#import(node);
      else if (node.type === "ExportNamedDeclaration") this.#exportNamed(node);
      else if (node.type === "ExportDefaultDeclaration") this.#exportDefault(node);
      else if (node.type === "ExportAllDeclaration") {
        const url = this.#request(node.source);
        if (node.exported) this.exports.set(nameOf(node.exported), { url, name: null });
        else this.stars.push(url);
        edits.replace(node, ";");
      }
    }
    for (const [name, local] of this.exports)
      if (typeof local === "string") this.exports.set(name, this.imports.get(local) ?? local);
  }

  #request(specifier: Literal): string {
    const url = this.#resolve(nameOf(specifier));
    this.requested.add(url);
    return url;
  }

  #import(node: ImportDeclaration): void {
    const url = this.#request(node.source);
    for (const one of node.specifiers) {
      const unnamed = one.type === "ImportDefaultSpecifier" ? "default" : null;
      const name = one.type === "ImportSpecifier" ? nameOf(one.imported) : unnamed;
      this.imports.set(one.local.name, { url, name });
    }
    this.#edits.replace(node, ";");
  }

  #exportNamed(node: ExportNamedDeclaration): void {
    const { declaration, source, specifiers, start, end } = node;
    const url = source && this.#request(source);
    for (const { local, exported } of specifiers)
      this.exports.set(nameOf(exported), url ? { url, name: nameOf(local) } : nameOf(local));
    if (declaration) {
      for (const { name, defs } of this.#source.scopes[0].variables) {
        const declarations = defs.flatMap((one): unknown[] => [one.node, one.parent]);
        if (declarations.includes(declaration)) this.exports.set(name, name);
      }
    }
    this.#edits.replace({ start, end: declaration?.start ?? end }, ";");
  }

  #exportDefault({ declaration, start, end }: ExportDefaultDeclaration): void {
    const source = this.#source;
    const keywords = { start, end: nextToken(source, start, "default").end };
    const isFunction = declaration.type === "FunctionDeclaration";
    const id = isFunction || declaration.type === "ClassDeclaration" ? declaration.id : null;
    this.exports.set("default", id?.name ?? defaultVariable);
    this.#edits.replace(keywords, ";");
    if (id) return;
    if (isFunction) {
      // It stays a declaration, because a file in a cycle may call it before this one is evaluated.
      this.#edits.insert(nextToken(source, start, "(").start, ` ${defaultVariable}`);
      this.hasUnnamedFunction = true;
    } else {
      // The property gives a class or an arrow function its name.
      const value = { start: keywords.end, end: source.text[end - 1] === ";" ? end - 1 : end };
      this.#edits.wrap(value, `const ${defaultVariable}={default:`, "}.default;");
    }
  }
}

function nameOf(node: Identifier | Literal): string {
  return node.type === "Identifier" ? node.name : String(node.value);
}
