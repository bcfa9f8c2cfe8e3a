/** Founds the group, changes its voters, destroys disks and recovers. When the faults are over, it demands progress. */
import type { VoterName } from "../../../core/agreement/state.ts";
import type { Steps } from "../../../packaging/exports/sim.ts";
import { anyNode, ask, keys, lockDelayMs, lockKey, newValue, ttlMs, type User } from "./clients.ts";
import { addressOf, numberOf } from "./host.ts";
import { rowOf } from "./table.ts";
import { isSettled, textOf } from "./witness.ts";

/** Ids of groups are multiples of this, so an index tells its group. */
export const groupSpan = 100_000;
const prefixes = ["k/", "lock/"];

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
    if (user.nowMs < lastMs) yield* act(user);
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
  if (dice < 0.15) yield* ask(user, leader, { op: "resign" });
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

function drawNodes({ rng, nodes }: User): number[] {
  const count = rng.pick([1, 3, 3, 3, 3, 5, 5].filter((size) => size <= nodes.length));
  return rng.sample(nodes, count).map(({ n }) => n);
}

function* loseDisk(user: User, node: number): Steps {
  const isLate = user.nowMs >= user.scenario.durationMs;
  const crash = isLate ? null : user.fault({ kind: "crash", node, disk: "lost" });
  yield* user.sleep(10);
  crash?.lift();
  yield* user.sleep(10);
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

/** An operator vouches that the nodes which cannot be fenced are gone. This one destroys their files. */
function* recover(user: User): Steps {
  const { state } = user;
  const nodes = drawNodes(user);
  const founder = nodes[0] as number;
  yield* user.sleep(10);
  const id = groupSpan * (user.history.length + 1);
  for (const { n } of user.nodes) {
    if (state.ids[n] === undefined) continue;
    if ((yield* ask(user, n, { op: "fence", group: id - 1 })) !== null) continue;
    yield* loseDisk(user, n);
    if (state.ids[n] !== undefined) return;
  }
  const voters = yield* enlist(user, nodes);
  if (voters === null) return;
  const group = { id, version: id, voters, wanted: voters, prefixes, longestTtlMs: 0 };
  const delayMs =
    state.group === undefined ? 0 : 2 * ttlMs + Number(user.params.holdsByRead) * lockDelayMs;
  if ((yield* ask(user, founder, { op: "found", group, delayMs })) === null) return;
  state.stuck = "the new group has elected no leader";
  while (state.group?.id !== id) yield* user.sleep(20);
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
