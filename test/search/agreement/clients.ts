/** The users of a group. Each value is written once, so a value and its holder name one version of a key. */
import { type Operation, type Result, verbs } from "../../../core/agreement/commands.ts";
import type { Entry } from "../../../core/agreement/state.ts";
import type { BegunFault, Client, Steps } from "../../../packaging/exports/sim.ts";
import { type params, type Request, timing } from "./host.ts";
import { fastest, type Hold, slowest, type Witness } from "./witness.ts";

export type User = Client<typeof params, Witness>;

/** Writers do anything to the keys under `k/`. Only holders touch the lock, because locks are advisory. */
export const keys = ["k/a", "k/b", "k/c"];
export const lockKey = "lock/it";
export const ttlMs = 250;
/** A node that misses its ticks for this long is frozen, and so is a holder on its machine. */
const frozenMs = 75;
/** An answer may be as old as a blocking read can last unconfirmed, and then the next read has to fail. */
export const lockDelayMs = Math.ceil(
  fastest * ((timing.confirmMs + 2 * timing.requestMs) / slowest + 3 * frozenMs),
);

/** @returns null after a failure */
export function* ask(user: User, node: number, request: Request): Steps<Result | null> {
  const answer = yield* user.request<Result>(node, request, { timeoutMs: 5000 });
  return answer.ok ? answer.value : null;
}

export const anyNode = (user: User): number => user.rng.below(user.nodes.length);
const entriesOf = (result: Result | null) => (result?.is === "keys" ? result.entries : []);
export const newValue = (user: User, at = 0): Uint8Array =>
  new TextEncoder().encode(`v${user.history.length}.${at}`);

function* createSession(
  user: User,
  node: number,
  ttl: number,
  delay: number,
): Steps<string | null> {
  const id = `${user.name}/${user.history.length}`;
  const deletesKeys = user.rng.chance(0.5);
  const session = { id, node: "", ttlMs: ttl, lockDelayMs: delay, deletesKeys, details: "" };
  return (yield* ask(user, node, { op: "create", session })) === null ? null : id;
}

/** @returns null if the outcome is a failure, otherwise whether the session lives */
function* renew(user: User, node: number, id: string): Steps<boolean | null> {
  const result = yield* ask(user, node, { op: "renew", id });
  if (result?.is !== "sessions") return null;
  if (result.sessions.length === 0) user.state.seen.add("a session expires");
  return result.sessions.length > 0;
}

export function* writer(user: User): Steps {
  const { rng } = user;
  const known = new Map<string, Entry>();
  const pauseMs = rng.pick([40, 150, 400]);
  let session: string | null = null;
  const draw = (at: number): Operation => {
    const verb = rng.pick(rng.chance(0.6) ? (["set", "cas", "lock"] as const) : verbs);
    const key = verb.endsWith("-tree") ? "k/" : rng.pick(keys);
    const index = known.get(key)?.modifyIndex ?? 0;
    return { verb, key, index, value: newValue(user, at), session: session ?? "none" };
  };
  for (;;) {
    yield* user.sleep(rng.below(pauseMs));
    const [node, dice] = [anyNode(user), rng.unit()];
    if (dice < 0.6) {
      const operations = Array.from({ length: rng.pick([1, 1, 2, 3]) }, (_, at) => draw(at));
      yield* ask(user, node, { op: "txn", operations });
    } else if (dice < 0.85) {
      const entries = entriesOf(yield* ask(user, node, { op: "list", key: "k/" }));
      known.clear();
      for (const entry of entries) known.set(entry.key, entry);
    } else if (session === null)
      session = yield* createSession(user, node, rng.pick([0, ttlMs]), rng.pick([0, 200]));
    else if (dice < 0.88) {
      yield* ask(user, node, { op: "destroy", id: session });
      session = null;
    } else if ((yield* renew(user, node, session)) === false) session = null;
  }
}

/** Gives up soon, and prefers nodes that believe they lead, so that it meets the deposed ones. */
export function* reader(user: User): Steps {
  for (;;) {
    yield* user.sleep(user.rng.below(100));
    const leaders = user.live.filter(({ state }) => state?.role === "leader");
    if (leaders.length > 1) user.state.seen.add("a deposed leader is asked");
    if (leaders.length > 1 || (leaders.length > 0 && user.rng.chance(0.3)))
      yield* user.request(user.rng.pick(leaders), { op: "list", key: "k/" }, { timeoutMs: 100 });
  }
}

