/** What the files of a protocol add to its module: variables for each process, likely timeouts, and lines that never ran. */
import type { Profiler } from "node:inspector";
import { basename, dirname, relative } from "node:path/posix";
import type { SimModule } from "../../../sim/module/api.ts";
import { ModuleCopies } from "./module-copies.ts";

/** Line numbers, by file. */
export type Lines = Readonly<Record<string, readonly number[]>>;

export interface ProtocolFiles {
  readonly module: SimModule;
  /** Says why the processes share their variables, if they do. */
  readonly warning?: string;
  guessTimeoutsMs(params: unknown): number[];
  unreached(coverage: readonly Profiler.ScriptCoverage[]): Lines;
}

/** @param original the default export of the file at `url` */
export async function protocolFiles(url: string, original: SimModule): Promise<ProtocolFiles> {
  const copies = new ModuleCopies();
  const copy = () => copies.evaluate(url)["default"] as Required<SimModule>;
  const shares = `all nodes share the top-level variables of ${basename(url)}, also across crashes`;
  let module: SimModule;
  try {
    await copies.add(url);
    module = copy();
  } catch (error) {
    const why = `it cannot be copied, as with top-level await or CommonJS (${String(error)})`;
    return {
      module: original,
      warning: `${shares}: ${why}`,
      guessTimeoutsMs: () => [],
      unreached: () => ({}),
    };
  }
  const text = Array.from(copies.files.values(), ({ code }) =>
    code.replace(/.*?\$link\(\); /, ""),
  ).join("\n");
  const watched = watchedVariable(text, module);
  const readsClock = /\b(monotonicMs|wallMs|nowMs|Date|performance|hrtime|uptime)\b/.test(text);
  return {
    ...(usesGlobalObject(text) && {
      warning: "all nodes share globalThis, also across crashes; use a top-level variable instead",
    }),
    ...(watched === undefined
      ? { module: { ...module, protocol: (node) => copy().protocol(node) } }
      : {
          module,
          warning: `${shares}, because ${watched} is also used outside the protocol; keep it in node.ghost`,
        }),
    guessTimeoutsMs: (params) =>
      readsClock ? roundNumbers(`${text} ${JSON.stringify(params)}`) : [],
    unreached: (coverage) =>
      Object.fromEntries(
        Array.from(copies.files, ([file, { code }]) => {
          // The file as Node.js imported it has the same URL.
          const script = coverage.find(
            (one) => one.url === file && one.functions[0]?.ranges[0]?.endOffset === code.length,
          );
          return [
            decodeURIComponent(relative(dirname(url), file)),
            unreachedLines(code, script?.functions ?? []),
          ];
        }),
      ),
  };
}

/** Taken before any module is loaded. */
const builtInGlobals = new Set(Object.getOwnPropertyNames(globalThis));

/** Whether the code names the global object, other than to reach a built-in such as `globalThis.crypto`. */
function usesGlobalObject(text: string): boolean {
  const uses = text.matchAll(
    /(?<![\w$.])(?:globalThis\b|global(?=[\s)]*[.[]))[\s)]*(?:\??\.([\w$]+))?/g,
  );
  return Array.from(uses).some(([, name = ""]) => !builtInGlobals.has(name));
}

/** A variable through which the protocol seems to talk to properties or clients. With a copy of their own, they would check nothing. */
function watchedVariable(text: string, { protocol, ...others }: SimModule): string | undefined {
  const declarations = text.split(/\n(?=[\w$;])/).flatMap((whole) => {
    const [, keyword = "", head = ""] =
      /^[;\s]*(?:async )?(const|let|var|class|function)\*? ([{[][^=]*|[\w$]+)/.exec(whole) ?? [];
    const more = /let|var/.test(keyword) ? (whole.match(/(?<=,\s*)[\w$]+(?= =)/g) ?? []) : [];
    return [...(head.match(/[\w$]+/g) ?? []), ...more].map((name) => ({ name, keyword, whole }));
  });
  const reachedFrom = (source: string, found = new Set<string>()): Set<string> => {
    const words = new Set(source.match(/(?<![\w$]|[^.]\.)[\w$]+\b(?!:)/g));
    for (const { name, whole } of declarations)
      if (words.has(name) && !found.has(name)) reachedFrom(whole, found.add(name));
    return found;
  };
  const sourceOf = (value: unknown): string =>
    typeof value === "function"
      ? String(value)
      : Object.values(typeof value === "object" ? (value ?? {}) : {})
          .map(sourceOf)
          .join("\n");
  const [inside, outside] = [reachedFrom(sourceOf(protocol)), reachedFrom(sourceOf(others))];
  const change = String.raw`(\.\w+|\[.*?\])*(\.(add|set|push|unshift|delete)\(|(\.\w+|\[.*?\])\s*(\+\+|--|[-+|&?]*=[^=]))`;
  return declarations.find(
    ({ name, keyword, whole }) =>
      inside.has(name) &&
      outside.has(name) &&
      (/let|var/.test(keyword) ||
        /^[^=]*=\s*(\[\]|\{\}|new \w+\s*\(\))/.test(keyword === "const" ? whole : "") ||
        new RegExp(`\\b${name}${change}`).test(text)),
  )?.name;
}

/** Numbers and products such as `20_000` and `5 * 60 * 1000`. */
function roundNumbers(text: string): number[] {
  const products = text.replaceAll("_", "").match(/\b\d[\d.e]*(\s*\*\s*\d[\d.e]*)*/g) ?? [];
  const values = products.map((one) =>
    one.split("*").reduce((product, factor) => product * Number(factor), 1),
  );
  return [...new Set(values)].filter((value) => value % 500 === 0);
}

/** An `if` with its statement on the same line is judged by that statement. A `throw` is not meant to run. */
export function unreachedLines(
  code: string,
  functions: readonly Profiler.FunctionCoverage[],
): number[] {
  const isMissed = new Uint8Array(code.length);
  // V8 lists a range before those within it.
  for (const { count, startOffset, endOffset } of functions.flatMap(({ ranges }) => ranges))
    isMissed.fill(Number(count === 0), startOffset, endOffset);
  const lines: number[] = [];
  let offset = 0;
  for (const [i, line] of code.split("\n").entries()) {
    const lead = /^\W*(?:(?:else )?if \((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)\W*)?(?=\w)/.exec(
      line,
    )?.[0].length;
    const counts = lead === undefined ? lines.at(-1) === i : !line.startsWith("throw ", lead);
    if (counts && isMissed[offset + (lead ?? 0)] === 1) lines.push(i + 1);
    offset += line.length + 1;
  }
  return lines;
}
