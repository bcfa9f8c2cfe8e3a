/**
 * Loads a private copy of a module and its imports, in which mutants can be switched on and off. Warming up a copy of
 * the simulator costs more than a short run, so one copy serves all mutants. No file is changed.
 */
import { createRequire } from "node:module";
import { isAbsolute, join } from "node:path";
import { compileFunction } from "node:vm";
import { rolldown } from "rolldown";
import { parseAst } from "rolldown/parseAst";
import { mutate, type Mutation } from "./mutant.ts";

const root = join(import.meta.dirname, "../../..");

export interface Switchable<Module> {
  /** Behaves as the source does, except within `withMutant`. */
  readonly module: Module;
  /** @param work must be synchronous */
  withMutant<T>(name: string, work: () => T): T;
}

/** @param entry from the root of the repository */
export async function loadSwitchable<Module>(
  entry: string,
  mutants: readonly Mutation[],
): Promise<Switchable<Module>> {
  const byPath = Map.groupBy(mutants, ({ file }) => join(root, file));
  // A mutant that no longer fits the source must fail only its own test.
  const misfits = new Map<string, unknown>();
  await using bundle = await rolldown({
    input: join(root, entry),
    platform: "node",
    // The package's entry points wrap global functions, which must happen only once in a process.
    external: (id, _importer, isResolved) =>
      isResolved ? id.startsWith(join(root, "packaging")) : !id.startsWith(".") && !isAbsolute(id),
    makeAbsoluteExternalsRelative: false,
    plugins: {
      name: "switches",
      transform(source, path) {
        const own = byPath.get(path);
        return own && withSwitches(source, own, misfits);
      },
    },
  });
  const [{ code, imports }] = (await bundle.generate({ format: "cjs", strict: true })).output;
  const shared = new Map<string, unknown>();
  for (const path of imports.filter(isAbsolute)) shared.set(path, await import(path));
  const require = createRequire(import.meta.url);
  const scope = {
    exports: {},
    require: (id: string): unknown => shared.get(id) ?? require(id),
    __filename: import.meta.filename,
    activeMutants: new Set<string>(),
  };
  compileFunction(code, Object.keys(scope), { filename: `copy of ${entry}` })(
    ...Object.values(scope),
  );
  return {
    module: scope.exports as Module,
    withMutant(name, work) {
      if (misfits.has(name)) throw misfits.get(name);
      if (!code.includes(conditionFor(name))) throw new Error(`${entry} has no mutant ${name}`);
      scope.activeMutants.add(name);
      try {
        return work();
      } finally {
        scope.activeMutants.delete(name);
      }
    },
  };
}

function conditionFor(name: string): string {
  return `activeMutants.has("${name}")`;
}

/** Begins each affected function with a mutated copy of its body. The original text stays, so mutants may overlap. */
function withSwitches(
  source: string,
  mutants: readonly Mutation[],
  misfits: Map<string, unknown>,
): string {
  const bodies = [...bodiesIn(parseAst(source, { lang: "ts" }))];
  const switches = mutants.flatMap((mutant) => {
    try {
      const mutated = mutate(mutant, source);
      const at = source.indexOf(mutant.find);
      const body = bodies.findLast(({ start, end }) => start < at && at + mutant.find.length < end);
      if (body === undefined) throw new Error(`${mutant.name}: the text is not within a function`);
      const copy = mutated.slice(body.start, body.end + mutated.length - source.length);
      return { at: body.start + 1, text: `if (${conditionFor(mutant.name)}) { ${copy} return; }` };
    } catch (error) {
      misfits.set(mutant.name, error);
      return [];
    }
  });
  return switches
    .sort((a, b) => b.at - a.at)
    .reduce((all, { at, text }) => all.slice(0, at) + text + all.slice(at), source);
}

interface Syntax {
  readonly type?: string;
  readonly start: number;
  readonly end: number;
  readonly body?: Syntax | null;
}

/** The blocks that are bodies of functions, outer ones first. */
function* bodiesIn(node: unknown): Generator<Syntax> {
  if (typeof node !== "object" || node === null) return;
  const { type, body } = node as Syntax;
  if (type?.includes("Function") === true && body?.type === "BlockStatement") yield body;
  for (const child of Object.values(node)) yield* bodiesIn(child);
}
