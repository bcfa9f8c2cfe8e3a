/**
 * Works with the source files of a user's protocol module. It gives each simulated process its own copy of their top-level
 * variables, guesses the protocol's timeouts from their numbers, and finds the lines that never ran.
 */
import type { Profiler } from "node:inspector";
import { dirname, relative } from "node:path/posix";
import type { SimModule } from "../../../sim/module/api.ts";
import { OwnNode } from "../../../sim/protocol/node.ts";
import type { Run } from "../../../sim/run/run.ts";
import { describeError } from "../../../sim/protocol/user-code.ts";
import { Copy } from "../loader/copy.ts";
import { comparesClasses, numbersIn, readsClock, usesGlobalObject } from "../loader/hints.ts";
import { Program } from "../loader/program.ts";
import { unreachedLines } from "../loader/unreached.ts";
import { Watch } from "../loader/watch.ts";

/** Line numbers, by file. */
export type Lines = Readonly<Record<string, readonly number[]>>;

/** The functions of a module that are called whenever a node starts. */
const nodeKeys = ["protocol", "detector", "dissemination"] as const;
type NodeKey = (typeof nodeKeys)[number];

/** The keys of a module that hold no code. */
const dataKeys = ["params", "workload", "settings", "schema", "setup"];

/** A module for one run, with all its variables new. */
export interface Instance {
  readonly module: SimModule;
  readonly watch: Watch;
  /** Lets `watch`, which tracks the use of top-level variables, see the states of the run's nodes. */
  readonly follow: (run: Run) => void;
}

/** @param original the default export of the file at `url` */
export async function protocolFiles(
  url: string,
  original: SimModule,
  builtInGlobals: ReadonlySet<string>,
): Promise<ProtocolFiles> {
  const hasObserver = Object.keys(original).some(
    (key) => ![...nodeKeys, ...dataKeys].includes(key),
  );
  try {
    return new ProtocolFiles(await Program.load(url, hasObserver), hasObserver, builtInGlobals);
  } catch (error) {
    // Such as a file that registers a name with a package, which refuses it the second time.
    const why = `the module cannot be evaluated a second time: ${describeError(error)}`;
    return new ProtocolFiles(await Program.uncopied(url, why), hasObserver, builtInGlobals);
  }
}

export class ProtocolFiles {
  readonly program: Program;
  /** Whether the module has code that runs outside the nodes, such as a property. */
  readonly hasObserver: boolean;
  /** Warnings about the variables that the nodes share in every run. */
  readonly warnings: readonly string[];
  readonly #common = new WeakSet<object>();
  readonly #comparesClasses: boolean;
  /** The numbers in the source text, as candidates for timeouts. Null unless the files read a clock. */
  readonly #numbers: readonly number[] | null;

  constructor(program: Program, hasObserver: boolean, builtInGlobals: ReadonlySet<string>) {
    const sources = Array.from(program.files.values(), ({ source }) => source);
    this.program = program;
    this.hasObserver = hasObserver;
    this.#comparesClasses = sources.some(comparesClasses);
    this.#numbers = sources.some(readsClock) ? sources.flatMap(numbersIn) : null;
    const ofGlobal =
      "all nodes share globalThis, also across crashes; use a top-level variable instead";
    this.warnings = [
      ...this.#uncopiedWarnings(),
      ...(sources.some((source) => usesGlobalObject(source, builtInGlobals)) ? [ofGlobal] : []),
    ];

    // Loading two copies shows which objects they have in common, such as those of packages, and which scopes hold state.
    const watch = this.#newWatch(false);
    const variables = watch.observerVariables();
    new Copy(program, variables).load();
    new Copy(program, watch.nodeVariables()).load();
    program.narrowProbes(variables.entered);
  }

  /**
   * A module that keeps nothing of the processes that have ended, so it may serve many runs.
   * @param shared the files that are evaluated once, and not for each process
   */
  module(shared: ReadonlySet<string> = new Set()): SimModule {
    return this.#evaluate(this.#newWatch(false), shared);
  }

  /** As `module`, but for one run, with a `watch` that detects variables which nodes and properties expect to share. */
  instance(shared: ReadonlySet<string> = new Set()): Instance {
    const watch = this.#newWatch(true);
    const module = this.#evaluate(watch, shared);
    const { state } = module;
    let ghost: unknown;
    return {
      module: { ...module, ...(state && { state: () => (ghost = state()) }) },
      watch,
      follow({ world }) {
        watch.shown = () => [
          ghost,
          world.nodes.map((node) => node instanceof OwnNode && node.state),
        ];
      },
    };
  }

  #newWatch(keepsNodes: boolean): Watch {
    return new Watch({
      common: this.#common,
      comparesClasses: this.#comparesClasses,
      isForeign: (code) => this.program.isForeign(code),
      keepsNodes,
    });
  }

  #evaluate(watch: Watch, shared: ReadonlySet<string>): SimModule {
    const observer = new Copy(this.program, watch.observerVariables());
    const original = observer.load() as SimModule;
    const startProcess = (): SimModule => {
      const variables = this.hasObserver ? watch.nodeVariables() : undefined;
      return new Copy(this.program, variables, {
        urls: shared,
        from: observer,
      }).load() as SimModule;
    };
    return { ...original, ...nodeFunctions(original, startProcess) };
  }

  guessTimeoutsMs(params: unknown): number[] {
    if (this.#numbers === null) return [];
    return [...new Set([...this.#numbers, ...numbersOf(params)])].filter((ms) => ms % 500 === 0);
  }

  unreached(coverage: readonly Profiler.ScriptCoverage[]): Lines {
    const entries = Array.from(this.program.files, ([url, { source, code, offsetOf }]) => {
      // The file as Node.js imported it has the same URL.
      const script = coverage.find(
        (one) => one.url === url && one.functions[0]?.ranges[0]?.endOffset === code.length,
      );
      return [this.nameOf(url), unreachedLines(source, script?.functions ?? [], offsetOf)];
    });
    return Object.fromEntries(entries);
  }

  nameOf(url: string): string {
    return decodeURIComponent(relative(dirname(this.program.entry), url));
  }

  sharingText(urls: Iterable<string>): string {
    const names = Array.from(urls, (url) => this.nameOf(url)).join(", ");
    return `all nodes share the top-level variables of ${names}, also across crashes`;
  }

  #uncopiedWarnings(): string[] {
    const byReason = Map.groupBy(this.program.uncopied, ([, why]) => why);
    return Array.from(
      byReason,
      ([why, files]) => `${this.sharingText(files.map(([url]) => url))}, because ${why}`,
    );
  }
}

function nodeFunctions(original: SimModule, startProcess: () => SimModule): SimModule {
  // A starting node makes its detector and then its dissemination, which belong to one process.
  let starting: SimModule | undefined;
  const call = (key: NodeKey, node: never): unknown => {
    const own = (key === "dissemination" ? starting : undefined) ?? startProcess();
    starting = key === "detector" ? own : undefined;
    return own[key]?.(node);
  };
  const keys = nodeKeys.filter((key) => original[key] !== undefined);
  return Object.fromEntries(keys.map((key) => [key, (node: never) => call(key, node)]));
}

function numbersOf(value: unknown): number[] {
  if (typeof value === "number") return [value];
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(numbersOf) : [];
}
