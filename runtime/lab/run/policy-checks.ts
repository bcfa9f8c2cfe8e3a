/** Checks the CRDT laws of a user's merge policy on given values. Each check throws an error with its counterexample. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import {
  checkedResult,
  type CustomPolicy,
  equalBy,
  forPolicy,
  type PolicyValue,
} from "../../../core/crdt/custom-policy.ts";
import { valuesEqual } from "../../../core/crdt/value.ts";
import { counterexample, type Named } from "./policy-counterexample.ts";

/** A function of the policy has thrown, or has returned the wrong type. */
class Refusal extends Error {}

/** Remembers its joins, since the laws ask for many of them repeatedly. Use a new one for each history. */
export class PolicyChecks {
  readonly #policy: CustomPolicy;
  readonly #joins = new Map<string, PolicyValue>();

  constructor(policy: CustomPolicy) {
    this.#policy = policy;
  }

  edit(value: PolicyValue | null, pick: (count: number) => number, id: number): PolicyValue {
    const copy = value === null ? null : forPolicy(value);
    return this.#call("edit", { value }, () => checkedResult(this.#policy.edit?.(copy, pick, id)));
  }

  join(a: PolicyValue, b: PolicyValue): PolicyValue {
    const key = `${keyOf(a)}${keyOf(b)}`;
    return getOrAdd(this.#joins, key, () => this.#joinAnew(a, b));
  }

  equal(a: PolicyValue, b: PolicyValue): boolean {
    return this.#call("equal", { a, b }, () => equalBy(this.#policy, a, b));
  }

  /** Checks idempotence, commutativity and associativity on values that cells hold. */
  checkStates(a: PolicyValue, b: PolicyValue, c: PolicyValue): void {
    this.#expectEqual("join is not idempotent", {}, { a, "join(a, a)": this.join(a, a) });
    this.checkCommutative(a, b);
    this.#checkAssociative(a, b, c);
    if (valuesEqual(a, b) || !this.equal(a, b)) return;
    // A node keeps only one of two equal writes.
    const sides = { "join(a, c)": this.join(a, c), "join(b, c)": this.join(b, c) };
    this.#expectEqual("equal(a, b) is true, but they merge differently", { a, b, c }, sides);
  }

  /**
   * Checks the laws on what a client writes to a cell that holds `value`, while another node holds `other`. A write may be a mere
   * change: it needs no canonical form, and a policy may refuse it without the state that it builds on.
   */
  checkWrite(value: PolicyValue, written: PolicyValue, other: PolicyValue): void {
    unlessRefused(() => this.checkCommutative(value, written));
    unlessRefused(() => this.#checkAssociative(other, written, value));
    this.checkRetry(value, written);
  }

  /** Writing `b` a second time changes nothing. */
  checkRetry(a: PolicyValue, b: PolicyValue): void {
    const once = this.join(a, b);
    const sides = { "join(a, b)": once, "join(join(a, b), b)": this.join(once, b) };
    this.#expectEqual("join is not idempotent", { a, b }, sides);
  }

  /** Two calls of `join` must give the same bytes, since nodes compare their rows by bytes, whatever `equal` says. */
  checkDeterministic(a: PolicyValue, b: PolicyValue): void {
    const [first, second] = [this.join(a, b), this.#joinAnew(a, b)];
    if (valuesEqual(first, second)) return;
    const sides = { "join(a, b)": first, "join(a, b) again": second };
    throw new Error(counterexample(this.#policy, "join is not deterministic", { a, b }, sides));
  }

  checkShow(value: PolicyValue): void {
    if (this.#policy.show === undefined) return;
    this.#call("show", { value }, () => {
      const text: unknown = this.#policy.show?.(forPolicy(value));
      if (typeof text !== "string")
        throw new TypeError(`expected a string, but got ${typeof text}`);
    });
  }

  checkCommutative(a: PolicyValue, b: PolicyValue): void {
    const sides = { "join(a, b)": this.join(a, b), "join(b, a)": this.join(b, a) };
    this.#expectEqual("join is not commutative", { a, b }, sides);
  }

  #checkAssociative(a: PolicyValue, b: PolicyValue, c: PolicyValue): void {
    const sides = {
      "join(join(a, b), c)": this.join(this.join(a, b), c),
      "join(a, join(b, c))": this.join(a, this.join(b, c)),
    };
    this.#expectEqual("join is not associative", { a, b, c }, sides);
  }

  #expectEqual(what: string, given: Named, sides: Record<string, PolicyValue>): void {
    const [left, right] = Object.values(sides) as [PolicyValue, PolicyValue];
    if (this.equal(left, right)) return;
    const mayBeEncoding = this.#policy.equal === undefined && left instanceof Uint8Array;
    const hint = mayBeEncoding
      ? "\n  if these are one state in different bytes, give the policy equal(a, b)"
      : "";
    throw new Error(counterexample(this.#policy, what, given, sides) + hint);
  }

  #joinAnew(a: PolicyValue, b: PolicyValue): PolicyValue {
    return this.#call("join", { a, b }, () =>
      checkedResult(this.#policy.join(forPolicy(a), forPolicy(b))),
    );
  }

  #call<T>(name: string, given: Named, run: () => T): T {
    try {
      return run();
    } catch (error) {
      throw new Refusal(counterexample(this.#policy, `${name} failed: ${String(error)}`, given));
    }
  }
}

function unlessRefused(check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
}

function keyOf(value: PolicyValue): string {
  const text = value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : String(value);
  return `${typeof value} ${text.length} ${text}`;
}
