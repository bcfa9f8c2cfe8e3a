/** Generates the cases of an `assertCluster` or `clusterProperty` test with fast-check, and runs each on a simulated cluster. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import * as fc from "fast-check";
import { formatRefusal, splitSchema } from "../../../core/schema/schema-source.ts";
import {
  clientAims,
  programAims,
  programDurationMs,
  programKinds,
  steps,
  usualDurationMs,
} from "../../../sim/built-in/fault-plans.ts";
import type { CheckName } from "../../../sim/host/check.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { isMistake } from "../../../sim/measure/sql-errors.ts";
import { excused } from "../../../sim/measure/untested.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { hostsNeeded, optionsOf } from "../../../sim/module/programs.ts";
import { moduleKeys, readModule, withModule } from "../../../sim/module/read-module.ts";
import type { Any } from "../../../sim/protocol/api.ts";
import { callersFolder } from "../../../sim/protocol/user-code.ts";
import { readChecks } from "../../../sim/run/run-options.ts";
import {
  readBoolean,
  readInteger,
  readObject,
  readString,
  required,
  ScenarioError,
} from "../../../sim/scenario/json-reader.ts";
import { readSchema } from "../../../sim/scenario/parse-schemas.ts";
import { defineScenario } from "../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { wholeDefaultsOf } from "../../../sim/scenario/whole-nodes.ts";
import type { StoreFactory } from "../../../sim/store/store-factory.ts";
import { EmptyImages } from "../disk/empty-images.ts";
import { fastFolder } from "../disk/fast-folder.ts";
import { storesFrom } from "../disk/sqlite-disk.ts";
import { allowAwait } from "./allow-await.ts";
import { arbitraryOf, clustersWith, isArbitrary, usualKinds } from "./arbitraries.ts";
import type { AnyTest, ClusterTest } from "./cluster-test.ts";
import { LimitedShrinking } from "./limited-shrinking.ts";
import { withProgramFiles } from "../whole/programs/program-files.ts";
import { createRun, type Run } from "./run.ts";
import { shortStory } from "./short-story.ts";
import { TestTally } from "./test-tally.ts";
import { type ClusterCase, isAsync, TransactionClients } from "./transactions.ts";

const testKeys = [
  "transactions",
  "maxTransactions",
  "cluster",
  "checks",
  "wholeNodes",
  "shrinkMs",
  "trace",
];
const parameterKeys = ["numRuns", "seed", "path", "endOnFailure", "verbose"];
/** The least common multiple of 1 to 6: taken modulo their number, the nodes of small clusters are equally likely. */
const nodeDraws = 60;
/** How many values of an arbitrary tell what sort of test it makes. */
const sampled = 100;

export class TestCases {
  readonly arbitrary: LimitedShrinking<ClusterCase>;
  readonly tally: TestTally;
  /** Whether it has programs, or transactions that are async functions. */
  readonly hasPrograms: boolean;
  /** Whether a case needs `run`, because it has whole nodes or a protocol that may use `await`. */
  readonly mustAwait: boolean;
  readonly #module: SimModule;
  readonly #checks: readonly CheckName[];
  /** What all scenarios have in common. */
  readonly #fixed: Partial<ScenarioFile>;
  readonly #seed: number | undefined;
  readonly #stories = new WeakMap<ClusterCase, string>();
  readonly #images = new EmptyImages();
  #traceFile: string | null;
  /**
   * An error that ends the test without shrinking. A function that never returns would cost its whole time limit in every step of
   * shrinking.
   */
  #fatal: Error | null = null;

