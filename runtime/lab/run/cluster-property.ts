/** A fast-check property that runs an application's programs or transactions, or a protocol, on a simulated cluster. */
import { randomInt } from "node:crypto";
import * as fc from "fast-check";
import type { Any } from "../../../sim/protocol/api.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { AnyTest, ClusterTest, ProtocolTest } from "./cluster-test.ts";
import { TestCases } from "./test-cases.ts";
import type { TestTally } from "./test-tally.ts";
import type { ClusterCase } from "./transactions.ts";

/** The result of `clusterProperty`, in the type that the installed version of fast-check has for properties. */
export type ClusterProperty = ReturnType<typeof fc.property<[ClusterCase]>>;

/** A property cannot tell which case is last, so it fails once this many (half the usual hundred) have tested nothing. */
const maxIdleCases = 50;
/** Fewer than fast-check's hundred, so that a test of programs ends within a minute. */
const programCases = 25;

/** A test with programs or whole nodes gives an asynchronous property. */
export function clusterProperty<Params = Record<string, never>, State = undefined>(
  test: Omit<ClusterTest<Params, State>, "sometimes"> &
    ({ readonly programs: object } | { readonly wholeNodes: true }),
): ReturnType<typeof fc.asyncProperty<[ClusterCase]>>;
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
  const cases = new TestCases(test);
  const { tally } = cases;
  let report: NodeJS.Immediate | undefined;
  let hasFailed = false;
  const begin = (): void => {
    clearImmediate(report);
    if (!hasFailed && tally.cases >= maxIdleCases && tally.problem !== null)
      throw new Error(tally.problem);
  };
  const failed = (error: unknown): never => {
    hasFailed ||= !fc.PreconditionFailure.isFailure(error);
    throw error;
  };
  const end = (): void => {
    // fast-check goes on without returning to the event loop, so only the last case reports.
    if (!hasFailed) report = setImmediate(() => tellGaps(tally));
  };
  if (cases.mustAwait) {
    return fc.asyncProperty(cases.arbitrary, (one) => {
      begin();
      return cases.run(one).catch(failed).finally(end);
    });
  }
  return fc.property(cases.arbitrary, (one) => {
    begin();
    try {
      cases.runAtOnce(one);
    } catch (error) {
      failed(error);
    } finally {
      end();
    }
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
  // The first failure is told with its seed, which fast-check would keep to itself until the end.
  const seed = parameters?.seed ?? fc.readConfigureGlobal().seed ?? randomInt(2 ** 31);
  const cases = new TestCases(test, seed);
  const { tally } = cases;
  const numRuns =
    parameters?.numRuns ??
    fc.readConfigureGlobal().numRuns ??
    (cases.hasPrograms ? programCases : undefined);
  const property = fc.asyncProperty(cases.arbitrary, (one) => cases.run(one));
  try {
    await fc.assert(property, { ...parameters, seed, ...(numRuns !== undefined && { numRuns }) });
  } catch (error) {
    const { cause, message } = error as Error;
    // No drawn value is to blame for these.
    if (cause instanceof ScenarioError && /^(setup|programs)\b/.test(cause.path ?? "")) {
      const lacksSchema =
        cause.path === "setup" && !("schema" in test && test.schema !== undefined);
      throw lacksSchema ? new ScenarioError("", `${cause.message}; the test has no schema`) : cause;
    }
    // The test itself is wrong, as with a drawn cluster that is not valid. Some reporters show no cause.
    throw cause instanceof ScenarioError
      ? new ScenarioError("", `${cause.message}\n${message}`)
      : error;
  }
  if (tally.problem !== null) throw new Error(tally.problem);
  tellGaps(tally);
}

/** Warns of what a passing test has not covered. */
function tellGaps({ problem, warning, neverSeen }: TestTally): void {
  const text = problem ?? warning;
  if (text !== null) process.emitWarning(text, "PatinaWarning");
  if (problem !== null || neverSeen.length === 0) return;
  const lines = neverSeen.map((outcome) => `  ${outcome}\n`);
  process.stderr.write(`The test has passed, but no case had:\n${lines.join("")}`);
}
