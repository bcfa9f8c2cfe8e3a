/** Turns the calls of a run into the operations of `model.ts`, and checks what the model leaves out. */
import type { Result } from "../../../core/agreement/commands.ts";
import type { Entry } from "../../../core/agreement/state.ts";
import type { Call, Operation } from "../../../packaging/exports/sim.ts";
import { keys, lockKey } from "./clients.ts";
import type { Request } from "./host.ts";
import {
  type Input,
  type Key,
  keyText,
  versionOf,
} from "../../../runtime/lab/whole/workloads/agreed-keys/model.ts";

import { fastest, type Hold, textOf, type Witness } from "./witness.ts";

const puts = new Set(["set", "cas", "lock", "unlock"]);
const keyOf = (entry: Entry): Key => ({
  value: textOf(entry.value),
  holder: entry.session,
  locks: entry.lockIndex,
});
const resultOf = ({ answer }: Call): Result | undefined => (answer?.ok ? answer.value : undefined);

function resultText(result: Result | undefined): string | undefined {
  if (result?.is === "keys")
    return result.entries.map((one) => keyText(one.key, keyOf(one))).join("");
  if (result?.is === "conflict")
    return result.failed.map(({ at, reason }) => `${at}!${reason};`).join("");
  return result?.is === "sessions" ? (result.sessions[0]?.id ?? "") : undefined;
}

export function* readsOf(calls: readonly Call[]): Generator<[Call, Result & { is: "keys" }]> {
  for (const call of calls) {
    const result = resultOf(call);
    if (result?.is === "keys" && call.data.op !== "txn") yield [call, result];
  }
}

/** Null for a call that neither changes nor shows keys or sessions. */
function inputOf(
  request: Request,
  result: Result | undefined,
  versions: Map<string, string>,
): Input | null {
  if (request.op === "create") {
    const { id, deletesKeys, lockDelayMs } = request.session;
    return { op: "create", id, deletes: deletesKeys, delays: lockDelayMs > 0 };
  }
  if (request.op === "destroy" || (request.op === "renew" && result !== undefined)) return request;
  // No key is the prefix of another, so a `get` is a list too.
  if ((request.op === "get" || request.op === "list") && result !== undefined)
    return inputOf(
      { op: "txn", operations: [{ verb: "get-tree", key: request.key }] },
      result,
      versions,
    );
  if (request.op !== "txn") return null;
  const failed = result?.is === "conflict" ? result.failed : [];
  const steps = request.operations.map(({ verb, key, value, session = "", index }, at) => ({
    verb,
    key,
    value: textOf(value),
    session,
    version: versions.get(`${key} ${index}`) ?? "",
    isDelayed: failed.some((one) => one.at === at && one.reason === "delayed"),
  }));
  return { op: "txn", steps };
}

/**
 * Two histories, of the writers' keys and of the lock, which share no key or session. A refused call is left out, so
 * any effect of it is a violation.
 *
 * Each unknown outcome can double a checker's work, so where the witness can tell, such a call is left out or given an
 * instant. That only takes orders away: a witness that errs can cause a false alarm, but no false pass.
 */
export function historiesOf(all: readonly Call[], witness: Witness): Operation[][] {
  const { foundings, ranAtMs } = witness;
  // The book has its own keys and its own check.
  const calls = all.filter(({ client }) => !client.startsWith("author"));
  const versions = new Map<string, string>();
  for (const [, { entries }] of readsOf(calls))
    for (const entry of entries) {
      const group = witness.groupOf(entry.modifyIndex);
      versions.set(`${entry.key} ${entry.modifyIndex}`, versionOf(group, keyOf(entry)));
    }
  const isOfLock = ({ client, data }: Call) => client.startsWith("holder") || data.key === lockKey;
  return [false, true].map((isLock) => {
    const history: Operation[] = [];
    const add = (
      client: string,
      value: Input,
      start: number,
      end: number | null,
      result?: string,
    ) => {
      const outcome = end === null ? "unknown" : "ok";
      history.push({
        id: history.length,
        client,
        op: value.op,
        value,
        start,
        end,
        outcome,
        result,
      });
    };
    const addIfCommitted = (input: Input, start: number, name: string) => {
      const atMs = ranAtMs.get(name) ?? -1;
      if (start <= atMs) add("", input, atMs, atMs);
    };
    for (const [i, { group, atMs, keys: entries }] of foundings.entries()) {
      const found = Object.fromEntries(entries.map((entry) => [entry.key, keyOf(entry)]));
      add(
        "",
        { op: "found", group, keys: found, delayed: i === 0 ? [] : [...keys, lockKey] },
        atMs,
        atMs,
        "",
      );
    }
    for (const call of calls) {
      const { answer, client, data, startMs, endMs } = call;
      if (isOfLock(call) !== isLock || (answer?.ok === false && !answer.mayHaveRun)) continue;
      const result = resultOf(call);
      const input = inputOf(data, result, versions);
      // Nobody uses a session whose creation was not confirmed.
      if (input === null || (input.op === "create" && result === undefined)) continue;
      const put = input.op === "txn" ? input.steps.find(({ verb }) => puts.has(verb)) : undefined;
      if (result !== undefined) add(client, input, startMs, endMs, resultText(result));
      else if (input.op === "destroy") addIfCommitted(input, startMs, input.id);
      else if (put !== undefined) addIfCommitted(input, startMs, put.value);
      else add(client, input, startMs, null);
      if (input.op !== "create" || data.session.ttlMs === 0) continue;
      // An expiry is a `destroy` of unknown outcome, which begins no sooner than twice the TTL allows.
      const { id } = input;
      const renewal = calls.findLast(
        (one) => one.data.op === "renew" && resultText(resultOf(one)) === id,
      );
      const dueMs = (renewal ?? call).startMs + (2 * data.session.ttlMs) / fastest;
      addIfCommitted({ op: "destroy", id }, dueMs, id);
    }
    return history;
  });
}

/** Blocking reads rely on this: the index of a read rises whenever its entries change, and never falls. */
export function checkIndexes(calls: readonly Call[]): true | string {
  const reads = Array.from(readsOf(calls), ([{ id, data, startMs, endMs }, result]) => ({
    id,
    key: data.key,
    startMs,
    endMs: endMs ?? Infinity,
    index: result.index,
    text: resultText(result),
  }));
  for (const a of reads)
    for (const b of reads) {
      const isWrong =
        a.index === b.index ? a.text !== b.text : a.index > b.index && a.endMs < b.startMs;
      if (isWrong && a.key === b.key)
        return `call ${a.id} read ${a.text} at index ${a.index}, and call ${b.id} ${b.text} at ${b.index}`;
    }
  return true;
}

/** Each holder ends before the next begins, in true time, and the next has a higher token. */
export function checkHolds(holds: readonly Hold[]): true | string {
  let last: Hold | undefined;
  // A grant that arrives after its time is no hold.
  for (const hold of holds.filter(({ fromMs, untilMs }) => fromMs < untilMs)) {
    if (last !== undefined && last.untilMs > hold.fromMs)
      return `${last.client} holds until ${last.untilMs} ms, and ${hold.client} from ${hold.fromMs} ms`;
    if (last !== undefined && last.token >= hold.token)
      return `token ${hold.token} follows token ${last.token}`;
    last = hold;
  }
  return true;
}
