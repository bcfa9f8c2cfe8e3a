/** Founds the group, changes its voters, replaces hosts and recovers. When the faults are over, it demands progress. */
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import { recoverGroup, type Recovery } from "../../../core/agreement/recover.ts";
import type { Group, VoterName } from "../../../core/agreement/state.ts";
import type { Steps } from "../../../packaging/exports/sim.ts";
import { anyNode, ask, keys, lockDelayMs, lockKey, newValue, ttlMs, type User } from "./clients.ts";
import { addressOf, numberOf, slowSyncMs } from "./host.ts";
import { bookPrefix } from "./recoveries.ts";
import { Interrupted, RecoveringNode } from "./recovering-node.ts";
import { rowOf } from "./table.ts";
import { isSettled, textOf } from "./witness.ts";

const prefixes = ["k/", "lock/", bookPrefix];
const noGroup: Group = {
  id: 0,
  origin: 1,
  version: 0,
  voters: [],
  wanted: [],
  prefixes,
  longestTtlMs: 0,
};

export function* operator(user: User): Steps {
  const { rng, state, params, scenario } = user;
  // It begins nothing that the end of the faults could cut short.
  const lastMs = scenario.durationMs - 1500;
  while (user.nowMs < lastMs) {
    if (!state.isViable) {
      yield* recover(user);
      continue;
    }
    yield* user.sleep(Math.min(lastMs - user.nowMs + 1, rng.below(2 * params.operatorMs || 1e6)));
    if (user.nowMs < lastMs) yield* (params.replacesHosts ? replaceHosts : act)(user);
  }
  yield* user.sleep(Math.max(0, scenario.durationMs - user.nowMs));
  yield* demandProgress(user);
  state.stuck = null;
}

function* act(user: User): Steps {
  const { rng, state, params } = user;
  const nodes = state.group?.wanted.map(({ address }) => numberOf(address)) ?? [];
  const leader = user.live.find((node) => node.state?.role === "leader")?.n ?? rng.pick(nodes);
  const [dice, old] = [rng.unit(), rng.chance(0.5) ? leader : rng.pick(nodes)];
  if (dice < 0.05) state.slowUntilMs[old] = user.nowMs + 1000;
  else if (dice < 0.15) yield* ask(user, leader, { op: "resign" });
  else if (dice < 0.4 && params.losesDisks) {
    yield* loseDisk(user, old);
    yield* user.sleep(rng.below(600));
    yield* configure(user, nodes);
  } else if (dice < 0.45 && params.losesDisks) yield* recover(user);
  else if (dice < 0.7) {
    const spare = user.nodes.map(({ n }) => n).filter((n) => n === old || !nodes.includes(n));
    yield* configure(
      user,
      nodes.map((n) => (n === old ? rng.pick(spare) : n)),
    );
  } else yield* configure(user, drawNodes(user));
}

function* replaceHosts(user: User): Steps {
  const { rng, state } = user;
  const all = user.nodes.map(({ n }) => n);
  const nodes = state.group?.wanted.map(({ address }) => numberOf(address)) ?? [];
  const [dice, old] = [rng.unit(), rng.pick(nodes)];
  const fresh = all.find((n) => !nodes.includes(n));
  const others = nodes.filter((n) => n !== old);
  state.backups.push(rng.pick(state.tables).backup());
  if (rng.chance(0.2)) state.slowUntilMs[rng.pick(nodes)] = user.nowMs + 1000;
  if (dice < 0.3) {
    yield* configure(user, others.concat(fresh ?? []));
    const votes = () => state.group?.voters.some(({ id }) => id === state.ids[old]);
    for (let i = 0; i < 20 && votes(); i++) yield* user.sleep(50);
    if (votes()) return;
    state.seen.add("a voter leaves");
    yield* loseDisk(user, old);
    if (fresh === undefined) yield* configure(user, nodes);
  } else if (dice < 0.6) {
    yield* loseDisk(user, old);
    yield* configure(user, [...others, fresh ?? old]);
  } else if (dice < 0.75) {
    // The survivor falls behind, but its mirror does not.
    const cut = user.fault({ kind: "partition", groups: [[old], all.filter((n) => n !== old)] });
    yield* user.sleep(800);
    for (const n of others) yield* loseDisk(user, n);
    cut.lift();
  } else if (dice < 0.85) for (const n of nodes) yield* loseDisk(user, n);
  else yield* reseed(user);
}

