/**
 * Tests the laws of a custom merge policy. Many joins are lawful only for states with a common history, so fast-check
 * draws the history: three replicas that edit a cell and merge each other's.
 */
import * as fc from "fast-check";
import {
  checkedResult,
  type CustomPolicy,
  forPolicy,
  type PolicyValue,
} from "../../../core/crdt/custom-policy.ts";
import { valuesEqual } from "../../../core/crdt/value.ts";

/** Replica `at` merges the value of replica `from`, or edits its own if that is null. */
interface Step {
  readonly at: number;
  readonly from: number | null;
  readonly picks: readonly number[];
}

const replica = fc.nat(2);
const histories: fc.Arbitrary<Step[]> = fc.array(
  fc.record({
    at: replica,
    from: fc.option(replica, { freq: 2 }),
    picks: fc.array(fc.nat(), { size: "max", maxLength: 16 }),
  }),
  { size: "max", maxLength: 24 },
);

/**
 * Tests that a policy's `join` is idempotent, commutative and associative, on values that its `edit` makes.
 * @param options fast-check's seed, and the number of histories (default 200)
 * @throws Error with the smallest counterexample that shrinking finds
 */
export async function assertLaws(
  policy: CustomPolicy,
  options: { readonly seed?: number; readonly numRuns?: number } = {},
): Promise<void> {
  if (policy.edit === undefined) throw new Error("the policy has no edit function to make values");
  const property = fc.asyncProperty(histories, async (steps) => replay(policy, steps));
  // fast-check 5 has no synchronous runner. Its own message lists the history, which says less than the values.
  await fc.assert(property, { numRuns: 200, ...options }).catch((error: unknown) => {
    throw (error as Error).cause ?? error;
  });
}

function replay(policy: CustomPolicy, steps: readonly Step[]): void {
  const join: Join = (a, b) =>
    call("join", { a, b }, () => policy.join(forPolicy(a), forPolicy(b)));
  const states: (PolicyValue | null)[] = [null, null, null];
  for (const [n, { at, from, picks }] of steps.entries()) {
    const value = states[at] ?? null;
    let drawn = 0;
    const pick = (count: number): number => (picks[drawn++] ?? 0) % count;
    const edit = () => policy.edit?.(value === null ? null : forPolicy(value), pick, n + 1);
    const written = from === null ? call("edit", { value }, edit) : (states[from] ?? null);
    if (written === null) continue;
    const a = join(value ?? written, written);
    states[at] = a;
    const [b, c] = [states[(at + 1) % 3] ?? a, states[(at + 2) % 3] ?? a];
    checkLaws(join, a, b, c);
    // A stale write may also arrive after its successor.
    if (value !== null) checkLaws(join, value, a, c);
  }
}

type Join = (a: PolicyValue, b: PolicyValue) => PolicyValue;
type Named = Readonly<Record<string, PolicyValue | null>>;

function checkLaws(join: Join, a: PolicyValue, b: PolicyValue, c: PolicyValue): void {
  const equal = (law: string, given: Named, sides: Named): void => {
    const [left = null, right = null] = Object.values(sides);
    if (!valuesEqual(left, right))
      throw counterexample(`join is not ${law}`, { ...given, ...sides });
  };
  equal("idempotent", {}, { a, "join(a, a)": join(a, a) });
  const ab = join(a, b);
  equal("commutative", { a, b }, { "join(a, b)": ab, "join(b, a)": join(b, a) });
  equal(
    "associative",
    { a, b, c },
    { "join(join(a, b), c)": join(ab, c), "join(a, join(b, c))": join(a, join(b, c)) },
  );
}

function call(name: string, given: Named, run: () => unknown): PolicyValue {
  try {
    return checkedResult(run());
  } catch (error) {
    throw counterexample(`${name} failed: ${String(error)}`, given);
  }
}

function counterexample(what: string, values: Named): Error {
  const lines = Object.entries(values).map(
    ([name, value]) =>
      `  ${name} = ${typeof value === "string" ? `'${value}'` : fc.stringify(value)}`,
  );
  return new Error([what, ...lines].join("\n"));
}
