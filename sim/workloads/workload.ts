/** Types and helpers for workloads (simulated clients and their checker). See `docs/reference/workloads-and-measures.md`. */
import type { Operation, Verdict } from "../history/operation.ts";
import type { Random } from "../protocol/api.ts";
import type { PlannedCall } from "../scenario/scenario.ts";

/** The built-in workloads: clients and a checker for a protocol of your own. */
export type WorkloadName = "unique-ids" | "broadcast" | "counter" | "set" | "log" | "kv" | "lock";

/** A built-in workload with its options. */
export interface WorkloadOptions {
  readonly name: WorkloadName;
  /** How many clients run. Default: four that move, and one that stays at each of up to five nodes. */
  readonly clients?: number;
  /** The mean pause between a client's calls. By default, bursts and lulls alternate. */
  readonly pauseMs?: number;
  /** How long a client waits for a reply. Default: 1000, but 200 for two of the clients. */
  readonly timeoutMs?: number;
  /** `kv`, `lock`: the number of keys. Default: 3 for `kv`, 1 for `lock`. */
  readonly keys?: number;
  /** `kv`: false for a store without compare-and-set. */
  readonly cas?: boolean;
  /** `counter`: also adds negative numbers. */
  readonly decrements?: boolean;
  /** `set`: also removes elements. */
  readonly removes?: boolean;
  /** `set`: also removes elements and adds them again. An add wins over a remove that has not seen it. */
  readonly addWins?: boolean;
  /** `log`: a read may return an old prefix of the log. */
  readonly staleReads?: boolean;
  /** `lock`: a lock expires, at the earliest this long after it was asked for. */
  readonly leaseMs?: number;
  /** `lock`: false if holders may overlap, so that only their fencing tokens are checked. */
  readonly exclusive?: boolean;
}

export type Request = PlannedCall["request"];

/** Work that takes virtual time. It yields functions that begin a wait. */
export type Waits<Result = void> = Generator<(resume: () => void) => void, Result, void>;

/** What a client of a workload can do. */
export interface Session {
  readonly rng: Random;
  /** The calls of all clients that have ended, in that order. */
  readonly ended: readonly Operation[];
  /** A positive number that no other call of the run uses. */
  unique(): number;
  /** Asks `node`, or else the node that this client prefers. */
  ask(request: Request, node?: number): Waits<Operation>;
  sleep(ms: number): Waits;
}

export type ReplyShape = readonly [description: string, fits: (reply: unknown) => boolean];

/** False and objects are not accepted, because they are often meant as errors. */
export const anAck: ReplyShape = [
  'nothing, true, "ok" or a number',
  (reply) => reply === null || reply === true || reply === "ok" || typeof reply === "number",
];
export const aList: ReplyShape = ["a list of values", Array.isArray];
export const aBoolean: ReplyShape = ["true or false", (reply) => typeof reply === "boolean"];

/** A workload's requests and checks. The checks must hold for any subset of the requests, since shrinking removes calls. */
export interface Workload {
  /** The form of a valid reply to each op. The op `read` changes nothing. */
  readonly replies: Readonly<Record<string, ReplyShape>>;
  /** The reads that together show all data. */
  readonly reads: readonly Request[];
  /** Whether a write needs only the node that takes it, and so may be lost with that node's disk. */
  readonly isLocal?: boolean;
  /** Makes one change. */
  write(session: Session): Waits<unknown>;
  /** Tries to make a change after the faults, without hiding their damage. Returns whether it succeeded. */
  probe(session: Session): Waits<boolean>;
  /** Whether a successful call gave the checker something to check. By default, all but reads do. */
  readonly isChange?: (call: Done) => boolean;
  /** What must hold of every history. */
  check(operations: readonly Operation[]): Verdict;
  /** What must hold of the last read on each node, sooner or later. Absent if reads are never stale. */
  readonly settled?: (operations: readonly Operation[], last: readonly Operation[]) => Verdict;
}

export const holds: Verdict = { verdict: "ok" };

/** An operation that succeeded, and so has an end. */
export type Done = Operation & { readonly end: number };

export function succeeded(operations: readonly Operation[], op: string): Done[] {
  return operations.filter((one): one is Done => one.op === op && one.outcome === "ok");
}

/** `write` and `probe` for a workload whose changes are single requests. */
export function writing(request: (session: Session) => Request): Pick<Workload, "write" | "probe"> {
  function* write(session: Session): Waits<boolean> {
    return (yield* session.ask(request(session))).outcome === "ok";
  }
  return { write, probe: write };
}

export function keyNames(count: number): string[] {
  return Array.from({ length: count }, (_, i) => "xyz"[i] ?? `k${i}`);
}

/** Two operations of which the first ended before the second began, but has the higher rank; null if there are none. */
export function inversion(ranks: ReadonlyMap<Operation, number>): [Operation, Operation] | null {
  let earliest: Done | null = null;
  // Among equal ranks the later start comes first, so that they never form a pair.
  for (const [one] of [...ranks].sort(([a, x], [b, y]) => y - x || b.start - a.start)) {
    if (earliest !== null && earliest.end < one.start) return [earliest, one];
    if (one.outcome !== "ok") continue;
    if (earliest === null || (one as Done).end < earliest.end) earliest = one as Done;
  }
  return null;
}
