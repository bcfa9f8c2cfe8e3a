/**
 * Carries out `patina agreement recover`, which forms a new group of voters after the loss of a majority. It runs the steps of
 * `core/agreement/recover.ts` and describes the outcome. The mirror is the copy of the agreed keys in `catalog_keys`.
 */
import { randomInt } from "node:crypto";
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import { type MirrorTable, parseGroup } from "../../../core/agreement/mirror.ts";
import { recoverGroup, type Recovery, type RecoveryHost } from "../../../core/agreement/recover.ts";
import type { Copy } from "../../../core/agreement/recovery.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { AgreementOrder } from "../service/agreement-service.ts";
import { type Fleet, refusal, until } from "./fleet.ts";
import { drawGroupId, serving } from "./founding.ts";

type Order = AgreementOrder & { order: "recover" };

/** How long to wait for replication to bring the last writes of the mirror. */
const catchUpMs = 10_000;

/** @returns what the operator must know @throws ServiceError */
export async function recover(fleet: Fleet, known: Group, order: Order): Promise<string[]> {
  const notes: string[] = [];
  const steps = recoverGroup(hostOf(fleet, notes), known, {
    voters: await fleet.enlist(order.voters),
    delayMs: order.delay_ms,
    keysFrom: order.keys_from,
  });
  let step = steps.next();
  while (step.done !== true) step = steps.next(await step.value);
  const outcome = step.value;
  if (outcome.is === "repeated") return [];
  if (outcome.is !== "founded") throw refusalOf(fleet, outcome);
  const { group, from, copies } = outcome;
  await serving(fleet, group);
  return [
    `took the keys from ${from === undefined ? "catalog_keys" : fleet.nameOf(from)}; the last writes may be lost`,
    ...describe(fleet, copies),
    "all sessions have ended",
    ...notes,
  ];
}

function* awaiting<T>(promise: Promise<T>): Generator<Promise<unknown>, T> {
  return (yield promise) as T;
}

/** @param notes receives warnings about this node's clock */
function hostOf(fleet: Fleet, notes: string[]): RecoveryHost<Promise<unknown>> {
  const { reader } = fleet.catalog;
  // The catalog in memory is filled in slices, so it may hold half of a transaction.
  const table = (): MirrorTable => ({
    group: parseGroup(reader.key(groupKey)?.value.toString() ?? ""),
    keys: () => reader.all<{ key: string }>("SELECT key FROM catalog_keys").map(({ key }) => key),
    get: (key) => {
      const row = reader.key(key);
      return row === null ? undefined : { value: row.value, flags: String(row.flags) };
    },
  });
  return {
    group: () => fleet.node.agreement.group,
    ask: (command, to) => awaiting(fleet.ask(command, to)),
    readMirror: (read) => reader.snapshot(() => read(table())),
    awaitMirror: (holds) => awaiting(until("the mirror", holds, catchUpMs).catch(() => {})),
    *survey(addresses) {
      const all = [...addresses, ...fleet.running.map(({ addr }) => addr)];
      const [leader, found] = yield* awaiting(Promise.all([fleet.leader(), fleet.inspect(all)]));
      return { leader, found };
    },
    *drawGroupId(known, found) {
      const drawn = yield* awaiting(drawGroupId(500 + randomInt(1e6) / 1e3, known, found));
      notes.push(...drawn.notes);
      return drawn.id;
    },
  };
}

function refusalOf(
  fleet: Fleet,
  outcome: Exclude<Recovery, { is: "founded" | "repeated" }>,
): Error {
  const unfitMirror = (why: string, copies: readonly Copy[]): Error =>
    refusal(
      [why, ...describe(fleet, copies)].join("; "),
      "try another node or backup; or take the rows as they are with --keys-from mirror, or an older state with --keys-from voter",
    );
  switch (outcome.is) {
    case "hasMajority":
      return refusal(
        "the group still has a majority of its voters",
        "use patina agreement replace",
      );
    case "changed":
      return refusal("this node has just learned of a change to the group", "try again");
    case "contested":
      return refusal("another recovery is running", "see patina agreement status");
    case "unnamed":
      return refusal(
        `${fleet.nameOf(outcome.address)} has the newest keys`,
        "name it as a voter; it can be replaced afterwards",
      );
    case "noVoter":
      return refusal("no running node has a voter's file", "leave out --keys-from");
    case "behind":
      return unfitMirror(
        `this node's mirror is behind that of ${fleet.nameOf(outcome.address)}`,
        outcome.copies,
      );
    case "torn":
      return unfitMirror(
        "the mirror does not match its checkpoint or has none, so it may hold part of a transaction",
        outcome.copies,
      );
  }
}

/** Lines that say how recent each voter's state, and the newest mirror, were. */
function describe(fleet: Fleet, copies: readonly Copy[]): string[] {
  const newest = copies.find(({ kind }) => kind === "mirror");
  const lines = copies
    .filter((copy) => copy.kind === "voter" || copy === newest)
    .map(
      ({ kind, address, at }) =>
        `the ${kind} at ${fleet.nameOf(address)} was at term ${at.term}, index ${at.index}`,
    );
  return newest === undefined
    ? [...lines, "the mirror has no checkpoint, so its age is unknown"]
    : lines;
}
