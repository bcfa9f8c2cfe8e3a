/** The machines for waits and for joining, beside real replicas. The tests carry their messages by hand. */
import { describe, expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import type { PeersWanted } from "../../../../core/wait/audience.ts";
import { JoinWatch } from "../../../../core/life-cycle/join-watch.ts";
import { maxWaits } from "../../../../core/wait/version-waits.ts";
import { noRolls } from "../../../../core/migration-lock/electors.ts";
import { Reach } from "../../../../core/migration-lock/reach.ts";
import type { WaitEffect, WaitMessage, WaitResult } from "../../../../core/wait/port.ts";
import { Waits } from "../../../../core/wait/waits.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { actorOf, Cluster, identityOf } from "../node/cluster.ts";

const dayMs = 86_400_000;
const at = (n: number): Address => identityOf(n).address;

/** One process of a node. */
class Process {
  readonly join: JoinWatch;
  readonly waits: Waits;
  readonly out: WaitEffect[] = [];
  isQuarantined = false;
  readonly #cluster: Cluster;
  readonly #n: number;

  constructor(cluster: Cluster, n: number, hasRestarted = false) {
    const { replica } = cluster.node(n);
    this.#cluster = cluster;
    this.#n = n;
    this.join = new JoinWatch(cluster.nowMs, {
      replica,
      isReseeded: false,
      activity: () => 0,
    });
    this.join.bootstrapNodes = [at(9)];
    if (!hasRestarted) this.join.end();
    const rng = createRng(`${n}/${replica.membership.identity.epoch}`);
    this.waits = new Waits({
      replica,
      majority: new Reach(replica, () => noRolls),
      join: this.join,
      isQuarantined: () => this.isQuarantined,
      rng,
    });
  }

  begin(
    peers: PeersWanted | null,
    version = 1,
    actor = actorOf(this.#n),
    timeoutMs = 5000,
  ): number {
    return this.waits.begin(this.#cluster.nowMs, { actor, version, peers, timeoutMs }, this.out);
  }

  /** As a client's transaction waits. */
  beginAsClient(peers: PeersWanted, version: number): number {
    const request = { actor: actorOf(this.#n), version, peers, timeoutMs: 5000, isOfClient: true };
    return this.waits.begin(this.#cluster.nowMs, request, this.out);
  }

  checkMajority(readsWrites: boolean): number {
    return this.waits.checkMajority(
      this.#cluster.nowMs,
      { readsWrites, timeoutMs: 5000 },
      this.out,
    );
  }

  moved(): void {
    this.waits.moved(this.#cluster.nowMs, null, this.out);
  }

  hear(from: number, message: WaitMessage): void {
    this.waits.message(this.#cluster.nowMs, at(from), message, this.out);
  }

  /** Delivers what this process has sent to another. */
  tell(other: Process, change = (message: WaitMessage) => message): void {
    for (const effect of this.out.splice(0)) {
      if (effect.type !== "send" || effect.to !== at(other.#n)) this.out.push(effect);
      else other.hear(this.#n, change(decodeHost(encodeHost(effect.message)) as WaitMessage));
    }
  }

  /** Asks the other, and hears its answer. */
  ask(...others: Process[]): void {
    for (const other of others) {
      this.tell(other);
      other.tell(this);
    }
  }

  get results(): WaitResult[] {
    return this.out.flatMap((effect) => (effect.type === "done" ? [effect.result] : []));
  }

  get asked(): Address[] {
    return this.out.flatMap((effect) => (effect.type === "send" ? [effect.to] : []));
  }
}

/** Node 0 has written a version, which has not spread yet. */
function written(absent: readonly number[] = []) {
  const cluster = new Cluster({ nodes: 3, absent });
  const [a, b, c] = [0, 1, 2].map((n) => new Process(cluster, n)) as [Process, Process, Process];
  cluster.put(0, "k");
  return { cluster, a, b, c };
}

test("WT02: a peer that has begun to stop counts for wait=all, but not for wait=N (seed sweep/4541)", () => {
  const { cluster, a, b, c } = written();
  cluster.run(100);
  const condition = { isLeaving: true, isIncomplete: false, awaits: false, listsAsker: false };
  cluster.node(1).replica.reportCondition(() => condition);
  a.begin(1);
  a.begin("all");
  a.tell(b);
  b.tell(a, (message) => decodeHost(encodeHost(message)) as WaitMessage);
  expect(a.results).toEqual([]);
  a.ask(c);
  expect(a.results.map(({ applied }) => applied)).toEqual([1, 2]);
});

describe("a wait for a version", () => {
  test("WT01: is met once the version is applied, and ends once", () => {
    const { cluster, b } = written();
    const id = b.begin(null, 1, actorOf(0));
    cluster.run(100);
    b.isQuarantined = true;
    b.moved();
    expect(b.results).toEqual([]);
    b.isQuarantined = false;
    b.moved();
    b.waits.timer(5000, id, b.out);
    expect([b.results, b.waits.forVersions]).toEqual([[{ wanted: 1, applied: 1 }], 0]);
  });

  test("GO25: hurries the batches of the node that waits, and of the peers that it asks", () => {
    const { a, b, c } = written();
    a.begin(1);
    a.tell(b);
    c.begin(null, 1, actorOf(0));
    for (const { out } of [a, b, c]) expect(out).toContainEqual({ type: "hurry" });
  });

  test("WT01: fails when its time is over", () => {
    const { b } = written();
    const id = b.begin(null, 7, actorOf(0));
    b.waits.timer(4999, id, b.out);
    expect(b.results).toEqual([]);
    b.waits.timer(5000, id, b.out);
    expect([b.results, b.waits.forVersions]).toEqual([[{ wanted: 1, applied: 0 }], 0]);
  });

  test("WT08: peers' questions expire, and a full table refuses a client at once", () => {
    const { b } = written();
    for (let id = 0; id <= maxWaits; id++) {
      b.hear(0, { kind: "askApplied", id, actor: actorOf(0), version: 7 });
    }
    b.begin(null, 7, actorOf(0));
    expect([b.waits.forVersions, b.results]).toEqual([maxWaits, [{ wanted: 1, applied: 0 }]]);
    b.waits.timer(119_000, 0, b.out);
    expect(b.waits.forVersions).toBe(maxWaits);
    b.waits.timer(120_000, 0, b.out);
    expect(b.waits.forVersions).toBe(0);
  });
});

describe("a wait for peers", () => {
  test("WT02: a peer answers once it has the version, and counts once; a stranger does not count", () => {
    const { cluster, a, b, c } = written();
    const id = a.begin(2);
    a.ask(b, c);
    cluster.run(100);
    expect(a.results).toEqual([]);
    b.moved();
    b.tell(a);
    for (const from of [1, 7])
      a.hear(from, { kind: "applied", id, past: { actor: actorOf(1), version: 0 } });
    expect(a.results).toEqual([]);
    c.moved();
    c.tell(a);
    expect(a.results).toEqual([{ wanted: 2, applied: 2 }]);
  });

  test("WT02: nobody is asked before the replica has the version, or for wait=0", () => {
    const { cluster, a } = written();
    a.begin(0);
    a.begin("all", 2);
    expect([a.asked, a.results]).toEqual([[], [{ wanted: 0, applied: 0 }]]);
    cluster.put(0, "k");
    a.moved();
    expect(a.asked).toEqual([at(1), at(2)]);
  });

  test("WT03: only those that have not answered are asked again, ever more rarely", () => {
    const { cluster, a, b } = written();
    cluster.run(100);
    const id = a.begin("all", 1, actorOf(0), 100_000);
    a.ask(b);
    const delays: number[] = [];
    for (let nowMs = cluster.nowMs; a.results.length === 0; ) {
      expect(a.asked).toEqual([at(2)]);
      const timer = a.out.splice(0).find((effect) => effect.type === "timer");
      delays.push((timer?.delayMs ?? Infinity) / 1000);
      nowMs += timer?.delayMs ?? Infinity;
      a.waits.timer(nowMs, id, a.out);
    }
    expect([delays, a.results]).toEqual([[1, 2, 4, 8, 16, 30, 30, 9], [{ wanted: 2, applied: 1 }]]);
  });

  test("WT10: wait=1 asks three peers of its region, first one that gets the version directly", () => {
    const cluster = new Cluster({ nodes: 24, regionOf: (n) => `r${n % 2}` });
    for (let n = 0; n < 24; n++) {
      cluster.run(200);
      const since = cluster.sent.length;
      cluster.put(n, "k", `of ${n}`);
      const actor = new Process(cluster, n);
      actor.begin(1);
      const { membership } = cluster.node(n).replica;
      const regions = actor.asked.map((peer) => membership.regionOf(peer));
      expect(regions).toEqual(Array(3).fill(`r${n % 2}`));
      expect(cluster.sentOf("push", since).map(({ to }) => at(to))).toContain(actor.asked[0]);
    }
  });

  test.each([
    [5000, { 0: 3, 1000: 12, 2500: 19 }],
    [400, { 0: 3, 200: 19 }],
  ])("WT10: an unanswered wait of %i ms widens, and the last peer counts", (timeoutMs, counts) => {
    const cluster = new Cluster({ nodes: 20 });
    cluster.put(0, "k");
    const a = new Process(cluster, 0);
    const id = a.begin(1, 1, actorOf(0), timeoutMs);
    const seen: Record<number, number> = { 0: a.asked.length };
    for (let ms = 0; ms < timeoutMs / 2; seen[ms] = a.asked.length) {
      ms += a.out.splice(0).find((effect) => effect.type === "timer")?.delayMs ?? Infinity;
      a.waits.timer(cluster.nowMs + ms, id, a.out);
    }
    expect(seen).toEqual(counts);
    a.waits.message(
      cluster.nowMs,
      a.asked.at(-1) as Address,
      { kind: "applied", id, past: { actor: actorOf(1), version: 0 } },
      a.out,
    );
    expect(a.results).toEqual([{ wanted: 1, applied: 1 }]);
  });

  test("WT04: the late answer to a question from before a restart confirms no later write", () => {
    const { cluster, a, b } = written();
    a.begin(1);
    a.tell(b);
    cluster.restart(0);
    cluster.run(1000);
    const again = new Process(cluster, 0);
    cluster.put(0, "later");
    again.begin(1, 2);
    b.moved();
    expect(b.asked).toEqual([at(0)]);
    b.tell(again);
    expect(again.results).toEqual([]);
  });
});

describe("what a transaction could read", () => {
  const questionTo = ({ out }: Process, peer: number) =>
    out.findLast((effect) => effect.type === "send" && effect.to === at(peer));

  test.each([0, 1])(
    "WT12: a peer answers once it holds another node's write too, with %i own versions",
    (own) => {
      const cluster = new Cluster({ nodes: 3 });
      const [a, b] = [new Process(cluster, 0), new Process(cluster, 1)];
      if (own === 1) cluster.put(0, "own");
      cluster.run(100);
      cluster.cut([1], [0, 2]);
      cluster.put(2, "k");
      cluster.run(100);
      a.beginAsClient(1, own);
      a.ask(b);
      expect(a.results).toEqual([]);
      cluster.heal();
      cluster.run(30_000);
      b.moved();
      b.tell(a);
      expect(a.results).toEqual([{ wanted: 1, applied: 1 }]);
    },
  );

  test("WT12: a question omits what the peer has confirmed in its present run", () => {
    const { cluster, a, b } = written();
    cluster.put(2, "k");
    cluster.run(100);
    a.beginAsClient(1, 1);
    a.ask(b);
    cluster.put(0, "later");
    a.beginAsClient(1, 2);
    expect(questionTo(a, 1)).toMatchObject({
      message: { seen: [{ actor: actorOf(0), version: 2 }] },
    });
    expect(questionTo(a, 2)).toMatchObject({ message: { seen: { length: 2 } } });
    cluster.restart(1);
    cluster.run(5000);
    a.beginAsClient(1, 2);
    expect(questionTo(a, 1)).toMatchObject({ message: { seen: { length: 2 } } });
  });
});

describe("a majority", () => {
  const listedMs = 300_000;
  /** Node 0 has written, and has seen all but the first `running` nodes go down. */
  function after(nodes: number, running: number) {
    const cluster = new Cluster({
      nodes,
      config: (usual) => ({ ...usual, swim: { ...usual.swim, downRetentionMs: listedMs } }),
    });
    cluster.put(0, "k");
    cluster.run(100);
    for (let n = running; n < nodes; n++) cluster.node(n).down = true;
    cluster.run(60_000);
    const [a, ...peers] = Array.from({ length: running }, (_, n) => new Process(cluster, n));
    return { cluster, a: a as Process, peers };
  }
  const sides = [
    [1, 1, true],
    [2, 1, false],
    [3, 1, false],
    [3, 2, true],
    [4, 2, false],
    [5, 2, false],
    [5, 3, true],
  ] as const;
  const met = ({ results }: Process) => results.map(({ applied, wanted }) => applied >= wanted);

  test.each(sides)(
    "WT13, WT14, MR06: of %i members, %i run: met is %s",
    (nodes, running, isMet) => {
      const { a, peers } = after(nodes, running);
      a.beginAsClient("all", 1);
      a.checkMajority(false);
      a.checkMajority(true);
      a.ask(...peers);
      expect(met(a)).toEqual([isMet, isMet, isMet]);
    },
  );

  test("WT13: only the larger side decides, also when the member list has dropped the other", () => {
    for (const running of [1, 2]) {
      const { cluster, a, peers } = after(3, running);
      cluster.run(2 * listedMs);
      expect(cluster.node(0).replica.membership.members()).toHaveLength(running);
      a.beginAsClient("decided", 1);
      a.ask(...peers);
      expect(met(a)).toEqual([running === 2]);
    }
  });

  test("WT14: members that seem to run count only once they have answered", () => {
    const { cluster, a } = after(3, 3);
    const id = a.checkMajority(false);
    a.waits.timer(cluster.nowMs + 4999, id, a.out);
    expect(met(a)).toEqual([]);
    a.waits.timer(cluster.nowMs + 5000, id, a.out);
    expect(met(a)).toEqual([false]);
  });

  test("WT14: a read waits for the writes of every running member, and not for one that goes down", () => {
    const { cluster, a, peers } = after(3, 3);
    cluster.put(1, "k");
    a.checkMajority(true);
    a.ask(...peers);
    expect(met(a)).toEqual([]);
    cluster.run(100);
    a.moved();
    expect(met(a)).toEqual([true]);

    a.out.length = 0;
    const second = a.checkMajority(true);
    a.ask(peers[0] as Process);
    a.waits.timer(cluster.nowMs, second, a.out);
    expect(met(a)).toEqual([]);
    cluster.node(2).down = true;
    cluster.run(60_000);
    a.waits.timer(cluster.nowMs, second, a.out);
    expect(met(a)).toEqual([true]);
  });
});

describe("a decision", () => {
  test("WT05: waits for a member that is down, as wait=all does not", () => {
    const { cluster, a, b } = written();
    cluster.node(2).down = true;
    cluster.run(30_000);
    a.begin("all");
    const id = a.begin("decided");
    a.ask(b);
    a.waits.timer(cluster.nowMs + 5000, id, a.out);
    expect(a.results).toEqual([
      { wanted: 1, applied: 1 },
      { wanted: 2, applied: 1 },
    ]);
  });

  test("WT05: waits for the peer's own writes", () => {
    const { cluster, a, b } = written([2]);
    cluster.run(100);
    cluster.put(1, "k");
    a.begin("decided");
    a.ask(b);
    expect(a.results).toEqual([]);
    cluster.run(100);
    a.moved();
    expect(a.results).toEqual([{ wanted: 1, applied: 1 }]);
  });

  test("WT06: takes in a new member that only a peer knew of", () => {
    const { cluster, a, b, c } = written([2]);
    cluster.run(100);
    cluster.cut([0], [1, 2]);
    cluster.join(2, 1);
    cluster.run(100);
    const id = a.begin("decided");
    a.ask(b);
    expect(a.results).toEqual([]);
    cluster.heal();
    cluster.run(3000);
    a.waits.timer(cluster.nowMs, id, a.out);
    a.ask(b, c);
    expect(a.results).toEqual([{ wanted: 2, applied: 2 }]);
  });
});

describe("after a restart", () => {
  function restartedApart() {
    const { cluster } = written();
    cluster.run(100);
    cluster.cut([0], [1, 2]);
    cluster.put(1, "sold meanwhile");
    const former = cluster.node(0).replica.members.toSave(cluster.nowMs)!;
    cluster.restart(0, [], former);
    const again = new Process(cluster, 0, true);
    cluster.run(6000);
    return { cluster, again };
  }

  test("WT07, RD05: a node that is ready alone decides nothing", () => {
    const { cluster, again } = restartedApart();
    expect(again.join.look(cluster.nowMs)).toBeNull();
    again.begin("decided");
    again.beginAsClient("all", 1);
    expect(again.results).toEqual([
      { wanted: 1, applied: 0 },
      { wanted: 2, applied: 0 },
    ]);
    const saved = cluster.node(0).replica.members.toSave(cluster.nowMs);
    expect(saved?.map(({ address }) => address)).toEqual([at(1), at(2)]);
    expect(again.join.isCurrent(cluster.nowMs + dayMs)).toBe(false);
    expect(again.join.isCurrent(cluster.nowMs + dayMs + 5000)).toBe(true);
  });

  test("RD05: it is current only once it holds what the others wrote meanwhile", () => {
    const { cluster, again } = restartedApart();
    expect(again.join.isCurrent(cluster.nowMs)).toBe(false);
    cluster.heal();
    while (!again.join.isCurrent(cluster.nowMs) && cluster.nowMs < 60_000) cluster.run(1);
    expect(again.join.isOver).toBe(true);
    expect(cluster.node(0).replica.booksOf(actorOf(1))?.held.has(1)).toBe(true);
  });

  test("RD05: a member that nobody lists has left, if a peer has been running all the time", () => {
    for (const [epoch, unmet] of [
      [1, []],
      [0, [at(2)]],
    ] as const) {
      const { cluster } = written([2]);
      const former = [{ ...identityOf(1), epoch }, identityOf(2)];
      cluster.restart(0, [], former);
      cluster.run(1000);
      expect(cluster.node(0).replica.members.unmet(cluster.nowMs)).toEqual(unmet);
    }
  });
});
