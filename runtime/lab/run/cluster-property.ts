/** A fast-check property that runs an application's schema and transactions, or a protocol, on a simulated cluster. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import * as fc from "fast-check";
import type { Client, ModuleDefinition, SimModule, Steps } from "../../../sim/module/api.ts";
import type { Any } from "../../../sim/protocol/api.ts";
import { moduleKeys, readModule, withModule } from "../../../sim/module/read-module.ts";
import { excused } from "../../../sim/measure/untested.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import { readChecks } from "../../../sim/run/run-options.ts";
import {
  readBoolean,
  readInteger,
  readObject,
  readString,
  required,
  ScenarioError,
} from "../../../sim/scenario/json-reader.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import { readSchema } from "../../../sim/scenario/parse-schemas.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { isMistake } from "../../../sim/measure/sql-errors.ts";
import { formatRefusal, splitSchema } from "../../../core/schema/schema-source.ts";
import { EmptyImages } from "../disk/empty-images.ts";
import { storesFrom } from "../disk/sqlite-disk.ts";
import { allowAwait } from "./allow-await.ts";
import { arbitraryOf, clusters, isArbitrary, steps } from "./arbitraries.ts";
import { createRun, type Run } from "./run.ts";
import { shortStory } from "./short-story.ts";
import { TestTally } from "./test-tally.ts";
import { type ClusterCase, type Transaction, TransactionClients } from "./transactions.ts";
import type { GivenStoreFactory } from "../../../sim/store/store-factory.ts";
import { fastFolder } from "../disk/fast-folder.ts";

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
  /** Whether each node runs the whole of `patina agent`. A case then takes seconds. Only for `assertCluster`. */
  readonly wholeNodes?: boolean;
  /** Where a failure's trace goes; a new temporary folder by default. */
  readonly trace?: string;
}

/** A test of a module with its own `protocol`. */
export interface ProtocolTest<Params, State, Local = Any>
  extends Omit<ModuleDefinition<Params, State, Local>, "schema" | "filters" | "observe">,
    Pick<SimModule<Params, State, Local>, "filters" | "observe">,
    Pick<ClusterTest<Params, State>, "maxTransactions" | "cluster" | "trace"> {
  /** Each is the data of one request, or a client. Not needed if the module has a `workload` or `clients`. */
  readonly transactions?: fc.Arbitrary<
    ((client: Client, node: number) => Steps<unknown>) | object | string | number | boolean | null
  >;
}

/** The result of `clusterProperty`, in the type that the installed version of fast-check has for properties. */
export type ClusterProperty = ReturnType<typeof fc.property<[ClusterCase]>>;

type AnyTest = ClusterTest<Any, Any> | ProtocolTest<Any, Any>;

const testKeys = ["transactions", "maxTransactions", "cluster", "checks", "wholeNodes", "trace"];
/** The least common multiple of 1 to 6: taken modulo their number, the nodes of small clusters are equally likely. */
const nodeDraws = 60;
/** A property cannot tell which case is the last, so it gives up after half of fast-check's usual hundred. */
const maxIdleCases = 50;

/** Returns a property to pass to `await fc.assert(…)`. @throws ScenarioError if the test is not valid */
export function clusterProperty<Params = Record<string, never>, State = undefined>(
  test: Omit<ClusterTest<Params, State>, "sometimes">,
): ClusterProperty;
/** The same for a protocol of your own. */
export function clusterProperty<Params = Record<string, never>, State = undefined, Local = Any>(
  test: Omit<ProtocolTest<Params, State, Local>, "sometimes">,
): ReturnType<typeof fc.asyncProperty<[ClusterCase]>>;
export function clusterProperty(test: AnyTest): unknown {
  if ("sometimes" in test) {
    throw new ScenarioError("sometimes", "applies to all cases together: use assertCluster");
  }
  if (hasWholeNodes(test)) throw new ScenarioError("wholeNodes", "needs assertCluster");
  const { cases, check, tally } = prepare(test);
  let report: NodeJS.Immediate | undefined;
  let hasFailed = false;
  const checkOne = (one: ClusterCase): void => {
    clearImmediate(report);
    if (!hasFailed && tally.cases >= maxIdleCases && tally.problem !== null)
      throw new Error(tally.problem);
    try {
      check(one);
    } catch (error) {
      hasFailed ||= !fc.PreconditionFailure.isFailure(error);
      throw error;
    } finally {
      // fast-check goes on without returning to the event loop, so only the last case reports.
      if (!hasFailed) report = setImmediate(() => warn(tally.problem ?? tally.warning));
    }
  };
  if ((test as Partial<ClusterTest<Any, Any>>).schema !== undefined)
    return fc.property(cases, checkOne);
  return fc.asyncProperty(cases, (one) => {
    clearImmediate(report);
    return allowAwait(() => checkOne(one));
  });
}

