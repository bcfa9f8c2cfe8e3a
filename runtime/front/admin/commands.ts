/**
 * Answers those admin socket commands of Corrosion (another replicated SQLite) that apply to Patina. Each is encoded as Rust's
 * serde encodes an enum: `"Ping"`, `{"Cluster":"Members"}`, `{"Actor":{"Version":{"actor_id":…,"version":1}}}`. Command names are
 * capitalized; argument names are not.
 */
import * as v from "valibot";
import { ownValue } from "../../../core/base/own-value.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { ClientService } from "../../engine/service/client-service.ts";
import type { LiveInfo } from "../../engine/service/live.ts";
import type { MemberInfo } from "../../engine/service/node-service.ts";
import { operator } from "../../engine/service/permissions.ts";

/** What is wrong with a command, and what to do. */
export class CommandError extends Error {
  override name = "CommandError";
}

/** A reply that precedes "Success": data, or a log line. */
export type Reply = { readonly json: unknown } | { readonly log: string };

type Answer = (service: ClientService, given: unknown) => Promise<readonly Reply[]>;

const answers: Readonly<Record<string, Answer>> = {
  Ping: async () => await Promise.resolve([]),
  Reload: reload,
  "Cluster MembershipStates": membershipStates,
  "Cluster Members": members,
  "Sync Generate": syncState,
  "Actor Version": actorVersion,
  "Subs List": async ({ node }) => [{ json: (await node.live.list()).map(subscription) }],
  "Subs Info": subscriptionInfo,
};

/** Corrosion commands that do not apply here, each with the reason or the alternative. */
const notHere: Readonly<Record<string, string>> = {
  ReloadDicts: "Patina has no dictionaries to load",
  "Cluster Rejoin": "Patina nodes rejoin automatically",
  "Cluster SetId": "set gossip.cluster_id in the configuration and restart the node",
  "Sync ReconcileGaps": "gaps are computed from the stored versions, so they need no reconciling",
  "Sync CheckBookieConsistency": "use patina doctor",
  "Sync ProcessBufferedChanges":
    "not needed: Patina applies a version as soon as its last part arrives",
  "Log Set": "set log.level in the configuration and reload",
  "Log Reset": "set log.level in the configuration and reload",
  "Plumtree Stats": "the counters are at /metrics of the HTTP API",
};

/** @throws CommandError, ServiceError */
export async function answer(service: ClientService, text: string): Promise<readonly Reply[]> {
  const { name, given } = commandIn(text);
  const known = ownValue(answers, name);
  if (known !== undefined) return await known(service, given);
  if (Object.hasOwn(notHere, name))
    throw new CommandError(`${name} is not supported: ${notHere[name]}`);
  const all = Object.keys(answers).join(", ");
  throw new CommandError(`unknown command ${JSON.stringify(name)}; the commands are: ${all}`);
}

function commandIn(text: string): { readonly name: string; readonly given: unknown } {
  let given: unknown;
  try {
    given = JSON.parse(text);
  } catch {
    throw new CommandError('a command must be JSON, such as "Ping" or {"Cluster":"Members"}');
  }
  const names: string[] = [];
  for (;;) {
    if (typeof given === "string" && names.length < 2) {
      return { name: [...names, given].join(" "), given: null };
    }
    const parts = typeof given === "object" && given !== null ? Object.entries(given) : [];
    const [name = "", inner] = parts[0] ?? [];
    if (parts.length !== 1 || !/^[A-Z]/.test(name) || names.length === 2) break;
    names.push(name);
    given = inner;
  }
  return { name: names.join(" "), given };
}

async function reload(service: ClientService): Promise<readonly Reply[]> {
  const changes = await service.reload(operator);
  const refused = changes.filter((change) => change.includes(": refused: "));
  if (refused.length > 0) throw new CommandError(refused.join("; "));
  return changes.map((log) => ({ log }));
}

// Members

/** Leaves out this node, as Corrosion does. */
async function othersOf({
  node,
}: ClientService): Promise<{ readonly others: readonly MemberInfo[]; readonly cluster: number }> {
  const { addr, clusterId } = await node.status(true);
  return { others: node.members().filter((member) => member.addr !== addr), cluster: clusterId };
}

const states = { alive: "Alive", suspect: "Suspect", down: "Down", left: "Down" };

async function membershipStates(service: ClientService): Promise<readonly Reply[]> {
  const { others, cluster } = await othersOf(service);
  return others.map(({ actorId, addr, epoch, incarnation, state }) => {
    const id = { id: uuidOf(actorId), addr, ts: ntpTime(epoch), cluster_id: cluster };
    return { json: { id, incarnation, state: states[state] } };
  });
}

async function members(service: ClientService): Promise<readonly Reply[]> {
  const { others, cluster } = await othersOf(service);
  const here = others.filter(({ state }) => state === "alive" || state === "suspect");
  return here.map(({ actorId, addr, epoch, rttMs }) => {
    const ring = rttMs === null ? null : ringOf(rttMs);
    const state = { addr, ts: ntpTime(epoch), cluster_id: cluster, ring, last_sync_ts: null };
    return { json: { id: uuidOf(actorId), state, rtts: rttMs === null ? null : [rttMs] } };
  });
}

