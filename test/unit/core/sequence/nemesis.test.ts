import { expect, test } from "vitest";
import { type ActorId, actorId, address } from "../../../../core/base/ids.ts";
import { IntervalSet } from "../../../../core/base/interval-set.ts";
import { Allocator, type AllocatorInput } from "../../../../core/sequence/allocator.ts";
import type { AllocatorView } from "../../../../core/sequence/peers.ts";
import { Ranges, type SavedRanges } from "../../../../core/sequence/ranges.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { defineModule } from "../../../../sim/module/api.ts";
import type { FullProtocolNode, Protocol } from "../../../../sim/protocol/api.ts";
import { runScenario } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import { mandateOf, standIn } from "../../../../core/sequence/stand-in.ts";
import type { RangeMessage } from "../../../../core/wire/range-messages.ts";

const seeds = Number(process.env["SEQUENCE_SEEDS"] ?? 20);
const max = 2 ** 40;
const at = (n: number) => address(String(n));

/**
 * Hosts allocators that use up their numbers fast. Membership is at its worst: it drops a member after a second of
 * silence, and a newcomer learns only of nodes that it can reach.
 */
class Fleet {
  readonly owners = new Map<ActorId, IntervalSet>();
  readonly problems = new Set<string>();
  readonly lastGivenMs = new Map<number, number>();
  restores = 0;
  standIns = 0;
  /** The chance that a node's store stalls, at each piece of work. */
  stallChance = 0;
  readonly #backups: SavedRanges[] = [];
  readonly #running = new Map<number, Ranges>();
  #actors = 0;

  start(node: FullProtocolNode): Protocol {
    const { disk, rng, n } = node;
    const isFirst = this.#actors === 0;
    if (disk.get("actor") === undefined || rng.chance(0.5)) this.#renew(node);
    const ranges = new Ranges(disk.get("actor") as ActorId, disk.get("ranges"));
    this.#running.set(n, ranges);
    const heardMs = new Map<number, number>();
    let hasJoined = isFirst || (disk.get("joined") as unknown) === ranges.actor;
    let isLeaving = false;
    const stalledPeers = new Set<number>();
    let stalledUntilMs = 0;
    let mandate = mandateOf(ranges);
    /** Lost with the process, as in the network thread. */
    const unread: AllocatorInput["heard"][number][] = [];
    const view = (): AllocatorView => {
      const heard = [...heardMs].flatMap(([peer, ms]) => (node.nowMs - ms < 1000 ? peer : []));
      const up = heard.filter((peer) => !stalledPeers.has(peer)).map(at);
      const stalled = heard.filter((peer) => stalledPeers.has(peer)).map(at);
      const others = { up, stalled, down: [], left: [], forgotten: [] };
      return { self: at(n), bootstrapNodes: 0, hasJoined, isLeaving, ...others };
    };
    const begin = () => new Allocator(ranges, createRng(String(rng.unit())), view());
    let allocator = begin();
    let from = 1;
    const step = (arrived: AllocatorInput["heard"] = []): void => {
      unread.push(...arrived);
      if (node.nowMs < stalledUntilMs) return;
      const heard = unread.splice(0);
      const { sends, delayMs, hasLeft } = allocator.step(node.nowMs, { view: view(), heard }, [
        [from, max],
      ]);
      if (hasJoined) disk.set("joined", ranges.actor);
      if (ranges.isUnsaved) {
        disk.set("ranges", ranges.toSave());
        disk.sync();
        ranges.isUnsaved = false;
        this.#backups.push(ranges.toSave());
        this.#check(ranges);
      }
      ({ mandate } = allocator);
      for (const [to, message] of sends)
        for (let copies = rng.chance(0.1) ? 2 : 1; copies > 0; copies--)
          node.send(Number(to), message, { bytes: 100 });
      // A graceful restart.
      if (hasLeft) [isLeaving, allocator] = [false, begin()];
      if (delayMs !== null) node.setTimer("step", delayMs);
    };
    const take = (): void => {
      isLeaving ||= node.nowMs < 25_000 && rng.chance(0.03);
      const need = { from, max, count: 1 };
      if (allocator.isAlone) ranges.gain(ranges.free(need, 1) as [number, number]);
      const taken = ranges.take(from, max, 1);
      if (taken === null) allocator.lacks(need);
      else this.lastGivenMs.set(n, node.nowMs);
      from = rng.chance(0.02) ? 1 : (taken ?? from) + rng.below(200_000);
      step();
    };
    const voteWhileStalled = (peer: number, claim: RangeMessage<"claim">): void => {
      const answer = mandate && standIn(mandate, view(), createRng("unused"), [at(peer), claim]);
      if (answer === null) return;
      this.standIns++;
      unread.push([at(peer), answer.reminder]);
      node.send(peer, answer.vote, { bytes: 100 });
    };
    const work = (): void => {
      const mayStall = this.stallChance > 0 && node.nowMs >= stalledUntilMs && node.nowMs < 20_000;
      if (mayStall && rng.chance(this.stallChance)) stalledUntilMs = node.nowMs + rng.below(4000);
      const isStalled = node.nowMs < stalledUntilMs;
      if (!isStalled) take();
      const others = [...this.#running.keys()].filter((other) => other !== n);
      node.send(others, { kind: "hello", hasJoined, isStalled });
      node.setTimer("work", 250);
    };
    return {
      start: work,
      timer: (name) => (name === "work" ? work() : step()),
      message: (peer, message) => {
        heardMs.set(peer, node.nowMs);
        if (message.kind !== "hello") {
          step([[at(peer), message]]);
          if (message.kind === "claim" && node.nowMs < stalledUntilMs)
            voteWhileStalled(peer, message);
          return;
        }
        stalledPeers[message.isStalled ? "add" : "delete"](peer);
        if (!hasJoined && message.hasJoined && node.nowMs >= stalledUntilMs) {
          hasJoined = true;
          step();
        }
      },
    };
  }

  #check({ actor, used, spare }: Ranges): void {
    const own = this.owners.get(actor) ?? new IntervalSet();
    own.addAll(used);
    this.owners.set(actor, own);
    for (const [other, numbers] of this.owners)
      if (other !== actor && (numbers.meets(own) || numbers.meets(spare)))
        this.problems.add(`actor ${Number(actor)} owns what ${Number(other)} has used`);
  }

