/**
 * Puts any node's instances into maintenance mode, and waits until all members show it (CA14). A node registers its own
 * maintenance as a critical check. For another node, it writes the check's row without a registration, so that nobody cleans it
 * up.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { endsWithin } from "../../base/process/ends-within.ts";
import { listed } from "../observe/problem.ts";
import type { AnswerOf, MemberReply, RequestOf } from "../service/member-questions.ts";
import { type NodeService, ServiceError } from "../service/node-service.ts";
import type { Catalog } from "./catalog.ts";
import type { Consumers } from "./consumers.ts";
import { maintenanceCheck, maintenanceId, remoteMaintenanceName } from "./own/definitions.ts";
import { putCheck, removeCheck } from "./statements.ts";

export type Fleet = Pick<
  NodeService,
  "askMembers" | "awaitedMembers" | "members" | "waitPeers" | "withoutMajorityMs"
>;

type Progress = AnswerOf<"maintenance">;
type Reply = MemberReply<Progress>;

export interface Maintenance {
  readonly node: string;
  /** "" for the whole node. */
  readonly instance: string;
  readonly isEnabled: boolean;
  readonly reason: string;
}

/** Short, so that a member that has just failed is soon left out. */
const askMs = 1000;
const pauseMs = { least: 50, most: 400 };

/**
 * Begins or ends maintenance at this node. Ending it also ends maintenance that another node has set for this one. @throws
 * ServiceError
 */
export async function setOwnMaintenance(
  catalog: Catalog,
  wish: Omit<Maintenance, "node">,
): Promise<void> {
  const { registry, state } = catalog;
  const id = maintenanceId(wish.instance);
  await catalog.change(() => {
    const checks = [maintenanceCheck(wish.instance, wish.reason)];
    if (wish.isEnabled) registry.register({ instances: [], checks }, "api");
    else registry.deregister("check", id);
  });
  if (!wish.isEnabled && state.own.checks.get(id)?.name === remoteMaintenanceName)
    await setRemoteMaintenance(catalog, { ...wish, node: registry.self.name });
}

/** Begins or ends a node's maintenance by writing its row directly, which works even if that node is down. @throws ServiceError */
export async function setRemoteMaintenance(
  catalog: Catalog,
  { node, instance, isEnabled, reason }: Maintenance,
): Promise<void> {
  const { id, notes } = maintenanceCheck(instance, reason);
  // A new row, so that it outlasts an end of the former maintenance that is still on its way.
  const statements = removeCheck(node, id);
  if (isEnabled) {
    const state = { type: "maintenance", status: "critical", output: "", notes } as const;
    const name = remoteMaintenanceName;
    statements.push(putCheck({ node, id, instance, name, ...state, registration: "" }));
  }
  await catalog.write(statements);
}

/** Whether this node shows a change of maintenance, and which of its consumers, such as templates, have not confirmed it. */
export async function progressOf(
  catalog: Catalog,
  consumers: Consumers,
  question: RequestOf<"maintenance">,
): Promise<Progress> {
  if (hasMaintenanceRow(catalog, question) !== question.isEnabled)
    return { isShown: false, late: [] };
  // DNS and Consul's API answer from memory, which follows the file.
  await endsWithin(catalog.shown(), askMs / 2);
  return { isShown: true, late: consumers.lateFor(question.change) };
}

export function hasMaintenanceRow(
  { state }: Catalog,
  { node, instance }: Omit<Maintenance, "reason">,
): boolean {
  const { reader } = state.file;
  return reader.snapshot(() => reader.check(node, maintenanceId(instance))) !== null;
}

/** A member that has been away for long is no longer in the catalog, but may return. */
export async function isKnownNode(catalog: Catalog, fleet: Fleet, node: string): Promise<boolean> {
  if (catalog.state.nodes.has(node)) return true;
  return [...fleet.members(), ...(await fleet.awaitedMembers())].some(({ name }) => name === node);
}

/** Resolves when every running member and its consumers show the change. @returns lines that say so @throws ServiceError */
export async function awaitMaintenance(
  fleet: Fleet,
  { node, instance, isEnabled }: Maintenance,
  timeoutMs: number,
): Promise<string[]> {
  const untilMs = performance.now() + timeoutMs;
  const question = { node, instance, isEnabled, change: randomUUID() };
  const isLate = ({ answer, failure }: Reply): boolean =>
    failure === undefined
      ? answer !== null && (!answer.isShown || answer.late.length > 0)
      : ["timeout", "busy", "failed"].includes(failure.reason);
  const ask = (only?: readonly string[]): Promise<Reply[]> =>
    fleet.askMembers("maintenance", question, { timeoutMs: askMs, ...(only && { only }) });
  const replies = new Map((await ask()).map((reply) => [reply.member.addr, reply]));
  for (let ms = pauseMs.least; ; ms = Math.min(2 * ms, pauseMs.most)) {
    const late = [...replies.values()].filter(isLate);
    if (late.length === 0) break;
    if (performance.now() >= untilMs) throw notShown(late);
    await sleep(ms, undefined, { ref: false });
    const addresses = late.map(({ member }) => member.addr);
    for (const addr of addresses) replies.delete(addr);
    for (const reply of await ask(addresses)) replies.set(reply.member.addr, reply);
  }
  const unasked = [...replies.values()].filter(({ failure }) => failure !== undefined);
  const older = unasked.filter(({ failure }) => failure?.reason === "older");
  if (older.length > 0) {
    const leftMs = Math.max(askMs, untilMs - performance.now());
    const peers = await fleet.waitPeers(0, "all", leftMs, undefined, ["catalog_checks"]);
    if (peers.applied < peers.wanted) throw notShown(older);
  }
  const away = unasked.filter((reply) => !older.includes(reply));
  // Without a majority, those that seem to be down may well be serving the clients.
  const apart = away.filter(
    ({ member, failure }) => member.name !== node && failure?.reason !== "stopped",
  );
  if (apart.length > 0 && (fleet.withoutMajorityMs ?? 0) > 0) throw notShown(apart);
  const rest = away.length === 0 ? "" : ` that run; ${listed(away.map(stateOf))}`;
  return [`in effect on all members${rest}`];
}

function stateOf({ member, answer, failure }: Reply): string {
  if (failure !== undefined) return `${member.name} ${failure.message}`;
  if (answer?.isShown !== true) return `${member.name} has not applied it`;
  return `a template of ${member.name} has not reloaded ${listed(answer.late)}`;
}

function notShown(late: readonly Reply[]): ServiceError {
  return new ServiceError(
    "timeout",
    `the change is saved, but not in effect on all members: ${listed(late.map(stateOf))}`,
    {
      hint: "it takes effect there later; patina why --service NAME shows what each member offers",
    },
  );
}
