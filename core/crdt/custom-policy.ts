/**
 * Merge policies that a user's module defines by a join: state-based CRDTs (Shapiro et al., SSS 2011). The host installs
 * them for its whole thread, since every store that it opens, copies included, must merge alike.
 */
import { isObject } from "../base/is-object.ts";
import { normalise } from "./affinity.ts";
import { OpError } from "./op-values.ts";
import type { ColumnSchema } from "./schema.ts";
import { isReal, type Value, valuesEqual } from "./value.ts";

/** What a column with a custom policy holds, besides NULL. */
export type PolicyValue = string | number | bigint | Uint8Array;

/** A state-based CRDT, as the merge policy of columns that are declared with `patina: merge NAME`. */
export interface CustomPolicy<V extends PolicyValue = PolicyValue> {
  /**
   * Must be commutative, associative and idempotent, and give the same bytes whenever it gets the same arguments.
   * Never gets NULL. Throw to refuse a value.
   */
  join(a: V, b: V): V;
  /** Whether two values with different bytes are the same state, including its history. Default: they never are. */
  equal?(a: V, b: V): boolean;
  /** The value as counterexamples and the visualizer show it. */
  show?(value: V): string;
  /**
   * For tests: what a client might write to a cell that holds `value`.
   * @param pick draws an integer from 0 to `count` − 1
   * @param id a positive integer that no other edit has
   */
  edit?(value: V | null, pick: (count: number) => number, id: number): V;
  /** Writes made with another version wait in quarantine. Default on a real node: a hash of the module's files. */
  readonly version?: string;
  /** Other versions, whose joins give the same results. */
  readonly accepts?: readonly string[];
}

/** Policies by name. */
export type CustomPolicies = Readonly<Record<string, CustomPolicy>>;

export const policyName = /^[a-z][a-z0-9_]{0,39}$/;

/** What is wrong with a module's `policies`; null if nothing is. */
export function whyNotPolicies(given: unknown): string | null {
  if (!isObject(given)) return "policies must be an object such as { tags: { join(a, b) { … } } }";
  const isVersion = (one: unknown) => typeof one === "string" && /^[\w.-]{1,40}$/.test(one);
  for (const [name, policy] of Object.entries(given)) {
    const path = `policies.${name}`;
    if (!policyName.test(name))
      return `${path}: a name has up to 40 lower-case letters, digits and _`;
    const members = isObject(policy) ? policy : {};
    const { join, equal, show, edit, version = "1", accepts = [], ...rest } = members;
    const [unknown] = Object.keys(rest);
    // An instance of a class may have fields of its own.
    if (unknown !== undefined && members.constructor?.name === "Object")
      return `${path}: unknown key ${unknown}; use join, equal, show, edit, version or accepts`;
    for (const [key, member] of Object.entries({ join, equal, show, edit })) {
      if (member === undefined && key !== "join") continue;
      if (typeof member !== "function") return `${path}.${key} must be a function`;
      if (member.constructor.name.startsWith("Async"))
        return `${path}: its functions must not be async`;
    }
    if (!isVersion(version)) return `${path}.version must be a short word in quotes, such as "1.0"`;
    if (!Array.isArray(accepts) || !accepts.every(isVersion))
      return `${path}.accepts must be a list of versions, such as ["1.0"]`;
  }
  return null;
}

/** The policy as a plain object. Spreading an instance of a class would lose its methods and getters. */
export function plainPolicy(policy: CustomPolicy): CustomPolicy {
  const { version, accepts } = policy;
  return {
    join: policy.join.bind(policy),
    ...(policy.equal && { equal: policy.equal.bind(policy) }),
    ...(policy.show && { show: policy.show.bind(policy) }),
    ...(policy.edit && { edit: policy.edit.bind(policy) }),
    ...(version !== undefined && { version }),
    ...(accepts && { accepts }),
  };
}

let installed: ReadonlyMap<string, CustomPolicy> = new Map();

/** Replaces the policies of all stores on this thread. */
export function installPolicies(policies: CustomPolicies): void {
  installed = new Map(Object.entries(policies));
}

export function installedVersions(): { policy: string; version: string }[] {
  return [...installed].map(([policy, { version = "" }]) => ({ policy, version }));
}

/** The labels (`labelOf`) of all versions that the installed policies merge. */
export function acceptedLabels(): string[] {
  return [...installed].flatMap(([name, { version, accepts = [] }]) =>
    [version, ...accepts].map((one) => `${name} ${one}`),
  );
}

/**
 * The prefix of each reason for a quarantine that the node's modules cause. Quarantines store reasons as text, so it must not
 * change.
 */
const faultPrefix = "merge policy ";

/** Whether a version that is quarantined for this reason needs another module, rather than another schema. */
export function isPolicyFault(why: string): boolean {
  return why.startsWith(faultPrefix);
}

/** A policy is not loaded, has thrown, or has broken a law. */
export class PolicyError extends OpError {
  override name = "PolicyError";

