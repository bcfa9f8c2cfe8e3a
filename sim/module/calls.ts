/** Carries out the calls of a module's clients: hands each to its node, answers as the HTTP API would, and lets faults strike it. */
import type { ActorId } from "../../core/base/ids.ts";
import { OpError } from "../../core/crdt/op-values.ts";
import { holdWritesMs } from "../../core/life-cycle/life-cycle.ts";
import type { CommitOutcome } from "../../core/node/store.ts";
import type { CallFaults, CallMoment } from "../faults/call-faults.ts";
import { commitUs } from "../host/costs.ts";
import type { SimNode } from "../host/node.ts";
import type { TaskFailure } from "../host/task.ts";
import { exactJson, parseExact } from "../scenario/json-values.ts";
import { OwnNode } from "../protocol/node.ts";
import { Unserved } from "../protocol/replies.ts";
import {
  at,
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
  ScenarioError,
} from "../scenario/json-reader.ts";
import { isMistake, isOfData } from "../measure/sql-errors.ts";
import type { SimWorld } from "../world/world.ts";
import type { Answer, Call, Failure, StatementResult, Success } from "./api.ts";
import { type CallLog, momentOf, type Request, success } from "./call-log.ts";
import { objectsOf, storeForm } from "./statements.ts";
import type { UserCode } from "../protocol/user-code.ts";
import { nodeOf, sqlStoreOf } from "./views.ts";
import { WholeNode } from "./whole-node.ts";

interface Pending {
  readonly call: Call;
  readonly node: SimNode;
  /** Whether the node has committed the call's write. */
  hasCommitted: boolean;
  readonly deliver: (answer: Answer) => void;
}

const defaultWaitMs = 5000;
/** A refused connection takes time too, so that a client that retries at once does not stop the clock. */
const refusalUs = 1000;
const dayMs = 86_400_000;

/** How often a write that is held looks whether its node has become ready. */
const heldPollMs = 10;

export class Calls {
  /** The first call whose statement is invalid regardless of the data. */
  mistake: { readonly call: Call; readonly error: string } | null = null;
  readonly #world: SimWorld;
  readonly #code: UserCode;
  readonly #log: CallLog;
  readonly #faults: CallFaults;
  readonly #pending = new Set<Pending>();

  constructor(world: SimWorld, code: UserCode, log: CallLog, faults: CallFaults) {
    this.#world = world;
    this.#code = code;
    this.#log = log;
    this.#faults = faults;
  }

