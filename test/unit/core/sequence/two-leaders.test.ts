/** Two nodes that each take themselves for the leader claim at once, and their messages arrive in any order. */
import { expect, test } from "vitest";
import { type Address, address } from "../../../../core/base/ids.ts";
import { type Rng, shuffle } from "../../../../core/base/rng.ts";
import { Allocator } from "../../../../core/sequence/allocator.ts";
import { Ranges } from "../../../../core/sequence/ranges.ts";
import type { RangeMessage } from "../../../../core/wire/range-messages.ts";
import { createRng, pick } from "../../../../sim/kernel/rng.ts";
import { actor, Cluster, list, max } from "./cluster.ts";

const bootstrapNodes = Number(process.env["SEQUENCE_SEEDS"] ?? 20);
/** Long enough for a few tries. */
const claimMs = 5000;

/** Lets a and b make one claim each, while they list each other as down. A voter may restart before it hears an outcome. */
function afterRivalClaims(names: string, rng: Rng, left: readonly Address[] = []): Cluster {
  const cluster = new Cluster(names);
  const links = new Map<string, RangeMessage[]>();
  const deliver = (from: Address, self: Address, message: RangeMessage): void => {
    const isLeader = "ab".includes(self);
    const down = isLeader ? list("ab".replace(self, "")) : [];
    const up = list(names).filter((one) => one !== self && !down.includes(one));
    const view = { self, bootstrapNodes: 0, hasJoined: true, up, down, left, forgotten: [] };
    if (!isLeader && message.kind === "won" && rng.below(2) === 0) {
      const stored = new Ranges(actor, cluster.ranges(self).toSave());
      cluster.nodes.set(self, new Allocator(stored, rng, view));
    }
    const node = cluster.nodes.get(self) as Allocator;
    const { sends } = node.step(cluster.nowMs, { view, heard: [[from, message]] }, []);
    for (const [to, sent] of sends) links.set(self + to, [...(links.get(self + to) ?? []), sent]);
  };
  for (const leader of list("ab")) {
    const need = { from: pick(rng, [2_000_000, 5_000_000]), max, count: 1 };
    deliver(address("c"), leader, { kind: "borrow", id: 1, mayClaim: true, ...need });
  }
  for (;;) {
    const busy = [...links].filter(([, messages]) => messages.length > 0);
    if (busy.length === 0) return cluster;
    const [link, messages] = pick(rng, busy);
    const [from, to] = list(link) as [Address, Address];
    deliver(from, to, messages.shift() as RangeMessage);
  }
}

test("SQ03, SQ14: after rival claims, at most one side of a partition can claim", {
  timeout: bootstrapNodes * 5000,
}, () => {
  for (let seed = 1; seed <= 25 * bootstrapNodes; seed++) {
    const rng = createRng(String(seed));
    const voters = pick(rng, ["cd", "cd", "cde", "cdef"]).split("");
    const cluster = afterRivalClaims(`ab${voters.join("")}`, rng);
    shuffle(voters, rng);
    const withA = voters.splice(0, 1 + rng.below(voters.length - 1));
    const sides = [`a${withA.join("")}`, `b${voters.join("")}`];
    const winners = sides.filter((side) => cluster.claims(side, {}, claimMs));
    expect(winners.length, `seed ${seed}`).toBeLessThan(2);
  }
});

test("SQ14: after rival claims, enough witnesses remain to leave out a node (seed sweep/7512)", {
  timeout: bootstrapNodes * 5000,
}, () => {
  for (let seed = 1; seed <= 3 * bootstrapNodes; seed++) {
    const left = list("z");
    const cluster = afterRivalClaims("abcdefg", createRng(String(seed)), left);
    expect(cluster.claims("abcdefg", { left }, claimMs), `seed ${seed}`).toBe(true);
  }
});
