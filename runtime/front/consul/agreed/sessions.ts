/** Consul's `session/` routes. A session serves only to lock keys, so the rights to it follow from the rights to keys. */
import { randomUUID } from "node:crypto";
import { limits } from "../../../../core/agreement/config.ts";
import type { Session } from "../../../../core/agreement/state.ts";
import { compareText } from "../../../../core/crdt/value-order.ts";
import { Fields, parseDuration } from "../../../engine/catalog/definitions/fields.ts";
import {
  foreignSession,
  mayUseSession,
  ownedBy,
  requireLock,
  requireOwnSession,
} from "../../../engine/catalog/key-rights.ts";
import { jsonOf } from "../body.ts";
import { jsonOfAll } from "../key-shapes.ts";
import { jsonReply, Refusal, type Reply, succeeded, withIndex } from "../reply.ts";
import type { AgreedCall, AgreedHandler, CallRoute } from "../route.ts";
import { serfHealthId } from "../shapes.ts";
import { groupOf, needsConsensus } from "./leader-calls.ts";
import { type Details, detailsOf, isRenewedByNode } from "./session-details.ts";
import { innerTtlMs, needsKeeper } from "./session-keeper.ts";

/** These limits and the default lock delay are the same as Consul's. */
const [minTtlMs, maxTtlMs] = [10_000, 86_400_000];
const [usualLockDelayMs, maxLockDelayMs] = [15_000, 60_000];

/** Patroni recognises a lost session by this beginning. */
export const invalidSession = (id = ""): string => `invalid session ${JSON.stringify(id)}`;

/** @throws Refusal */
export function sessionId(text: string): string {
  if (Buffer.byteLength(text) > limits.idBytes) throw new Refusal(500, invalidSession(text));
  return text;
}

export function refuseNamespaces(fields: Fields): void {
  const named = ["Namespace", "Partition"].filter((name) => fields.value(name) !== "default");
  fields.unsupported(named, "Patina has no partitions or namespaces");
}

function detailsFrom(fields: Fields): Details {
  const Checks = fields.texts("Checks");
  const usual = fields.value("Checks") !== undefined && Checks.length === 0 ? [] : [serfHealthId];
  const NodeChecks = fields.value("NodeChecks") === undefined ? usual : fields.texts("NodeChecks");
  const ofServices = fields
    .objects("ServiceChecks")
    .map((check) => ({ ID: check.text("ID"), Namespace: "" }) as const);
  return {
    Name: fields.text("Name"),
    TTL: fields.text("TTL"),
    NodeChecks,
    ServiceChecks: ofServices.length > 0 ? ofServices : null,
    ...(Checks.length > 0 && Checks.join() !== NodeChecks.join() && { Checks }),
  };
}

function lockDelayMsOf(fields: Fields): number {
  const given = fields.value("LockDelay");
  if (given === undefined) return usualLockDelayMs;
  const ms = fields.duration("LockDelay");
  // Consul takes a small number for seconds, and a large one for nanoseconds.
  const meantMs = typeof given === "number" && given < 1000 ? given * 1000 : ms;
  return Math.min(Math.ceil(meantMs), maxLockDelayMs);
}