  /** Starts a call. `deliver` is called once, in a later event. */
  begin(node: SimNode, request: Request, deliver: (answer: Answer) => void): void {
    const call = this.#log.begin(node.n, request);
    const pending: Pending = { call, node, hasCommitted: false, deliver };
    this.#pending.add(pending);
    const { timeoutMs } = call.options;
    if (timeoutMs !== undefined) {
      const late = failure(0, "timeout", `no answer from ${node.name} in ${timeoutMs} ms`, call);
      this.#world.after(timeoutMs * 1000, () =>
        this.#deliver(pending, late, pending.hasCommitted || undefined),
      );
    }
    const refusal = this.#refusal(node);
    if (refusal !== null) return this.#answer(pending, refusal, refusalUs);
    const { boot } = node;
    this.#underFaults(pending, "request", () => {
      if (node.boot !== boot || !node.up) return;
      if (node instanceof OwnNode) this.#request(pending, node);
      else if (node instanceof WholeNode) this.#send(pending, node);
      else if (call.op === "query") this.#read(pending);
      else this.#write(pending);
    });
  }

  /** Call when the node's process ends, which closes its clients' connections. */
  disconnect(node: SimNode): void {
    for (const pending of this.#pending) {
      if (pending.node !== node) continue;
      const lost = failure(0, "unreachable", `${node.name} went down`, pending.call);
      // Whether a whole node (the real node's code) has committed is known only from its answer.
      const committed = pending.hasCommitted || (node instanceof WholeNode ? undefined : false);
      this.#world.after(0, () => this.#deliver(pending, lost, committed));
    }
  }

  /** Calls `pass`, now or later, unless a fault breaks the connection. */
  #underFaults(pending: Pending, on: CallMoment["on"], pass: () => void): void {
    if (!this.#faults.isWaiting) return pass();
    const { call, node } = pending;
    const lose = (): void => {
      const lost = failure(0, "unreachable", `the connection to ${node.name} broke`, call);
      this.#world.after(refusalUs, () => this.#deliver(pending, lost, pending.hasCommitted));
    };
    this.#faults.reach(momentOf(call, on), { pass, lose });
  }

  /** Why the node refuses requests now; null if it accepts them. */
  #refusal(node: SimNode): Failure | null {
    if (!node.up) return failure(0, "unreachable", `${node.name} is down`);
    return node.leaving ? failure(503, "shutting_down", `${node.name} is stopping`) : null;
  }

  #request(pending: Pending, node: OwnNode): void {
    const reply = (value: unknown): void => {
      if (value instanceof Unserved) {
        if (value.redirect !== undefined) nodeOf(this.#world, value.redirect, "refusal.redirect");
        this.#answer(pending, unserved(value, pending.call));
        return;
      }
      const nothing = success([{ rows: [], rowsAffected: 0 }], node.actor, null);
      this.#answer(pending, { ...nothing, value: parseExact(exactJson(value, "reply")) });
    };
    const { client, data, options } = pending.call;
    const readOnly = options.readOnly === true;
    if (node.request({ client, data: exactJson(data, "request"), readOnly, reply })) return;
    this.#answer(pending, overloaded(node), refusalUs);
  }

  #send(pending: Pending, node: WholeNode): void {
    node.call(pending.call, (answer) => {
      if (!answer.ok) this.#noteMistake(pending, taskFailureOf(answer));
      pending.hasCommitted = answer.ok;
      this.#arrive(pending, answer);
    });
  }

  #write(pending: Pending, heldMs = 0): void {
    const { call, node } = pending;
    const why = node.waits?.lifeCycle.state.why ?? null;
    if (why !== null) {
      if (heldMs >= holdWritesMs) this.#answer(pending, failure(503, "shutting_down", why));
      else this.#later(pending, heldPollMs * 1000, () => this.#write(pending, heldMs + heldPollMs));
      return;
    }
    const { mustChange, wait, waitTimeoutMs = defaultWaitMs } = call.options;
    const results: StatementResult[] = [];
    const done = (outcome: CommitOutcome | TaskFailure): void => {
      if (outcome.type === "failed") {
        this.#fail(pending, outcome);
        return;
      }
      pending.hasCommitted = true;
      const { actor = node.actor, version = null } = outcome.chunks[0] ?? {};
      const written = success(results, actor, version);
      if (wait === undefined) {
        this.#answer(pending, written);
        return;
      }
      const latest =
        version ?? node.store?.holdings().find((one) => one.actor === actor)?.head ?? 0;
      const request = { actor, version: latest, peers: wait, timeoutMs: waitTimeoutMs };
      node.waits?.wait({ ...request, isOfClient: true }, (peers) => {
        const status = peers.applied < peers.wanted ? 202 : 200;
        this.#answer(pending, { ...written, status, peers });
      });
    };
    const isTaken = node.submit({
      type: "sql",
      statements: call.statements.map(storeForm),
      each: (rowsAffected, rows) => {
        if (mustChange === true && rowsAffected === 0) {
          throw new OpError(
            "NOTHING_CHANGED",
            "the statement changed no rows; the transaction was rolled back",
          );
        }
        results.push({ rows: objectsOf(rows), rowsAffected });
      },
      done,
    });
    if (!isTaken) this.#answer(pending, overloaded(node), refusalUs);
  }

  #read(pending: Pending): void {
    const { call, node } = pending;
    const { minVersion, waitTimeoutMs = defaultWaitMs } = call.options;
    const run = (): void => {
      const wallMs = node.clock.read(this.#world.kernel.nowUs);
      const statement = storeForm(call.statements[0] as Call["statements"][0]);
      const outcome = sqlStoreOf(node.store as NonNullable<SimNode["store"]>).query(
        wallMs,
        statement,
      );
      if (outcome.type === "failed") {
        this.#world.errors.add(outcome, node.name, this.#world.kernel.nowUs);
        this.#fail(pending, outcome);
      } else {
        const results = [{ rows: objectsOf(outcome), rowsAffected: 0 }];
        this.#answer(pending, success(results, node.actor, null));
      }
    };
    const submit = (): void => {
      if (!node.submit({ type: "read", run })) this.#answer(pending, overloaded(node), refusalUs);
    };
    if (minVersion === undefined || minVersion.version === null) {
      submit();
      return;
    }
    const wanted = { actor: minVersion.actor as ActorId, version: minVersion.version };
    const late = failure(504, "version_timeout", `${node.name} has not applied that version yet`);
    node.waits?.wait({ ...wanted, peers: null, timeoutMs: waitTimeoutMs }, ({ applied }) => {
      if (applied > 0) this.#later(pending, 0, submit);
      else this.#answer(pending, late);
    });
  }

  #fail(pending: Pending, outcome: TaskFailure): void {
    this.#noteMistake(pending, outcome);
    this.#answer(pending, failureOf(outcome));
  }

  #noteMistake({ call }: Pending, { code, error }: TaskFailure): void {
    if (isMistake(code) && !isOfData(error)) this.mistake ??= { call, error };
  }

  /** Sends the answer, which takes a moment. It is lost if the process ends first. */
  #answer(pending: Pending, answer: Answer, afterUs = commitUs * pending.node.slowFactor): void {
    if (!pending.node.up && !answer.ok) {
      this.#world.after(afterUs, () => this.#deliver(pending, answer));
    } else this.#later(pending, afterUs, () => this.#arrive(pending, answer));
  }

  /** Runs `work` in a later event, if the node's process is still the same. */
  #later({ node, call }: Pending, afterUs: number, work: () => void): void {
    node.after(afterUs, () => this.#code.attempt(call.client, work));
  }

  #arrive(pending: Pending, answer: Answer): void {
    const pass = (): void => this.#deliver(pending, answer);
    if (answer.ok && this.#pending.has(pending)) this.#underFaults(pending, "answer", pass);
    else pass();
  }

  #deliver(pending: Pending, answer: Answer, committed?: boolean): void {
    if (!this.#pending.delete(pending)) return;
    this.#log.end(pending.call, answer, committed);
    pending.deliver(answer);
  }
}