  /** @param seed fast-check's seed, if it is known @throws ScenarioError if the test is not valid */
  constructor(test: AnyTest, seed?: number) {
    const misplaced = parameterKeys.find((key) => Object.hasOwn(test ?? {}, key));
    if (misplaced !== undefined)
      throw new ScenarioError(
        misplaced,
        "is a parameter of fast-check; put it in the second argument of assertCluster or fc.assert",
      );
    readObject(test, "", [...moduleKeys, ...testKeys]);
    const {
      schema,
      transactions,
      maxTransactions = 10,
      cluster,
      checks = [],
      wholeNodes,
      shrinkMs = 20_000,
      trace,
      ...rest
    } = test as ClusterTest<Any, Any>;
    const module = withProgramFiles(readModule(rest), callersFolder(new Error("here").stack ?? ""));
    const hasProtocol = module.protocol !== undefined;
    const isDriven = (module.workload ?? module.clients ?? module.programs) !== undefined;
    const needsNoSchema = hasProtocol || (module.programs !== undefined && schema === undefined);
    const tables = needsNoSchema
      ? {}
      : { schema: statementsOf(required(schema, "schema") as string) };
    if (!(isDriven && transactions === undefined) && !isArbitrary(transactions))
      throw new ScenarioError("transactions", "must be an arbitrary, such as fc.constantFrom(…)");
    this.hasPrograms =
      module.programs !== undefined || (!hasProtocol && samplesOf(transactions).some(isAsync));
    const needsWhole = this.hasPrograms || wholeDefaultsOf(module).wholeNodes === true;
    const isWhole = readBoolean(wholeNodes ?? needsWhole, "wholeNodes");
    if (needsWhole && !isWhole)
      throw new ScenarioError(
        "wholeNodes",
        "the test's programs or settings need them; remove the key",
      );
    this.#module = this.hasPrograms ? { programs: {}, ...module } : module;
    this.#fixed = { ...tables, ...((isWhole || wholeNodes === false) && { wholeNodes: isWhole }) };
    readChecks(checks);
    this.#checks = checks;
    this.#seed = seed;
    this.#traceFile = trace === undefined ? null : resolve(readString(trace, "trace"));
    if (cluster !== undefined && !isArbitrary(cluster))
      withModule(defineScenario({ ...(cluster as ScenarioFile), ...this.#fixed }), this.#module);
    if (cluster === undefined) checkStarts(module);
    const drawnClusters = arbitraryOf(cluster ?? this.#usualClusters());
    this.mustAwait =
      hasProtocol || isWhole || samplesOf(drawnClusters).some((one) => one?.wholeNodes === true);
    const maxLength = readInteger(maxTransactions, "maxTransactions", 1, 10_000);
    const plans = transactions === undefined ? fc.constant([]) : plansOf(transactions, maxLength);
    this.arbitrary = new LimitedShrinking(
      fc.tuple(plans, drawnClusters).map(([list, drawn]) => this.#caseOf(list, drawn)),
      readInteger(shrinkMs, "shrinkMs", 0, 86_400_000),
    );
    this.tally = new TestTally(this.#module, checks.length > 0 && !hasProtocol);
  }

  /** Runs a case. Rejects if it fails. */
  async run(one: ClusterCase): Promise<void> {
    const hasAsync = one.transactions.some(({ transaction }) => isAsync(transaction));
    const isWhole = this.#fixed.wholeNodes ?? (one.cluster.wholeNodes === true || hasAsync);
    if (!isWhole) return await allowAwait(() => this.runAtOnce(one));
    const { loadWholeNodes, withWholeStores } = await import("../whole/stores.ts");
    await loadWholeNodes();
    await allowAwait(() => withWholeStores((stores) => this.runAtOnce(one, stores)));
  }

  /** Runs a case synchronously. @throws if it fails */
  runAtOnce(one: ClusterCase, wholeStores?: StoreFactory): void {
    if (this.#fatal !== null) throw this.#fatal;
    const scenario = defineScenario({ name: "test", ...one.cluster, ...this.#fixed });
    const hasProtocol = this.#module.protocol !== undefined;
    const clients = new TransactionClients(one, scenario, hasProtocol);
    const lines: string[] = [];
    const stores =
      hasProtocol || wholeStores ? undefined : storesFrom(this.#images, {}, fastFolder(0));
    let run: Run;
    let result: RunResult;
    try {
      run = createRun(scenario, {
        seed: scenario.seed ?? "0",
        use: clients.addedTo(this.#module),
        checks: this.#checks,
        storeFactory: wholeStores ?? stores,
        trace: (line) => void lines.push(line),
      });
      run.step(Infinity);
      result = run.result();
      if (!clients.isSkipped) this.tally.add(result, run, clients);
    } catch (error) {
      this.#fatal = error as Error;
      this.arbitrary.stop();
      throw error;
    } finally {
      stores?.dispose();
    }
    fc.pre(!clients.isSkipped);
    const why = whyFailed(excused(result));
    if (why === null) return;
    const warnings = (result.warnings ?? []).map((text) => `warning: ${text}`);
    this.#tell(one, why, [...shortStory(run, lines, result.violations[0]), ...warnings], lines);
    throw new Error(why);
  }

  #usualClusters(): fc.Arbitrary<ScenarioFile> {
    if (!this.hasPrograms) return clustersWith(clientAims, usualDurationMs);
    // Locks need three voters.
    const minNodes = Math.max(3, hostsNeeded(this.#module.programs));
    return clustersWith(programAims, programDurationMs, {
      minNodes,
      kinds: [...usualKinds, ...programKinds],
    });
  }

  #caseOf(transactions: ClusterCase["transactions"], cluster: ScenarioFile): ClusterCase {
    const plain = { cluster, transactions };
    const describe = (): string => this.#stories.get(one) ?? fc.stringify(plain);
    const one: ClusterCase = Object.defineProperty({ ...plain }, fc.toStringMethod, {
      value: describe,
    });
    return one;
  }

  /** Keeps a failure's summary and trace. Each overwrites the one before: the last is the smallest. */
  #tell(one: ClusterCase, why: string, story: readonly string[], trace: readonly string[]): void {
    const file = (this.#traceFile ??= join(
      mkdtempSync(join(tmpdir(), "patina-failure-")),
      "trace.ndjson",
    ));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, trace.join(""));
    const lines = [...story, `to watch it: npx patina replay ${file}`];
    const text = `\n${lines.map((line) => `  ${line}\n`).join("")}`;
    this.#stories.set(one, text);
    const ofSeed = this.#seed === undefined ? "" : ` with { seed: ${this.#seed} }`;
    this.arbitrary.failed(`A case has failed${ofSeed}: ${why.split("\n")[0]}${text}`);
  }
}

/** @throws ScenarioError if a program would start after the end of a default case */
function checkStarts({ programs = {} }: SimModule): void {
  for (const [name, program] of Object.entries(programs)) {
    const { atMs = 0 } = optionsOf(program);
    if (atMs > programDurationMs)
      throw new ScenarioError(
        `programs.${name}.atMs`,
        `${atMs} is after durationMs, ${programDurationMs}; start it sooner, or give cluster a longer durationMs`,
      );
  }
}

/** Not `fc.sample`, which returns a promise since fast-check 5. */
function samplesOf<T>(arbitrary: fc.Arbitrary<T> | undefined): T[] {
  if (arbitrary === undefined) return [];
  const rng = createRng("samples");
  const next = (): number => rng.uint32() | 0;
  // Early releases of fast-check 4 call `unsafeNext`.
  const source = { next, unsafeNext: next, clone: () => source, jump() {}, getState: () => [] };
  const random = new fc.Random(source);
  return Array.from({ length: sampled }, () => arbitrary.generate(random, undefined).value);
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