/** Corrosion groups members into rings by round-trip time. These are the upper bounds of all but the last, in ms. */
const rings = [6, 15, 50, 100, 200];

function ringOf(rttMs: number): number {
  const ring = rings.findIndex((end) => rttMs < end);
  return ring < 0 ? rings.length : ring;
}

/** Seconds since 1970 in the upper 32 bits, the fraction in the lower (RFC 5905, section 6, with another epoch). */
function ntpTime(ms: number): number {
  return (ms / 1000) * 2 ** 32;
}

function uuidOf(hex: string): string {
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

// Sync state

async function rowsOf(service: ClientService, sql: string): Promise<readonly (readonly Value[])[]> {
  const statement = { sql, parameters: [] };
  const abandoned = (): AbortSignal => new AbortController().signal;
  const asked = { statement, timeoutMs: null, version: null, abandoned, allowIncomplete: true };
  const found = await service.query(operator, asked);
  if (found.type === "whole") return found.rows;
  try {
    const rows: (readonly Value[])[] = [];
    for await (const batch of found.batches) rows.push(...batch);
    return rows;
  } finally {
    found.close();
  }
}

interface Held {
  /** The last version of each actor, by its id. */
  readonly heads: Readonly<Record<string, number>>;
  readonly gaps: readonly { readonly actor: string; readonly from: number; readonly to: number }[];
}

async function heldBy(service: ClientService): Promise<Held> {
  const heads: Record<string, number> = {};
  for (const [actor, version] of await rowsOf(
    service,
    "SELECT lower(hex(site_id)), db_version FROM crsql_db_versions",
  )) {
    heads[uuidOf(actor as string)] = Number(version);
  }
  const gaps = await rowsOf(
    service,
    "SELECT lower(hex(actor_id)), start, end FROM __corro_bookkeeping_gaps",
  );
  return {
    heads,
    gaps: gaps.map(([actor, from, to]) => {
      return { actor: uuidOf(actor as string), from: Number(from), to: Number(to) };
    }),
  };
}

async function syncState(service: ClientService): Promise<readonly Reply[]> {
  const { heads, gaps } = await heldBy(service);
  const need: Record<string, { start: number; end: number }[]> = {};
  for (const { actor, from, to } of gaps) (need[actor] ??= []).push({ start: from, end: to });
  const actor_id = uuidOf(service.node.actorId);
  return [{ json: { actor_id, heads, need, partial_need: {}, last_cleared_ts: null } }];
}

const versionOfActor = v.object({
  actor_id: v.pipe(v.string(), v.regex(/^[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}$/i)),
  version: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
});

async function actorVersion(service: ClientService, given: unknown): Promise<readonly Reply[]> {
  const asked = v.safeParse(versionOfActor, given);
  if (!asked.success) {
    throw new CommandError(
      "Actor Version requires actor_id (a UUID) and version (a positive integer)",
    );
  }
  const { version } = asked.output;
  const actor = uuidOf(asked.output.actor_id.replaceAll("-", "").toLowerCase());
  const { heads, gaps } = await heldBy(service);
  const isMissing = gaps.some(
    (gap) => gap.actor === actor && gap.from <= version && version <= gap.to,
  );
  const head = heads[actor] ?? 0;
  if (head === 0 && !isMissing) throw new CommandError(`unknown actor id: ${actor}`);
  if (isMissing || version > head) return [{ json: null }];
  return [{ json: { current: { db_version: version, last_seq: null } } }];
}

// Subscriptions

function subscription({ id, hash, sql, cost }: LiveInfo): object {
  return { id, hash, sql: onOneLine(sql), ms_per_sec_cost: cost * 1000 };
}

const which = v.object({ id: v.nullish(v.string()), hash: v.nullish(v.string()) });

async function subscriptionInfo(service: ClientService, given: unknown): Promise<readonly Reply[]> {
  const asked = v.safeParse(which, given);
  if (!asked.success || (asked.output.id ?? asked.output.hash ?? null) === null) {
    throw new CommandError("Subs Info requires the id or the hash of a subscription");
  }
  const found = (await service.node.live.list()).find(({ id, hash }) =>
    (asked.output.hash ?? null) === null ? id === asked.output.id : hash === asked.output.hash,
  );
  if (found === undefined) throw new CommandError("unknown subscription hash or id");
  const { id, hash, sql, change, cost } = found;
  const json = {
    id,
    hash,
    path: null,
    last_change_id: change,
    original_query: onOneLine(sql),
    statements: [],
    ms_per_sec_cost: cost * 1000,
  };
  return [{ json }];
}

function onOneLine(sql: string): string {
  return sql
    .split("\n")
    .map((line) => line.trim())
    .join(" ");
}