/** New hosts start from any earlier backup, so only the clock knows of the last tokens. */
function* reseed(user: User): Steps {
  const { state, nodes, rng } = user;
  const crashes = nodes.map(({ n }) => user.fault({ kind: "crash", node: n, disk: "lost" }));
  yield* user.sleep(10);
  for (const table of state.tables) table.clear();
  state.fleet = new Map(rng.pick(state.backups));
  state.seen.add("the cluster is reseeded");
  for (const crash of crashes) crash.lift();
  for (const { n } of nodes) countReplaced(user, n);
  yield* user.sleep(10);
}

function countReplaced({ state, nodes }: User, node: number): void {
  state.replaced[node] = (state.replaced[node] ?? 0) + 1;
  if (nodes.every(({ n }) => (state.replaced[n] ?? 0) >= 3))
    state.seen.add("every host is replaced three times");
}

function drawNodes({ rng, nodes }: User): number[] {
  const count = rng.pick([1, 2, 3, 3, 3, 4, 5, 5].filter((size) => size <= nodes.length));
  return rng.sample(nodes, count).map(({ n }) => n);
}

function* loseDisk(user: User, node: number): Steps {
  const { state } = user;
  const id = state.ids[node];
  const isLate = user.nowMs >= user.scenario.durationMs;
  const crash = isLate ? null : user.fault({ kind: "crash", node, disk: "lost" });
  yield* user.sleep(10);
  crash?.lift();
  yield* user.sleep(10);
  if (state.ids[node] !== id) countReplaced(user, node);
}

function* enlist(user: User, nodes: readonly number[]): Steps<VoterName[] | null> {
  const voters: VoterName[] = [];
  for (const to of nodes) {
    // To ask every node each time would let few changes through the faults.
    const node = user.rng.chance(0.8) ? to : anyNode(user);
    const result =
      user.state.ids[to] === undefined ? yield* ask(user, node, { op: "enlist", to }) : null;
    const id = result?.is === "status" ? result.status.id : user.state.ids[to];
    if (id === undefined) return null;
    voters.push({ id, address: addressOf(to) });
  }
  return voters;
}

function* configure(user: User, nodes: readonly number[]): Steps {
  const wanted = yield* enlist(user, nodes);
  const version = user.state.group?.version ?? 0;
  if (wanted !== null)
    yield* ask(user, anyNode(user), { op: "configure", version, wanted, prefixes });
}

/** Gives the order, and follows the hints of its refusals. The first group is a recovery of an unfinished `init`. */
function* recover(user: User): Steps {
  const { state } = user;
  let nodes = drawNodes(user);
  let keysFrom: "voter" | undefined;
  for (let attempt = 0; attempt < 4; attempt++) {
    yield* user.sleep(10);
    const outcome = yield* orderRecovery(user, nodes, keysFrom);
    if (outcome?.is === "torn") state.seen.add("a recovery meets a torn mirror");
    switch (outcome?.is) {
      case "unnamed":
        nodes = [numberOf(outcome.address), ...nodes.slice(1)];
        break;
      case "torn":
      case "behind":
        keysFrom = "voter";
        break;
      case "noVoter":
        // The only other backup is one without keys.
        for (const table of [state.fleet, ...state.tables]) table.clear();
        return;
      case "founded":
        state.stuck = "the new group has elected no leader";
        while (state.group?.id !== outcome.group.id) yield* user.sleep(20);
        return;
      default:
        return;
    }
  }
}