/** @throws ScenarioError */
export function readOptions(given: unknown, op: Call["op"], path: string): Call["options"] {
  const own = {
    query: ["minVersion", "waitTimeoutMs"],
    execute: ["mustChange", "wait", "waitTimeoutMs"],
    request: ["readOnly"],
  }[op];
  const o = readObject(given ?? {}, path, [...own, "timeoutMs", "tag"]);
  const { mustChange, readOnly, wait, minVersion } = o;
  if (readOnly !== undefined) readBoolean(readOnly, at(path, "readOnly"));
  if (mustChange !== undefined) readBoolean(mustChange, at(path, "mustChange"));
  if (typeof wait === "number") readInteger(wait, at(path, "wait"), 0, Infinity);
  else if (wait !== undefined) readOneOf(wait, at(path, "wait"), ["all", "decided"]);
  for (const key of ["waitTimeoutMs", "timeoutMs"]) {
    if (o[key] !== undefined) readNumber(o[key], at(path, key), 0.001, dayMs);
  }
  const { actor, version } = (minVersion ?? {}) as Partial<Success>;
  const isWritten = typeof actor === "string" && (version === null || Number.isInteger(version));
  if (minVersion !== undefined && !isWritten) {
    throw new ScenarioError(at(path, "minVersion"), "must be the result of a successful write");
  }
  return { ...o };
}

/** @param lost the call, if it has reached the node and its answer is lost */
function failure(status: number, code: string, error: string, lost?: Call): Failure {
  const mayHaveRun = lost !== undefined && lost.op !== "query" && lost.options.readOnly !== true;
  return { ok: false, status, code, error, mayHaveRun };
}

function unserved({ code, error, redirect }: Unserved, call: Call): Failure {
  if (code !== "refused") return failure(500, "unknown", error, call);
  return { ...failure(503, code, error), ...(redirect === undefined ? {} : { redirect }) };
}

function overloaded(node: SimNode): Failure {
  return failure(503, "overloaded", `too many requests wait on ${node.name}`);
}

const httpErrors: Readonly<Record<string, readonly [status: number, code: string]>> = {
  NOTHING_CHANGED: [409, "nothing_changed"],
  NOT_READONLY: [400, "not_readonly"],
  SQLITE_AUTH: [400, "refused"],
  NOT_RUN: [0, "unreachable"],
};

function failureOf({ code: sqlite, error }: TaskFailure): Failure {
  const [status, code] = httpErrors[sqlite] ?? [400, "sql"];
  return { ...failure(status, code, error), ...(code === "sql" ? { sqlite } : {}) };
}

/** The reverse of `failureOf`, for the answer of a whole node. */
export function taskFailureOf({ status, code, error, sqlite }: Failure): TaskFailure {
  const known = Object.keys(httpErrors).find((key) => httpErrors[key]?.[1] === code);
  const other = status === 400 ? "SQLITE_MISUSE" : code;
  return { type: "failed", code: sqlite ?? known ?? other, error };
}
