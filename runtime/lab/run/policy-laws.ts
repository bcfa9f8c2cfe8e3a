/**
 * Tests the laws of a custom merge policy. Many joins are lawful only for states with a common history, so fast-check
 * draws the history: three replicas that edit a cell and merge each other's. Histories begin with empty cells, and then
 * with ever larger values, since sketches and compacting CRDTs change their method at some size.
 */
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import type { CustomPolicy, PolicyValue } from "../../../core/crdt/custom-policy.ts";
import { valuesEqual } from "../../../core/crdt/value.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { PolicyChecks } from "./policy-checks.ts";

/** Replica `at` merges the value of replica `from`, or edits its own if that is null. */
interface Step {
  readonly at: number;
  readonly from: number | null;
  readonly picks: readonly number[];
  /** Chooses the one pick in which a concurrent edit differs. */
  readonly varied: number;
}

/** What the three replicas hold after some number of edits. */
interface Start {
  readonly states: readonly (PolicyValue | null)[];
  readonly edits: number;
}

export interface LawsTested {
  readonly edits: number;
  readonly largestBytes: number;
}

const replica = fc.nat(2);
const step: fc.Arbitrary<Step> = fc.record({
  at: replica,
  from: fc.option(replica, { freq: 2 }),
  picks: fc.array(fc.nat(), { size: "max", maxLength: 16 }),
  varied: fc.nat(15),
});

/** Policies that need `equal` load a whole document for each call, which costs far more than a small join. */
const usualRuns = { byBytes: 200, byEqual: 40 };
/** Shrinking tries at most this many candidates, since each may load a hundred documents. Further candidates pass untried. */
const maxShrinks = 300;
const maxSteps = { small: 24, large: 8 };
/** For each history asked for: the edits by which values grow, the bytes that those may read, and the histories at each size. */
const growthPerRun = { edits: 10, bytes: 50_000, histories: 1 / 50 };
/** Binary formats are compact, so one of their bytes stands for more work than a byte of text. */
const binaryWeight = 5;
/** The share of shrinking edits that is kept. With all, a set would stay small; with none, a value could never compact. */
const shrinkingEditsKept = 1 / 4;

/**
 * Tests that a policy's `join` is deterministic, idempotent, commutative and associative, on the values that its `edit`
 * returns and on their joins, small and large.
 * @param options fast-check's seed, and the number of histories (default 200, or 40 if the policy has `equal`). Large
 * values are made by up to ten times as many edits.
 * @throws Error with the smallest counterexample that shrinking finds
 */
export async function assertLaws(
  policy: CustomPolicy,
  options: { readonly seed?: number; readonly numRuns?: number } = {},
): Promise<void> {
  await testPolicy(policy, options);
}

/** Runs the same tests as `assertLaws`, and returns how many edits were made and how large the values grew. */
export async function testPolicy(
  policy: CustomPolicy,
  options: Parameters<typeof assertLaws>[1] = {},
): Promise<LawsTested> {
  if (policy.edit === undefined) throw new Error("the policy has no edit function to make values");
  const { seed = Date.now(), numRuns = usualRuns[policy.equal ? "byEqual" : "byBytes"] } = options;
  await search(policy, { states: [], edits: 0 }, maxSteps.small, { seed, numRuns });
  const tested = { edits: 0, largestBytes: 0 };
  for await (const start of grow(policy, seed, numRuns)) {
    await search(policy, start, maxSteps.large, {
      seed: seed + start.edits,
      numRuns: Math.ceil(numRuns * growthPerRun.histories),
    });
    tested.edits = start.edits;
    tested.largestBytes = Math.max(tested.largestBytes, ...start.states.map(bytesOf));
  }
  return tested;
}

async function search(
  policy: CustomPolicy,
  start: Start,
  maxLength: number,
  options: { readonly seed: number; readonly numRuns: number },
): Promise<void> {
  let replaysLeft = options.numRuns + maxShrinks;
  const property = fc.asyncProperty(fc.array(step, { size: "max", maxLength }), async (steps) => {
    if (replaysLeft-- <= 0) return;
    // Libraries in WebAssembly free their memory in finalizers, which run between tasks.
    await setImmediate();
    replay(new PolicyChecks(policy), start, steps);
  });
  // fast-check 5 has no synchronous runner. Its own message lists the history, which says less than the values.
  await fc.assert(property, options).catch((error: unknown) => {
    throw (error as Error).cause ?? error;
  });
}