  /** Goes on as a fresh actor. If the assumptions allow it, from an empty disk or any old copy of any node's. */
  #renew({ disk, rng, n }: FullProtocolNode): void {
    const lost = this.#running.get(n);
    const others = [...this.#running].filter(([other]) => other !== n);
    const remembers = ({ granted, witnesses }: Ranges): boolean =>
      witnesses.length > 0 &&
      lost?.granted.ranges().every((one) => granted.hasAll(...one)) === true;
    const isSafe = others.some(
      ([keeper, ranges]) =>
        remembers(ranges) &&
        others.every(([i, { roster }]) => i === keeper || roster.has(at(keeper))),
    );
    if (lost !== undefined && !isSafe) return;
    disk.set("actor", actorId(String(++this.#actors).padStart(32, "0")));
    if (isSafe) this.restores++;
    if (rng.chance(0.3) || this.#backups.length === 0) disk.delete("ranges");
    else disk.set("ranges", rng.pick(this.#backups));
    disk.sync();
  }
}

test("SQ01, SQ13: no number has two actors under the nemesis", { timeout: seeds * 15_000 }, () => {
  let [restores, standIns] = [0, 0];
  for (let seed = 1; seed <= seeds; seed++) {
    const fleet = new Fleet();
    fleet.stallChance = seed % 5 < 2 ? 0.3 : 0;
    const scenario = defineScenario({
      nodes: 2 + (seed % 4),
      durationMs: 40_000,
      faults: [
        {
          kind: "random",
          fromMs: 0,
          toMs: 25_000,
          everyMs: seed % 3 === 0 ? 500 : 2000,
          kinds: ["partition", "link", "crash", "pause", "join"],
          disks: ["kept", "torn"],
        },
      ],
    });
    const use = defineModule({ protocol: (node) => fleet.start(node) });
    expect(runScenario(scenario, { seed, use }).violations, `seed ${seed}`).toEqual([]);
    expect([...fleet.problems], `seed ${seed}`).toEqual([]);
    expect(Math.min(...fleet.lastGivenMs.values()), `seed ${seed}`).toBeGreaterThan(30_000);
    restores += fleet.restores;
    standIns += fleet.standIns;
  }
  expect(restores).toBeGreaterThan(0);
  expect(standIns).toBeGreaterThan(0);
});
