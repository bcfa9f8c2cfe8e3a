/**
 * Raft's leader election, with a planted fault: a node does not sync its vote to disk. After a loss of power it has
 * discarded the vote and gives another, so that one term gets two leaders.
 *
 *     patina sim election.json --use election.ts --seed 1 --runs 20
 *
 * `--set params.syncVotes=true` mends it.
 */
import { defineModule, type ProtocolNode } from "patina/sim";

type Message =
  | { kind: "ask"; term: number }
  | { kind: "vote"; term: number }
  | { kind: "heartbeat"; term: number };

interface Ballot {
  term: number;
  votedFor: number | null;
}

const params = { syncVotes: false, heartbeatMs: 100, timeoutMs: 400 };

function election(node: ProtocolNode<Message, typeof params>) {
  const { syncVotes, heartbeatMs, timeoutMs } = node.params;
  // The disk outlives a crash. These variables do not.
  let { term, votedFor } = node.disk.get<Ballot>("ballot") ?? { term: 0, votedFor: null };
  let leader: number | null = null;
  const votes = new Set<number>();

  function save(): void {
    node.disk.set("ballot", { term, votedFor });
    if (syncVotes) node.disk.sync();
  }

  function waitForLeader(): void {
    node.setTimer("election", node.rng.between(timeoutMs, 2 * timeoutMs));
  }

  function enter(next: number): void {
    [term, votedFor, leader] = [next, null, null];
    votes.clear();
    save();
    node.clearTimer("heartbeat");
    waitForLeader();
  }

  function heartbeat(): void {
    node.send(node.peers, { kind: "heartbeat", term });
    node.setTimer("heartbeat", heartbeatMs);
  }

  return {
    start: waitForLeader,
    timer(name: string) {
      if (name === "heartbeat") return heartbeat();
      enter(term + 1);
      node.send([node.n, ...node.peers], { kind: "ask", term });
    },
    message(from: number, message: Message) {
      if (message.term < term) return;
      if (message.term > term) enter(message.term);
      if (message.kind === "heartbeat") {
        leader = from;
        waitForLeader();
      } else if (message.kind === "ask") {
        if (votedFor !== null && votedFor !== from) return;
        votedFor = from;
        save();
        node.send(from, { kind: "vote", term });
      } else if (leader === null && 2 * votes.add(from).size > node.peers.length + 1) {
        leader = node.n;
        node.clearTimer("election");
        heartbeat();
      }
    },
    state: () => ({ term, leader }),
  };
}

export default defineModule({
  params,
  protocol: election,
  tolerates: "minority",
  state: () => ({ leaders: new Map<number, number>() }),
  always: {
    "one-leader-a-term"({ state: { leaders } }, { n, state: { term, leader } }) {
      if (leader !== n) return true;
      const first = leaders.get(term) ?? n;
      leaders.set(term, first);
      return first === n || `n${first} and n${n} have both won term ${term}`;
    },
  },
  eventually: {
    "all-follow-one-leader": (sim, { state }) =>
      sim.live.some(
        ({ n, state: its }) => n === state.leader && n === its.leader && its.term === state.term,
      ),
  },
  sometimes: { "leader-changes": (sim) => new Set(sim.state.leaders.values()).size > 1 },
  metrics: { terms: (sim) => Math.max(...sim.live.map(({ state }) => state.term)) },
});
