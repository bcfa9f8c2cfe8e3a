/**
 * `POST /v1/locks/ACTION`: cluster-wide locks, as in Consul or Chubby. A lock is an agreed key (one decided by consensus) that a
 * session holds as a lease. A client opens a session, then acquires, renews and releases the lock. Every request is idempotent,
 * and may go to any node.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { type Command, type Failure, type Result } from "../../../../core/agreement/commands.ts";
import { guardedSessionId } from "../../../../core/agreement/holders.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import {
  type LockAction,
  type LockState,
  lockTtl,
  maxLockWrites,
} from "../../../client/wire/locks.ts";
import {
  ownedBy,
  prefixesOf,
  requireLock,
  requireOwnSession,
} from "../../../engine/catalog/key-rights.ts";
import type { Principal } from "../../../engine/rights/authenticator.ts";
import { covers, lockPrefix as prefix } from "../../../engine/rights/key-prefixes.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { ApiContext } from "../api-context.ts";
import { type ApiError, HttpError } from "../api-error.ts";
import { jsonBody } from "../body/json-body.ts";
import { callerOf, type Exchange } from "../exchange.ts";
import type { Answers } from "./answers.ts";

/** The polling interval during a lock delay (the pause after a lost lock). Its end changes no key, so it wakes no blocking read. */
const delayRetryMs = 250;
/** How much of the holder's value a waiting client is shown: enough for a host name and a process id. */
const holderBytes = 300;

const seconds = (least: number, most: number) =>
  v.message(
    v.pipe(v.number(), v.minValue(least), v.maxValue(most)),
    `must be from ${least} to ${most} seconds`,
  );
export const openBody = v.object({
  ttl: v.optional(seconds(lockTtl.least, lockTtl.most), lockTtl.usual),
});
const writtenVersion = v.pipe(
  v.string(),
  v.regex(/^[\da-f]{32}:\d{1,14}$/, "must be ACTOR:VERSION, from the response to a transaction"),
  v.transform((text) => ({ actor: text.slice(0, 32) as ActorId, version: Number(text.slice(33)) })),
);
export const lockBody = v.object({
  name: v.message(
    v.pipe(v.string(), v.regex(/^(?!\/|.*\/\/)[^\p{Cc}\p{Cs}]{1,500}$/u)),
    "must have 1 to 500 printable characters, and no leading or double slash",
  ),
  session: v.message(v.pipe(v.string(), v.uuid()), "must come from /v1/locks/open"),
  wait: v.optional(seconds(0, lockTtl.most), 0),
  value: v.optional(v.pipe(v.string(), v.maxLength(4096)), ""),
  wrote: v.optional(
    v.message(
      v.pipe(v.array(writtenVersion), v.maxLength(maxLockWrites)),
      `must list at most ${maxLockWrites} versions, each as ACTOR:VERSION`,
    ),
    [],
  ),
});

/** Sends a command to the voters. Returns null if `until` aborts it. A grant waits up to `waitMs` for the last holder's writes. */
type Ask = (
  command: Command,
  options?: { readonly until?: AbortSignal; readonly waitMs?: number },
) => Promise<Result | null>;

export async function locks(
  { service, live }: ApiContext,
  action: LockAction,
  exchange: Exchange,
): Promise<object> {
  const { node, permissions } = service;
  const body = action === "open" ? jsonBody(exchange, openBody) : jsonBody(exchange, lockBody);
  const principal = () => permissions.principalOf(callerOf(exchange));
  const over = new AbortController();
  const ask: Ask = async (command, { until, waitMs = Infinity } = {}) => {
    requireLock(principal(), "name" in body ? body.name : null);
    const signal = until === undefined ? over.signal : AbortSignal.any([over.signal, until]);
    const holder = { wrote: "name" in body ? body.wrote : [], waitMs };
    const result = await node.agreement.ask(command, { signal, holder }).catch((error: unknown) => {
      if (!until?.aborted) throw error;
      return null;
    });
    if (result?.is === "failure" && result.code !== "behind") throw errorOf(result);
    return result;
  };
  const limit = "wait" in body && body.wait > 0 ? service.streams : service.slots.of.voters;
  const stream = { queuedBytes: 0, end: (why: ApiError) => over.abort(why) };
  exchange.response.once("close", () =>
    stream.end(new ServiceError("refused", "the request was cancelled")),
  );
  limit.enter();
  live.add(stream);
  try {
    if ("name" in body) {
      await requireOwnSession(principal(), async () => {
        const found = await ask({ op: "sessions", id: body.session });
        return found?.is === "sessions" ? found.sessions : [];
      });
      if (action === "release") return await release(ask, body);
      const answer = await hold(ask, action, body);
      const mayRead = () => covers(prefixesOf(principal(), "read"), prefix + body.name);
      return "holder" in answer && !mayRead() ? { state: answer.state } : answer;
    }
    const self = node.members().find(({ actorId }) => actorId === node.actorId);
    return await open(ask, principal(), self?.name ?? "", Math.ceil(500 * body.ttl));
  } finally {
    live.delete(stream);
    limit.leave();
  }
}