  constructor({ name, customPolicy }: ColumnSchema, what: string) {
    super("SQLITE_MISMATCH", `${faultPrefix}${customPolicy} of column ${name} ${what}`);
  }
}

/** @throws PolicyError */
function installedFor(column: ColumnSchema): CustomPolicy {
  const policy = installed.get(column.customPolicy ?? "");
  if (policy !== undefined) return policy;
  throw new PolicyError(column, "is not loaded here; add its file to db.merge_modules");
}

/** The join by the column's policy. NULL is the least value. @throws PolicyError */
export function joinValues(column: ColumnSchema, a: Value, b: Value): Value {
  if (a === null || b === null) return a ?? b;
  return callPolicy(column, (policy) => policy.join(forPolicy(a), forPolicy(b)));
}

/** A peer's value as a cell keeps it. Joining it with itself validates it. @throws PolicyError */
export function receivedValue(column: ColumnSchema, value: Value): Value {
  const joined = joinValues(column, value, value);
  // A policy with `equal` has no canonical form, so all nodes keep the actor's bytes.
  return value === null || installedFor(column).equal === undefined ? joined : value;
}

/** Whether two values of a column are one state. @throws PolicyError */
export function sameState(column: ColumnSchema, a: Value, b: Value): boolean {
  if (valuesEqual(a, b)) return true;
  if (a === null || b === null || column.customPolicy === undefined) return false;
  return guarded(column, (policy) => equalBy(policy, a, b));
}

/** True if the bytes are equal, or if the policy's `equal` says so. @throws whatever `equal` throws */
export function equalBy(
  policy: CustomPolicy,
  a: NonNullable<Value>,
  b: NonNullable<Value>,
): boolean {
  if (valuesEqual(a, b)) return true;
  if (policy.equal === undefined) return false;
  const verdict: unknown = policy.equal(forPolicy(a), forPolicy(b));
  if (typeof verdict === "boolean") return verdict;
  throw new TypeError(`expected true or false from equal, but got ${String(verdict)}`);
}

/** What `show` makes of a value. Null if there is none or it fails, since a faulty value must be reported too. */
export function shownBy(policy: CustomPolicy | undefined, value: Value): string | null {
  try {
    const text: unknown = value === null ? null : policy?.show?.(forPolicy(value));
    return typeof text === "string" ? text : null;
  } catch {
    return null;
  }
}

/** `shownBy` the column's policy. */
export function shownIn(column: ColumnSchema | undefined, value: Value): string | null {
  return shownBy(installed.get(column?.customPolicy ?? ""), value);
}

/** Runs the user's code, and converts its result for the column. @throws PolicyError */
export function callPolicy(column: ColumnSchema, run: (policy: CustomPolicy) => unknown): Value {
  return guarded(column, (policy) => normalise(checkedResult(run(policy)), column.affinity));
}

function guarded<T>(column: ColumnSchema, run: (policy: CustomPolicy) => T): T {
  const policy = installedFor(column);
  try {
    return run(policy);
  } catch (error) {
    throw new PolicyError(column, `failed: ${String(error).replace(/\s+/g, " ").slice(0, 200)}`);
  }
}

/** Blobs are copied, since a policy may change or keep them. */
export function forPolicy(value: NonNullable<Value>): PolicyValue {
  if (isReal(value)) return value.real;
  return value instanceof Uint8Array ? new Uint8Array(value) : value;
}

/** @throws TypeError unless a column can hold what a policy has returned */
export function checkedResult(result: unknown): PolicyValue {
  if (result instanceof Uint8Array) return new Uint8Array(result);
  if (typeof result === "string" || typeof result === "bigint") return result;
  if (typeof result === "number" && !Number.isNaN(result)) return result;
  throw new TypeError(`expected a string, a number or a Uint8Array, but got ${String(result)}`);
}

/** What a local write tells its receivers (CR33): "NAME VERSION", or only the name if no join made the value. */
export function labelOf(column: ColumnSchema, value: Value): string {
  const version = value === null ? undefined : installedFor(column).version;
  return `${column.customPolicy}${version === undefined ? "" : ` ${version}`}`;
}

/** Why a write with this label cannot be merged into the column; null if it can. @throws PolicyError */
export function whyOtherPolicy(column: ColumnSchema, label = ""): string | null {
  const [name, theirs] = label.split(" ");
  if (name !== column.customPolicy) {
    const written = name === "" ? "a built-in merge policy" : `merge policy ${name}`;
    return `column ${column.name} was written with ${written}, but has ${column.customPolicy ?? column.policy} here`;
  }
  if (theirs === undefined) return null;
  const { version, accepts = [] } = installedFor(column);
  if (theirs === version || accepts.includes(theirs)) return null;
  return `${faultPrefix}${name} has version ${version} here, not ${theirs}; load the same module on all nodes, or add "${theirs}" to its accepts`;
}