/** Null if a request has failed. */
function* orderRecovery(
  user: User,
  nodes: readonly number[],
  keysFrom?: "voter",
): Steps<Recovery | null> {
  const { state } = user;
  const voters = yield* enlist(user, nodes);
  if (voters === null) return null;
  const host = new RecoveringNode(user, keysFrom !== undefined, (n) => loseDisk(user, n));
  const delayMs =
    state.group === undefined ? 0 : 2 * ttlMs + Number(user.params.holdsByRead) * lockDelayMs;
  try {
    const outcome = yield* recoverGroup(host, noGroup, { voters, delayMs, keysFrom });
    if (
      outcome.is === "founded" &&
      outcome.from === undefined &&
      outcome.copies.some(({ kind }) => kind === "voter")
    )
      state.seen.add("a mirror is newer than the surviving voters");
    return outcome;
  } catch (error) {
    if (error instanceof Interrupted) return null;
    throw error;
  }
}

/**
 * Unless a majority of the disks is lost: the voters become the wanted ones, every node serves, the lock is freed,
 * and the mirror equals the state.
 */
function* demandProgress(user: User): Steps {
  const { state } = user;
  function* until(what: string, attempt: () => Steps<boolean>): Steps {
    state.stuck = what;
    while (state.isViable && !(yield* attempt())) yield* user.sleep(50);
  }
  // Without any group, all that follows would pass unchecked.
  state.stuck = "no group can be founded";
  while (state.group === undefined) yield* recover(user);
  yield* until("the wanted voters are not all healthy voters", function* () {
    const result = yield* ask(user, anyNode(user), { op: "status" });
    if (result?.is !== "status" || result.status.group === null) return false;
    const { group, healthy } = result.status;
    if (group.wanted.some(({ id }) => !state.ids.includes(id)))
      yield* configure(
        user,
        group.wanted.map(({ address }) => numberOf(address)),
      );
    return isSettled(group) && healthy.length === group.voters.length;
  });
  for (const { n } of user.nodes)
    yield* until(`n${n} does not serve`, function* () {
      const set = { verb: "set", key: "k/c", value: newValue(user) } as const;
      const operations = [{ verb: "get-tree", key: "k/" } as const, set];
      return (yield* ask(user, n, { op: "txn", operations })) !== null;
    });
  if (user.params.replacesHosts && (state.group?.voters.length ?? 0) >= 3)
    yield* until("writes wait for the leader's slow disk", function* () {
      const leader = user.live.find((node) => node.state?.role === "leader")?.n;
      if (leader === undefined) return false;
      const untilMs = (state.slowUntilMs[leader] = user.nowMs + slowSyncMs / 2);
      const set = { verb: "set", key: "k/c", value: newValue(user) } as const;
      const result = yield* ask(user, leader, { op: "txn", operations: [set] });
      if (result !== null && user.nowMs < untilMs) return true;
      yield* user.sleep(slowSyncMs);
      return false;
    });
  // As a node would that has run `init` by itself, and then joins.
  const stranger = { ...noGroup, id: 1e13, origin: 1e13, version: 1e13 };
  if (user.rng.chance(0.3))
    user.rng.pick(state.tables).write(groupKey, rowOf(JSON.stringify(stranger)));
  yield* until("the last holder's session does not end", function* () {
    const result = yield* ask(user, anyNode(user), { op: "get", key: lockKey });
    return result?.is === "keys" && result.entries.every(({ session }) => session === "");
  });
  // As a node of an older release would.
  if (user.rng.chance(0.5))
    user.rng
      .pick(state.tables)
      .write(user.rng.pick(keys), user.rng.pick([rowOf("stray"), undefined]));
  yield* until("the mirror differs from the state", function* () {
    const result = yield* ask(user, anyNode(user), { op: "list", key: "k/" });
    if (result?.is !== "keys") return false;
    const values = new Map(result.entries.map(({ key, value }) => [key, value]));
    return state.tables.every(
      (table) =>
        table.group?.version === state.group?.version &&
        keys.every((key) => textOf(table.get(key)?.value) === textOf(values.get(key))),
    );
  });
}