/**
 * A session lasts for twice its `ttlMs`, which is the lock's TTL. The second TTL is a lock delay, so that the holder has
 * time to stop also if somebody destroys the session or deletes the key.
 */
async function open(
  ask: Ask,
  owner: Principal,
  node: string,
  ttlMs: number,
): Promise<Answers["LockSession"]> {
  // Consul's API expects these beside the owner.
  const details = { Name: "", TTL: `${ttlMs / 1000}s`, NodeChecks: [], ServiceChecks: null };
  const session = {
    id: guardedSessionId(randomUUID()),
    node,
    ttlMs,
    lockDelayMs: 2 * ttlMs,
    deletesKeys: true,
    details: owner.name === null ? "" : ownedBy(owner, details),
  };
  await ask({ op: "create", session });
  return { session: session.id };
}

/** Renews the session. Then `acquire` blocks while the lock is not held, and `renew` while it is. */
async function hold(
  ask: Ask,
  action: LockAction,
  { name, session, wait, value }: v.InferOutput<typeof lockBody>,
): Promise<LockState> {
  const key = prefix + name;
  const renewed = await ask({ op: "renew", id: session });
  const [found] = renewed?.is === "sessions" ? renewed.sessions : [];
  if (found === undefined) return { state: "lost" };
  // The session must not expire while its own request blocks.
  const until = AbortSignal.timeout(Math.min(Math.ceil(1000 * wait), found.ttlMs));
  const lock = { verb: "lock", key, session, value: new TextEncoder().encode(value) } as const;
  let state: LockState = { state: "waiting" };
  let behind: Failure | null = null;
  for (let read = await ask({ op: "get", key }); read?.is === "keys"; ) {
    const [entry] = read.entries;
    let after = read.index;
    behind = null;
    if (action === "renew") {
      if (entry?.session !== session) return { state: "lost" };
      state = { state: "held", token: entry.token };
    } else if (entry?.session && entry.session !== session) {
      const holder = new TextDecoder().decode(entry.value.subarray(0, holderBytes));
      state = { state: "waiting", ...(holder !== "" && { holder }) };
    } else {
      state = { state: "waiting" };
      // A holder that asks again may have changed nodes, so this one too must have the writes.
      const operation = entry?.session === session ? { ...lock, value: entry.value } : lock;
      const result = await ask({ op: "txn", operations: [operation] }, { waitMs: found.ttlMs / 2 });
      if (result?.is === "failure") behind = result;
      const [taken] = result?.is === "keys" ? result.entries : [];
      if (taken !== undefined) return { state: "held", token: taken.token };
      const reason = result?.is === "conflict" && result.failed[0]?.reason;
      if (reason === "noSession") return { state: "lost" };
      if (reason === "delayed") {
        const group = await ask({ op: "status" });
        if (group?.is === "status" && group.status.delayMs > 0)
          throw new HttpError(
            "unavailable",
            "no lock is granted so soon after a recovery: see patina agreement status",
          );
        await sleep(Math.min(delayRetryMs, 1000 * wait));
      }
      after = 0;
    }
    read = wait === 0 ? null : await ask({ op: "get", key, after }, { until });
  }
  // As an error, it makes a client try its other nodes.
  if (behind !== null) throw errorOf(behind);
  return state;
}

async function release(
  ask: Ask,
  { name, session }: v.InferOutput<typeof lockBody>,
): Promise<object> {
  const key = prefix + name;
  // The key goes first, and with its holder named. Otherwise a lock delay would start.
  await ask({
    op: "txn",
    operations: [
      { verb: "check-session", key, session },
      { verb: "delete", key },
    ],
  });
  await ask({ op: "destroy", id: session });
  return {};
}

function errorOf({ code, why }: Failure): ApiError {
  if (code === "busy") return new ServiceError("overloaded", why);
  if (code === "unavailable" || code === "behind") return new HttpError("unavailable", why);
  if (code === "unknown") return new HttpError("unavailable", `outcome unknown: ${why}`);
  const hints: Partial<Record<typeof code, string>> = {
    noGroup: `run patina agreement init NODE NODE NODE --prefix ${prefix}`,
    notAgreed: `run patina agreement prefix add ${prefix}`,
  };
  return new ServiceError("refused", why, { hint: hints[code] ?? null });
}