/**
 * Runs `fc.assert` on the test's `clusterProperty`. It also fails if a `sometimes` was true in no case, or if the cases
 * have tested nothing.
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
export function assertCluster<Params = Record<string, never>, State = undefined>(
  test: ClusterTest<Params, State>,
  parameters?: fc.Parameters<[ClusterCase]>,
): Promise<void>;
/** The same for a protocol of your own. */
export function assertCluster<Params = Record<string, never>, State = undefined, Local = Any>(
  test: ProtocolTest<Params, State, Local>,
  parameters?: fc.Parameters<[ClusterCase]>,
): Promise<void>;
export async function assertCluster(
  test: AnyTest,
  parameters?: fc.Parameters<[ClusterCase]>,
): Promise<void> {
  const { cases, check, tally } = prepare(test);
  const checkOne = async (one: ClusterCase): Promise<void> => {
    if (!hasWholeNodes(test) && one.cluster.wholeNodes !== true)
      return await allowAwait(() => check(one));
    const { loadWholeNodes, withWholeStores } = await import("../whole/stores.ts");
    await loadWholeNodes();
    await allowAwait(() => withWholeStores((stores) => check(one, stores)));
  };
  try {
    await fc.assert(fc.asyncProperty(cases, checkOne), parameters);
  } catch (error) {
    const { cause, message } = error as Error;
    // The test itself is wrong, as with a drawn cluster that is not valid. Some reporters show no cause.
    throw cause instanceof ScenarioError
      ? new ScenarioError("", `${cause.message}\n${message}`)
      : error;
  }
  if (tally.problem !== null) throw new Error(tally.problem);
  warn(tally.warning);
}

function hasWholeNodes(test: AnyTest): boolean {
  return readBoolean((test as ClusterTest<Any, Any>).wholeNodes ?? false, "wholeNodes");
}

function warn(text: string | null): void {
  if (text !== null) process.emitWarning(text, "PatinaWarning");
}

/** The cases of a test, and the function that runs one and throws if it fails. */
function prepare(test: AnyTest) {
  readObject(test, "", [...moduleKeys, ...testKeys]);
  const {
    schema: files,
    transactions,
    maxTransactions = 10,
    cluster,
    checks = [],
    wholeNodes,
    trace,
    ...rest
  } = test as Partial<ClusterTest<Any, Any>>;
  const module = readModule(rest);
  const hasProtocol = module.protocol !== undefined;
  const tables = hasProtocol ? {} : { schema: statementsOf(required(files, "schema") as string) };
  const fixed = { ...tables, ...(wholeNodes !== undefined && { wholeNodes }) };
  const needsNone = transactions === undefined && (module.workload ?? module.clients) !== undefined;
  if (!needsNone && !isArbitrary(transactions)) {
    throw new ScenarioError("transactions", "must be an arbitrary, such as fc.constantFrom(…)");
  }
  readChecks(checks);
  if (trace !== undefined) readString(trace, "trace");
  if (cluster !== undefined && !isArbitrary(cluster)) {
    withModule(defineScenario({ ...(cluster as ScenarioFile), ...fixed }), module);
  }
  const stories = new WeakMap<ClusterCase, string>();
  const maxLength = readInteger(maxTransactions, "maxTransactions", 1, 10_000);
  const cases = fc
    .tuple(
      transactions === undefined ? fc.constant([]) : plansOf(transactions, maxLength),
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
  const tally = new TestTally(module, checks.length > 0 && !hasProtocol);
  const images = new EmptyImages();
  const check = (one: ClusterCase, wholeStores?: GivenStoreFactory): void => {
    if (fatal !== null) throw fatal;
    const scenario = defineScenario({ name: "test", ...one.cluster, ...fixed });
    const clients = new TransactionClients(one, hasProtocol);
    const use = { ...module, clients: { ...module.clients, ...clients.scripts } };
    const lines: string[] = [];
    const stores = hasProtocol || wholeStores ? undefined : storesFrom(images, {}, fastFolder(0));
    let run: Run;
    let result: RunResult;
    try {
      const seed = scenario.seed ?? "0";
      run = createRun(scenario, {
        seed,
        use,
        checks,
        storeFactory: wholeStores ?? stores,
        trace: (line) => void lines.push(line),
      });
      run.step(Infinity);
      result = run.result();
      if (!clients.isSkipped) tally.add(result, run.history, clients);
    } catch (error) {
      fatal = error as Error;
      throw error;
    } finally {
      stores?.dispose();
    }
    fc.pre(!clients.isSkipped);
    const why = whyFailed(excused(result));
    if (why === null) return;
    // Each failure overwrites the one before: the last is the smallest.
    file ??= join(mkdtempSync(join(tmpdir(), "patina-failure-")), "trace.ndjson");
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, lines.join(""));
    const story = [
      ...shortStory(run, lines, result.violations[0]),
      `to watch it: npx patina replay ${file}`,
    ];
    stories.set(one, `\n${story.map((line) => `  ${line}\n`).join("")}`);
    throw new Error(why);
  };
  return { cases, check, tally };
}

function plansOf(
  transaction: fc.Arbitrary<unknown>,
  maxLength: number,
): fc.Arbitrary<ClusterCase["transactions"]> {
  // None starts in the last fifth of the time, so that its later steps meet faults too.
  const plan = fc.record({ step: fc.nat(steps * 0.8), node: fc.nat(nodeDraws - 1), transaction });
  return fc.array(plan, { minLength: 1, maxLength, size: "max" });
}

/** Splits schema files into one statement per object, the form that scenarios use. */
function statementsOf(files: string | readonly string[]): readonly string[] {
  const split = splitSchema([files].flat().map((text, i) => ({ name: `schema[${i}]`, text })));
  if (!split.ok) throw new ScenarioError("", formatRefusal(split.refusal));
  // The marker comment of a local table may have preceded its statement.
  const all = split.objects.map(({ sql, local }) => (local ? `/* patina: local */ ${sql}` : sql));
  return readSchema(all, "schema").schema;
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