function replay(checks: PolicyChecks, start: Start, steps: readonly Step[]): void {
  const states = [...start.states];
  for (const [n, { at, from, picks, varied }] of steps.entries()) {
    const value = states[at] ?? null;
    const pick = pickerOf(picks);
    const written =
      from === null ? checks.edit(value, pick, start.edits + n + 1) : (states[from] ?? null);
    if (written === null) continue;
    const a = checks.join(value ?? written, written);
    states[at] = a;
    const [b, c] = [states[(at + 1) % 3] ?? a, states[(at + 2) % 3] ?? a];
    checks.checkDeterministic(a, b);
    checks.checkStates(a, b, c);
    checks.checkShow(a);
    if (from === null && pick.drawn > 0) {
      // Independent edits seldom tie, as on a timestamp, so this one repeats all choices but one.
      const index = varied % pick.drawn;
      const others = [...picks];
      others[index] = (picks[index] ?? 0) + 1;
      const rival = checks.edit(value, pickerOf(others), start.edits + steps.length + n + 1);
      checks.checkCommutative(a, checks.join(value ?? rival, rival));
    }
    if (value === null) continue;
    // A stale write may also arrive after its successor.
    checks.checkStates(value, a, c);
    if (from === null) checks.checkWrite(value, written, b);
  }
}

/** The `pick` of an edit, which takes its choices from a list and counts them. */
function pickerOf(picks: readonly number[]): { (count: number): number; drawn: number } {
  const pick = (count: number): number => (picks[pick.drawn++] ?? 0) % count;
  pick.drawn = 0;
  return pick;
}

/**
 * Two replicas edit apart, and merge whenever the number of edits has grown by half. Yields their values before each
 * merge. The third replica is empty, so that histories join large values with small ones too.
 */
async function* grow(policy: CustomPolicy, seed: number, numRuns: number): AsyncGenerator<Start> {
  const rng = createRng(String(seed));
  const pick = (count: number): number => rng.uint32() % count;
  const maxEdits = numRuns * growthPerRun.edits;
  let bytesLeft = numRuns * growthPerRun.bytes;
  let edits = 0;
  const edited = (value: PolicyValue | null): PolicyValue => {
    const checks = new PolicyChecks(policy);
    const written = checks.edit(value, pick, ++edits);
    const next = checks.join(value ?? written, written);
    checks.checkRetry(value ?? written, written);
    bytesLeft -= bytesOf(next) * (next instanceof Uint8Array ? binaryWeight : 1);
    const shrinks = value !== null && bytesOf(next) < bytesOf(value);
    return shrinks && rng.unit() >= shrinkingEditsKept ? value : next;
  };
  const first = edited(null);
  let [base, hasChanged] = [first, false];
  const mayGrow = (goal: number): boolean => edits < Math.min(goal, maxEdits) && bytesLeft > 0;
  for (let goal = 16; mayGrow(goal); goal *= 1.5) {
    let [a, b] = [base, base];
    while (mayGrow(goal)) {
      if (edits % 2 === 0) a = edited(a);
      else b = edited(b);
      await setImmediate();
    }
    const checks = new PolicyChecks(policy);
    checks.checkStates(a, b, base);
    checks.checkStates(a, first, b);
    yield { states: [a, b, null], edits };
    base = checks.join(a, b);
    hasChanged ||= !checks.equal(first, base);
  }
  if (!hasChanged && !valuesEqual(first, base))
    throw new Error(`equal finds no change after ${edits} edits, so a cell would ignore them all`);
}

function bytesOf(value: PolicyValue | null): number {
  if (value === null) return 0;
  return typeof value === "string" || value instanceof Uint8Array ? Buffer.byteLength(value) : 8;
}
