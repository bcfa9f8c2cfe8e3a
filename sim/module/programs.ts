/**
 * A module's `programs`: ordinary code that runs as processes on simulated hosts, beside whole nodes (the real node's code on
 * virtual time). `runtime/lab/whole` runs them.
 */
import type { Any } from "../protocol/api.ts";
import {
  at,
  readArray,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
  readString,
  required,
  ScenarioError,
  show,
} from "../scenario/json-reader.ts";
import { anyObject } from "../scenario/format.ts";
import { maxDurationMs, type Scenario } from "../scenario/scenario.ts";
import { maxWholeNodes } from "../scenario/whole-nodes.ts";

/** A file, by its path or its `URL`, or an async function. */
export type ProgramCode<Params = Any, State = Any> =
  | string
  | { readonly href: string }
  | ((host: ProgramHost<Params, State>) => Promise<unknown>);

/** A program that runs on every host, or one with options. */
export type Program<Params = Any, State = Any> =
  | ProgramCode<Params, State>
  | ProgramOptions<Params, State>;

/** Where and how a program runs. */
export interface ProgramOptions<Params = Any, State = Any> {
  readonly run: ProgramCode<Params, State>;
  /** The numbers of its hosts. Default: all, also those that join. */
  readonly hosts?: readonly number[];
  /** What follows the file's name in `process.argv`. */
  readonly args?: readonly string[];
  /** Added to `process.env`. */
  readonly env?: Readonly<Record<string, string>>;
  /** After which exits it is started again, a second later. Default: `on-failure`. It also starts at each boot of its host. */
  readonly restart?: (typeof restarts)[number];
  /** Starts it only once, at this time, on those of its hosts that are up. */
  readonly atMs?: number;
}

/** The argument of a program that is a function. */
export interface ProgramHost<Params = Any, State = Any> {
  /** The number of the host, and of its node. */
  readonly n: number;
  /** The host's name, under which other hosts reach it. */
  readonly name: string;
  /** The address of its node's HTTP API. */
  readonly address: string;
  readonly params: Params;
  /** The run's `sim.state`, which outlives the process. */
  readonly state: State;
}

/** A line that a program has printed. */
export interface ProgramLine {
  readonly program: string;
  /** The number of its host. */
  readonly node: number;
  readonly atMs: number;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
  /** The line's value, if it is a JSON object or array. */
  readonly json?: Any;
}

/** The end of one of a program's processes. */
export interface ProgramExit {
  readonly program: string;
  /** The number of its host. */
  readonly node: number;
  readonly atMs: number;
  /** Null if a signal has ended it. */
  readonly code: number | null;
  readonly signal: string | null;
  /** The exception that it has not caught, with its stack. */
  readonly error?: string;
}

/** What a module's programs share with the rest of the module. Call its methods only within events of the simulator. */
export interface ProgramStage {
  readonly state: unknown;
  /** Whether a call of a client or a program awaits its answer. */
  hasOpenCalls(): boolean;
  /** Whether `eventually` and `finally` would hold if the run ended now. */
  wouldPass(): boolean;
  /** Adds a warning to the run's result. May be called at any time. */
  warn(text: string): void;
  printed(line: ProgramLine): void;
  exited(exit: ProgramExit): void;
}

const restarts = ["on-failure", "always", "never"] as const;
const optionKeys = ["run", "hosts", "args", "env", "restart", "atMs"];

/** The name of a program's process in the history and the trace. */
export function clientName(program: string, host: string): string {
  return `${program}@${host}`;
}

export function optionsOf(program: Program): ProgramOptions {
  return typeof program !== "object" || program === null || "href" in program
    ? { run: program }
    : program;
}

/** Whether the program is meant to end, because nothing starts it again. */
export function isOneOff({ atMs, restart }: Pick<ProgramOptions, "atMs" | "restart">): boolean {
  return atMs !== undefined || restart === "never";
}

/** @throws ScenarioError */
export function checkProgram(program: unknown, path: string): void {
  const given = optionsOf(program as Program);
  const { run, hosts, args = [], env = {}, restart, atMs } = readObject(given, path, optionKeys);
  const runPath = given === program ? at(path, "run") : path;
  checkCode(required(run, runPath), runPath);
  if (hosts !== undefined && readArray(hosts, at(path, "hosts")).length === 0)
    throw new ScenarioError(at(path, "hosts"), "must not be empty; leave it out for all hosts");
  given.hosts?.forEach((n, i) => readInteger(n, `${path}.hosts[${i}]`, 0, maxWholeNodes - 1));
  const texts = [
    ...readArray(args, at(path, "args")).map((one, i) => [`args[${i}]`, one] as const),
    ...Object.entries(anyObject.read(env, at(path, "env"), null)).map(
      ([name, one]) => [at("env", name), one] as const,
    ),
  ];
  for (const [key, text] of texts) if (text !== "") readString(text, at(path, key));
  if (restart !== undefined) readOneOf(restart, at(path, "restart"), restarts);
  if (atMs === undefined) return;
  readNumber(atMs, at(path, "atMs"), 0, maxDurationMs, "a number of milliseconds");
  if (restart !== undefined)
    throw new ScenarioError(path, "a program with atMs runs only once; remove restart");
}

function checkCode(code: unknown, path: string): void {
  if (typeof code === "function") {
    if (code.constructor.name.includes("Generator"))
      throw new ScenarioError(path, "must be an async function; a generator belongs under clients");
    return checkImports(code, path);
  }
  const name = typeof code === "string" ? code : (code as { href?: unknown } | null)?.href;
  if (typeof name === "string" && /\.[cm]?[jt]s$/.test(name)) return;
  const forms = "the path or URL of a .ts or .js file, or an async function";
  throw new ScenarioError(path, `must be ${forms}, not ${show(name ?? code)}`);
}

/** @throws ScenarioError if the function calls `import()`, as written or as Vitest compiles it. That takes real time. */
export function checkImports(code: { toString(): string }, path: string): void {
  const source = code.toString();
  if (!/(?<![.\w$])(import|__vite_ssr_dynamic_import__)\(/.test(source)) return;
  throw new ScenarioError(path, "a function cannot await import(); import at the top of the file");
}

/** The fewest nodes among which the programs find their hosts. */
export function hostsNeeded(programs: Readonly<Record<string, Program>> = {}): number {
  return 1 + Math.max(0, ...Object.values(programs).flatMap((one) => optionsOf(one).hosts ?? []));
}

/** @throws ScenarioError if a program would never start */
export function checkProgramsFit(
  { nodes, faults, durationMs }: Scenario,
  programs: Readonly<Record<string, Program>>,
): void {
  const count = nodes.length + faults.filter(({ kind }) => kind === "join").length;
  for (const [name, program] of Object.entries(programs)) {
    const { hosts = [], atMs = 0 } = optionsOf(program);
    const path = at("programs", name);
    const missing = hosts.find((n) => n >= count);
    if (missing !== undefined)
      throw new ScenarioError(
        at(path, "hosts"),
        `has ${missing}, but the last host is ${count - 1}`,
      );
    if (atMs > durationMs)
      throw new ScenarioError(at(path, "atMs"), `${atMs} is after durationMs, ${durationMs}`);
  }
}