/** Cuts off one leader after another with a write that only it has, so that the voters' states branch. */
export function* chaser(user: User): Steps {
  const endMs = user.params.chasesUntilMs;
  for (let victim = -1, cut: BegunFault | undefined; user.nowMs < endMs; ) {
    yield* user.sleep(user.rng.below(100));
    const leader = user.live.find(({ n, state }) => n !== victim && state?.role === "leader");
    if (leader === undefined) continue;
    victim = leader.n;
    cut?.lift();
    const groups = [[leader], user.nodes.filter(({ n }) => n !== leader.n)];
    cut = user.fault({
      kind: "partition",
      groups,
      untilMs: Math.min(user.nowMs + 1500, endMs + 200),
    });
    const set = { verb: "set", key: "k/b", value: newValue(user) };
    yield* user.request(leader, { op: "txn", operations: [set] }, { timeoutMs: 50 });
  }
}

export function* watcher(user: User): Steps {
  const read = user.rng.pick([
    { op: "list", key: "k/" },
    { op: "get", key: "k/a" },
  ] as const);
  for (let after = 0; ; ) {
    yield* user.sleep(user.rng.below(200));
    const result = yield* ask(user, anyNode(user), { ...read, after, waitMs: 800 });
    if (result?.is !== "keys") continue;
    if (result.index <= after)
      throw new Error(`a read after ${after} has the index ${result.index}`);
    if (after > 0) user.state.seen.add("a blocking read is woken");
    after = result.index;
  }
}

/** As Patroni: relies on twice the TTL from before it last asked, less the drift of the leader's clock. */
function* holdByTime(user: User, node: number, id: string, hold: Hold, askedMs: number): Steps {
  hold.untilMs = askedMs + (2 * ttlMs) / fastest;
  while (user.rng.chance(0.7)) {
    yield* user.sleep(user.rng.below(ttlMs));
    const { nowMs } = user;
    const isAlive = yield* renew(user, node, id);
    if (isAlive === false) return;
    if (isAlive === true) hold.untilMs = nowMs + (2 * ttlMs) / fastest;
  }
  if (user.rng.chance(0.5)) return;
  hold.untilMs = Math.min(hold.untilMs, user.nowMs);
  const unlock = { verb: "unlock", key: lockKey, session: id, value: newValue(user) } as const;
  yield* ask(user, node, { op: "txn", operations: [unlock] });
}

/** As Consul's Go client once its renewals have stopped: holds until a blocking read fails or shows another holder. */
function* holdByRead(user: User, node: number, id: string, hold: Hold, askedMs: number): Steps {
  const others = user.nodes.filter(({ n }) => n !== node);
  const untilMs = user.nowMs + 2 * lockDelayMs;
  if (user.rng.chance(0.5) && untilMs < user.scenario.durationMs)
    user.fault({ kind: "partition", groups: [[node], others], untilMs });
  for (let after = hold.token; ; ) {
    const result = yield* ask(user, node, { op: "get", key: lockKey, after });
    const ticksMs = [askedMs, ...(user.state.ticksMs[node] ?? []).filter((ms) => ms > askedMs)];
    hold.untilMs =
      ticksMs.find((ms, i) => (ticksMs[i + 1] ?? user.nowMs) - ms > frozenMs) ?? user.nowMs;
    if (result === null) user.state.seen.add("a holder's blocking read fails");
    if (result?.is !== "keys" || result.entries[0]?.session !== id) return;
    after = result.index;
  }
}

export function* holder(user: User): Steps {
  const { rng, state } = user;
  for (;;) {
    yield* user.sleep(rng.below(200));
    const [node, isByRead] = [anyNode(user), user.params.holdsByRead && rng.chance(0.4)];
    const session = yield* createSession(user, node, ttlMs, isByRead ? lockDelayMs : 0);
    if (session === null) continue;
    for (let askedMs = user.nowMs; yield* renew(user, node, session); askedMs = user.nowMs) {
      const lock = { verb: "lock", key: lockKey, session, value: newValue(user) } as const;
      const result = yield* ask(user, node, { op: "txn", operations: [lock] });
      if (result?.is === "conflict") {
        if (result.failed[0]?.reason === "delayed") state.seen.add("a lock delay refuses");
        yield* user.sleep(rng.between(50, 300));
        continue;
      }
      for (const { token } of entriesOf(result)) {
        const hold = { client: session, token, fromMs: user.nowMs, untilMs: user.nowMs };
        state.holds.push(hold);
        if (token > (state.foundings[1]?.group ?? Infinity))
          state.seen.add("a lock is granted after a recovery");
        yield* (isByRead ? holdByRead : holdByTime)(user, node, session, hold, askedMs);
      }
      break;
    }
  }
}
