/** A fast-check property that runs an application's schema and transactions on a simulated cluster. */
import { accessSync, constants, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import * as fc from "fast-check";
import type {
  Client,
  Script,
  SimModule,
  SqlParams,
  Statement,
  Steps,
  WriteOptions,
} from "../../../sim/module/api.ts";
import { moduleKeys, readModule, readScript, withModule } from "../../../sim/module/read-module.ts";
import { excused } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import { readChecks } from "../../../sim/run/run-options.ts";
import {
  readInteger,
  readObject,
  readString,
  required,
  ScenarioError,
} from "../../../sim/scenario/json-reader.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import { readSchema } from "../../../sim/scenario/parse-schemas.ts";
import type { Scenario, ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { isMistake } from "../../../sim/measure/sql-errors.ts";
import { formatRefusal, splitSchema } from "../../../core/schema/schema-source.ts";
import { sqliteStores } from "../disk/sqlite-disk.ts";
import { arbitraryOf, clusters, isArbitrary, steps } from "./arbitraries.ts";
import { runScenario } from "./run.ts";
import { storyOf } from "./story.ts";

/** What one client does, at a time and on a node that fast-check draws. */
export type Transaction =
  | Statement
  | (WriteOptions & {
      /** Overrides the randomly drawn node; taken modulo the number of nodes. */
      readonly node?: number;
    } & (
        | { readonly sql: string; readonly params?: SqlParams }
        | { readonly statements: readonly Statement[] }
      ))
  // Without the types of `params` and `state`: TypeScript does not infer them into the call of `map`.
  | ((client: Client, node: number) => Steps<unknown>);

/** A module, and what fast-check draws for it. */
export interface ClusterTest<Params, State> extends Omit<SimModule<Params, State>, "schema"> {
  /** `CREATE` statements, or the texts of schema files. */
  readonly schema: string | readonly string[];
  readonly transactions: fc.Arbitrary<Transaction>;
  /** The maximum number of transactions per test case. Default: 10. */
  readonly maxTransactions?: number;
  /** The cluster, or an arbitrary that draws one. Default: `clusters()`. */
  readonly cluster?: fc.Arbitrary<ScenarioFile> | ScenarioFile;
  /** Which of Patina's own checks run; none by default. */
  readonly checks?: RunOptions["checks"];
  /** Where a failure's trace goes; a new temporary folder by default. */
  readonly trace?: string;
}

/** One test case. If it fails, fast-check prints a summary of its run. */
export interface ClusterCase {
  readonly cluster: ScenarioFile;
  readonly transactions: readonly {
    /** When the transaction starts, in thirtieths of the run's duration. */
    readonly step: number;
    readonly node: number;
    readonly transaction: unknown;
  }[];
}

/** The result of `clusterProperty`, in the type that the installed version of fast-check has for properties. */
export type ClusterProperty = ReturnType<typeof fc.property<[ClusterCase]>>;

const testKeys = ["transactions", "maxTransactions", "cluster", "checks", "trace"];
/** The least common multiple of 1 to 6: taken modulo their number, the nodes of small clusters are equally likely. */
const nodeDraws = 60;

/** Returns a property to pass to `await fc.assert(…)`. @throws ScenarioError if the test is not valid */
export function clusterProperty<Params = Record<string, never>, State = undefined>(
  test: Omit<ClusterTest<Params, State>, "sometimes">,
): ClusterProperty {
  if ("sometimes" in test) {
    throw new ScenarioError("sometimes", "applies to all cases together: use assertCluster");
  }
  return propertyOf(test, () => {});
}

/**
 * Runs `fc.assert` on the test's `clusterProperty`. It also fails if a `sometimes` was true in no case.
 * @example
 * ```ts
 * import * as fc from "fast-check";
 * import { assertCluster } from "patina/testing";
 *
 * const sql = "INSERT OR REPLACE INTO seat VALUES (1, ?)";
 * await assertCluster({
 *   schema: "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)",
 *   transactions: fc.constantFrom("ada", "bob").map((buyer) => ({ sql, params: [buyer] })),
 *   always: { "one-row": (_sim, node) => node.rows("seat").length <= 1 },
 * }, { numRuns: 5, seed: 1 });
 * ```
 */
export async function assertCluster<Params = Record<string, never>, State = undefined>(
  test: ClusterTest<Params, State>,
  parameters?: fc.Parameters<[ClusterCase]>,
): Promise<void> {
  const never = new Set(Object.keys(test.sometimes ?? {}));
  const property = propertyOf(test, ({ sometimes }) => {
    for (const name of never) if (sometimes?.[name] === true) never.delete(name);
  });
  try {
    // `fc.assert` returns a promise in fast-check 5, and may return nothing in version 4.
    await Promise.resolve<unknown>(fc.assert(property, parameters));
  } catch (error) {
    const { cause, message } = error as Error;
    // The test itself is wrong, as with a drawn cluster that is not valid. Some reporters show no cause.
    throw cause instanceof ScenarioError
      ? new ScenarioError("", `${cause.message}\n${message}`)
      : error;
  }
  if (never.size > 0) throw new Error(`never happened in any case: ${[...never].join(", ")}`);
}

function propertyOf<Params, State>(
  test: ClusterTest<Params, State>,
  ran: (result: RunResult) => void,
): ClusterProperty {
  readObject(test, "", [...moduleKeys, ...testKeys]);
  const {
    schema: files,
    transactions,
    maxTransactions = 10,
    cluster,
    checks = [],
    trace,
    ...rest
  } = test;
  const module = readModule(rest);
  const schema = statementsOf(required(files, "schema") as typeof files);
  if (!isArbitrary(transactions)) {
    throw new ScenarioError("transactions", "must be an arbitrary, such as fc.constantFrom(…)");
  }
  readChecks(checks);
  if (trace !== undefined) readString(trace, "trace");
  if (cluster !== undefined && !isArbitrary(cluster)) {
    withModule(defineScenario({ ...(cluster as ScenarioFile), schema }), module);
  }
  const stories = new WeakMap<ClusterCase, string>();
  const planned = fc.record({
    // The last fifth of the time is left for clients of several steps to finish.
    step: fc.nat(steps * 0.8),
    node: fc.nat(nodeDraws - 1),
    transaction: transactions,
  });
  const maxLength = readInteger(maxTransactions, "maxTransactions", 1, 10_000);
  const cases = fc
    .tuple(
      fc.array(planned, { minLength: 1, maxLength, size: "max" }),
      arbitraryOf(cluster ?? clusters()),
    )
    .map(([list, drawn]): ClusterCase => {
      const plain = { cluster: drawn, transactions: list };
      const describe = (): string => stories.get(one) ?? fc.stringify(plain);
      const one: ClusterCase = Object.defineProperty({ ...plain }, fc.toStringMethod, {
        value: describe,
      });
      return one;
    });
  let file = trace === undefined ? null : resolve(trace);
  /** A function that never returns would cost its whole time limit in every step of shrinking. */
  let fatal: Error | null = null;
  return fc.property(cases, (one) => {
    if (fatal !== null) throw fatal;
    const scenario = defineScenario({ name: "test", ...one.cluster, schema });
    const use = { ...module, clients: { ...module.clients, ...clientsOf(one, scenario) } };
    const lines: string[] = [];
    const storeFactory = sqliteStores({}, fastFolder());
    let result: RunResult;
    try {
      const seed = scenario.seed ?? "0";
      result = runScenario(scenario, {
        seed,
        use,
        checks,
        storeFactory,
        trace: (line) => void lines.push(line),
      });
    } catch (error) {
      fatal = error as Error;
      throw error;
    } finally {
      storeFactory.dispose();
    }
    ran(result);
    const why = whyFailed(excused(result));
    if (why === null) return;
    // Each failure overwrites the one before: the last is the smallest.
    file ??= join(mkdtempSync(join(tmpdir(), "patina-failure-")), "trace.ndjson");
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, lines.join(""));
    const story = [...storyOf(scenario, lines), `to watch it: npx patina replay ${file}`];
    stories.set(one, `\n${story.map((line) => `  ${line}\n`).join("")}`);
    throw new Error(why);
  });
}

/** Splits schema files into one statement per object, the form that scenarios use. */
function statementsOf(files: string | readonly string[]): readonly string[] {
  const split = splitSchema([files].flat().map((text, i) => ({ name: `schema[${i}]`, text })));
  if (!split.ok) throw new ScenarioError("", formatRefusal(split.refusal));
  // The marker comment of a local table may have preceded its statement.
  const all = split.objects.map(({ sql, local }) => (local ? `/* patina: local */ ${sql}` : sql));
  return readSchema(all, "schema").schema;
}

function clientsOf({ transactions }: ClusterCase, scenario: Scenario): Record<string, Script> {
  const sorted = transactions.toSorted((a, b) => a.step - b.step);
  const scripts = sorted.map(({ step, node, transaction }, i) => {
    function* script(client: Client): Steps {
      yield* client.sleep((step * scenario.durationMs) / steps);
      yield* carryOut(client, transaction as Transaction, node);
    }
    return [`client ${i + 1}`, script] as const;
  });
  return Object.fromEntries(scripts);
}

function carryOut(client: Client, transaction: Transaction, drawn: number): Steps<unknown> {
  const { length } = client.scenario.nodes;
  if (typeof transaction === "function") return readScript(transaction(client, drawn % length));
  if (typeof transaction !== "object" || transaction === null || Array.isArray(transaction)) {
    return client.transaction(drawn % length, [transaction as Statement]);
  }
  const {
    node = drawn,
    sql,
    params,
    statements,
    ...options
  } = transaction as WriteOptions &
    Partial<{ node: number; sql: string; params: SqlParams; statements: Statement[] }>;
  const at = readInteger(node, "node", 0, Number.MAX_SAFE_INTEGER) % length;
  if (statements === undefined) {
    return client.execute(at, required(sql, "sql") as string, params, options);
  }
  if ((sql ?? params) !== undefined) {
    throw new ScenarioError("statements", 'replaces sql and params: write ["SQL", params] in it');
  }
  return client.transaction(at, statements, options);
}

/**
 * An SQL error fails the case. Otherwise nothing would be written, and every property would hold
 * trivially.
 */
function whyFailed({ ok, violations: [first], errors = [] }: RunResult): string | null {
  const mistake = errors.find(({ code }) => isMistake(code));
  if (mistake !== undefined) return `invalid statement: ${mistake.error}`;
  if (ok) return null;
  return first === undefined
    ? "the cluster did not settle in time"
    : `${first.check}: ${first.detail}`;
}

/** A case's files are small and short-lived, so a memory-backed folder is used if there is one. */
function fastFolder(): string {
  try {
    accessSync("/dev/shm", constants.W_OK);
    return "/dev/shm";
  } catch {
    return tmpdir();
  }
}