/** Creates a session. As in Consul, a well-formed request that is refused gets status 500. */
async function create(call: AgreedCall): Promise<Reply> {
  const { catalog, principal, body, leader, keeper } = call;
  requireLock(principal, null);
  if (body.length > 2 * limits.sessionBytes)
    throw new Refusal(413, `a session's names may have at most ${limits.sessionBytes} bytes`);
  const fields = new Fields(body.length === 0 ? {} : (jsonOf(body) ?? {}), "session");
  refuseNamespaces(fields);
  const details = detailsFrom(fields);
  const ttlMs = parseDuration(details.TTL || "0");
  if (ttlMs === null || (ttlMs > 0 && ttlMs < minTtlMs) || ttlMs > maxTtlMs)
    throw new Refusal(500, `Invalid Session TTL "${details.TTL}": use a duration from 10s to 24h`);
  const behavior = fields.text("Behavior") || "release";
  if (behavior !== "release" && behavior !== "delete")
    throw new Refusal(500, `invalid Behavior "${behavior}": use release or delete`);
  const node = fields.text("Node") || catalog.registry.self.name;
  if (node !== catalog.registry.self.name) {
    if (!catalog.state.nodes.get(node)?.record) throw new Refusal(500, `no such node: ${node}`);
    if (needsKeeper(details))
      throw new Refusal(500, `only ${node} can tie a session to its checks; create it there`);
  }
  const obstacle = keeper.obstacle(details);
  if (obstacle !== null) throw new Refusal(500, obstacle);
  const session = {
    id: randomUUID(),
    node,
    ttlMs: isRenewedByNode(details) ? innerTtlMs : Math.ceil(ttlMs),
    lockDelayMs: lockDelayMsOf(fields),
    deletesKeys: behavior === "delete",
    details: ownedBy(principal, details),
  };
  for (const created of (await leader.ask({ op: "create", session })).sessions)
    keeper.keep(created);
  return jsonReply(JSON.stringify({ ID: session.id }));
}

function sessionJson(session: Session): string {
  return JSON.stringify({
    ID: session.id,
    Node: session.node,
    LockDelay: session.lockDelayMs * 1e6,
    Behavior: session.deletesKeys ? "delete" : "release",
    ...detailsOf(session),
    Owner: undefined,
    CreateIndex: session.createIndex,
    ModifyIndex: session.createIndex,
  });
}

/** @throws ServiceError unless the token may use this session */
export function requireSession({ principal, leader }: AgreedCall, id: string): Promise<void> {
  return requireOwnSession(
    principal,
    async () => (await leader.ask({ op: "sessions", id })).sessions,
  );
}

async function change(call: AgreedCall, op: "renew" | "destroy") {
  const { leader, name } = call;
  await requireSession(call, sessionId(name));
  const [session] = (await leader.ask({ op, id: name })).sessions;
  if (op === "destroy") return succeeded;
  if (session === undefined) throw new Refusal(404, `Session id '${name}' not found`);
  return jsonReply(`[${sessionJson(session)}]`);
}

async function list(call: AgreedCall, only: { id?: string; node?: string } = {}): Promise<Reply> {
  if (Buffer.byteLength(call.name) > limits.keyBytes)
    throw new Refusal(400, "the name is too long");
  const { index, sessions } = await call.leader.read(call.exchange, { op: "sessions", ...only });
  const principal = call.exchange.principal();
  const own = sessions.filter((session) => mayUseSession(principal, "read", session));
  // An empty answer would say that the session has ended.
  if (only.id !== undefined && own.length < sessions.length) throw foreignSession(principal);
  const sorted = own.toSorted((a, b) => compareText(a.id, b.id));
  return withIndex(jsonReply(`[${jsonOfAll(call, sorted, sessionJson).join(",")}]`), index);
}

/** A route that is refused while the cluster has no group of voters. */
export function groupRoute(route: Omit<CallRoute, "call">, handler: AgreedHandler): CallRoute {
  return {
    ...route,
    agreed: ({ catalog }) => (groupOf(catalog) === null ? null : handler),
    call: ({ catalog }) => {
      throw needsConsensus(catalog, route.path === "txn" ? "a transaction" : "a session");
    },
  };
}

const needs = "session";

export const sessionRoutes: readonly CallRoute[] = [
  groupRoute({ method: "PUT", path: "session/create" }, create),
  groupRoute({ method: "PUT", path: "session/renew/", needs }, (call) => change(call, "renew")),
  groupRoute({ method: "PUT", path: "session/destroy/", needs }, (call) => change(call, "destroy")),
  groupRoute({ method: "GET", path: "session/list" }, list),
  groupRoute({ method: "GET", path: "session/info/", needs }, (call) =>
    list(call, { id: sessionId(call.name) }),
  ),
  groupRoute({ method: "GET", path: "session/node/", needs: "node name" }, (call) =>
    list(call, { node: call.name }),
  ),
];
