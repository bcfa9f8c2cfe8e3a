import { expect, test } from "vitest";
import * as limits from "../../../../runtime/engine/transport/limits.ts";
import { announcedDelayMs } from "../../../../runtime/engine/transport/quic/ack-delay.ts";
import { evArrive, evCall, evRtt, evUnreachable } from "../../../../sim/kernel/event-kinds.ts";
import { Kernel } from "../../../../sim/kernel/kernel.ts";
import { createLatencyModel, type LatencySpec } from "../../../../sim/network/latency.ts";
import { Network, unreachableAfterUs } from "../../../../sim/network/network.ts";
import type { Packet } from "../../../../sim/network/packet.ts";
import { quicLimits } from "../../../../sim/network/quic-connections.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

interface Setup {
  readonly latencyMs?: LatencySpec;
  readonly loss?: number;
  readonly duplicate?: number;
  readonly corrupt?: number;
  readonly bytesPerSec?: number;
  readonly quic?: boolean;
}

const swim = 0;
const sync = 2;

/** A network whose nodes are boots in a list, and what it told. */
class Lab {
  readonly kernel = new Kernel();
  readonly network: Network;
  readonly boots = [1, 1, 1, 1];
  readonly log: string[] = [];
  stalled = -1;
  sent = 0;

  constructor(setup: Setup = {}) {
    const { latencyMs = { min: 10, max: 10 }, loss = 0, duplicate = 0, corrupt = 0 } = setup;
    const latency = createLatencyModel(latencyMs, () => 0);
    const config = {
      loss,
      duplicate,
      corrupt,
      bytesPerSec: setup.bytesPerSec ?? 0,
      quic: setup.quic ?? false,
    };
    this.network = new Network(this.kernel, config, latency, createRng("net"), {
      bootOf: (n) => this.boots[n] as number,
      isStalled: (n) => n === this.stalled,
      sent: () => this.sent++,
      arrived: (packet) => this.log.push(`${this.ms} recv ${packet.m}`),
      dropped: (packet, why) => this.log.push(`${this.ms} drop ${packet.m} ${why}`),
      unreachable: (from, to, plane) =>
        this.log.push(`${this.ms} unreachable ${from}>${to}/${plane}`),
    });
  }

  get ms(): number {
    return this.kernel.nowUs / 1000;
  }

  send(
    from: number,
    to: number,
    reliable: boolean,
    bytes = 100,
    plane = reliable ? sync : swim,
  ): void {
    const { nowUs } = this.kernel;
    this.network.send(from, to, plane, reliable, "ping", new Uint8Array(bytes), nowUs);
  }

  /** Runs until `ms`. */
  until(ms: number): this {
    while (this.kernel.take(ms * 1000)) {
      const { kind, a, b, c, ref } = this.kernel;
      if (kind === evArrive) this.network.arrive(ref as Packet);
      else if (kind === evUnreachable) this.network.giveUp(b, a, c);
      else if (kind === evCall) (ref as () => void)();
      else if (kind === evRtt) this.log.push(`${this.ms} rtt ${this.kernel.b / 1000}`);
    }
    this.kernel.advance(ms * 1000);
    return this;
  }

  get arrivalsMs(): number[] {
    return this.log.filter((line) => line.includes("recv")).map((line) => Number.parseInt(line));
  }

  count(word: string): number {
    return this.log.filter((line) => line.includes(word)).length;
  }
}

const timeoutMs = unreachableAfterUs / 1000;

test("SI05: datagrams are lost and doubled as often as the network says", () => {
  const lab = new Lab({ loss: 0.2, duplicate: 0.1 });
  for (let i = 0; i < 10_000; i++) lab.send(0, 1, false);
  lab.until(100);
  expect(lab.count("drop")).toBeGreaterThan(1800);
  expect(lab.count("drop")).toBeLessThan(2200);
  const arrived = lab.count("recv");
  expect(arrived / 8000).toBeGreaterThan(1.07);
  expect(arrived / 8000).toBeLessThan(1.13);
  // Every message ends at least once.
  expect(new Set(lab.log.map((line) => line.split(" ")[2])).size).toBe(10_000);
});

test("SI05: a damaged datagram never arrives", () => {
  const lab = new Lab({ corrupt: 1 });
  lab.send(0, 1, false);
  expect(lab.until(100).log).toEqual(["10 drop 1 corrupt"]);
});

test("SI05: datagrams overtake one another, reliable messages do not", () => {
  const order = (reliable: boolean): number[] => {
    const lab = new Lab({ latencyMs: { min: 1, max: 50 }, loss: reliable ? 0.3 : 0 });
    for (let i = 0; i < 200; i++) {
      lab.send(0, 1, reliable);
      lab.until(lab.ms + 1);
    }
    lab.until(20_000);
    return lab.log
      .filter((line) => line.includes("recv"))
      .map((line) => Number(line.split(" ")[2]));
  };
  const sorted = (list: number[]): number[] => [...list].sort((a, b) => a - b);
  const datagrams = order(false);
  expect(datagrams).toHaveLength(200);
  expect(datagrams).not.toEqual(sorted(datagrams));
  const reliable = order(true);
  expect(reliable).toEqual(sorted(reliable));
});

test("SI06: loss is delay on a stream: everything arrives", () => {
  const lab = new Lab({ loss: 0.1 });
  for (let i = 0; i < 1000; i++) lab.send(0, 1, true);
  lab.until(60_000);
  expect(lab.count("recv")).toBe(1000);
  expect(lab.count("drop")).toBe(0);
  const late = lab.log.filter((line) => line.includes("recv") && Number(line.split(" ")[0]) > 10);
  expect(late.length).toBeGreaterThan(0);
});

test("SI06: planes do not wait for one another", () => {
  const lab = new Lab({ loss: 0.5 });
  for (let i = 0; i < 50; i++) lab.send(0, 1, true, 100, 1);
  lab.send(0, 1, true, 100, sync);
  lab.until(30_000);
  const times = (m: (n: number) => boolean): number[] =>
    lab.log
      .filter((line) => line.includes("recv") && m(Number(line.split(" ")[2])))
      .map((line) => Number(line.split(" ")[0]));
  expect(times((m) => m === 51)[0]).toBeLessThan(Math.max(...times((m) => m <= 50)));
});

test("SI06: a crash of the receiver breaks the connection, and the sender is notified once, later", () => {
  const lab = new Lab();
  lab.send(0, 1, true);
  lab.send(0, 1, true);
  lab.until(5);
  lab.boots[1] = -1;
  expect(lab.until(10_000).log).toEqual([
    "10 drop 1 dead",
    "10 drop 2 dead",
    `${10 + timeoutMs} unreachable 0>1/2`,
  ]);
});

test("SI06: a process that was restarted does not receive what was sent to the one before", () => {
  const lab = new Lab();
  lab.send(0, 1, true);
  lab.send(0, 1, false);
  lab.until(5);
  lab.boots[1] = 2;
  lab.until(100);
  // The stream belonged to the old process; the datagram only to the address.
  expect(lab.log).toEqual(["10 drop 1 dead", "10 recv 2"]);
});

test("SI06: a crashed sender is not notified, and does not retransmit", () => {
  const lab = new Lab({ loss: 0.9 });
  for (let i = 0; i < 20; i++) lab.send(0, 1, true);
  lab.until(5);
  lab.boots[0] = -1;
  lab.until(60_000);
  expect(lab.count("unreachable")).toBe(0);
  expect(lab.count("recv")).toBe(lab.log.filter((line) => line.startsWith("10 recv")).length);
  expect(lab.count("recv") + lab.count("drop")).toBe(20);
});

test("SI06: a connection that cannot get through gives up", () => {
  const lab = new Lab({ loss: 1 });
  lab.send(0, 1, true);
  lab.until(10_000);
  expect(lab.log).toEqual(["0 drop 1 loss", `${timeoutMs} unreachable 0>1/2`]);
});

test("SI06: a connection reports its round-trip time periodically", () => {
  const lab = new Lab();
  for (let i = 0; i < 100; i++) {
    lab.send(0, 1, true);
    lab.until(lab.ms + 100);
  }
  lab.until(20_000);
  const told = lab.log.filter((line) => line.includes("rtt"));
  expect(told).toEqual(["20 rtt 20", "5020 rtt 20"]);
});

test("SI07: a partition blocks every message sent during it; the other groups keep their links", () => {
  const lab = new Lab();
  lab.network.cuts.partition(1, [[0, 1], [2]], false);
  lab.send(0, 1, false);
  lab.send(0, 2, false);
  lab.send(2, 1, false);
  lab.send(3, 2, false);
  lab.until(100);
  expect(lab.log).toEqual(["0 drop 2 partition", "0 drop 3 partition", "10 recv 1", "10 recv 4"]);
});

test("SI07: a partition also blocks messages that are in transit when it begins", () => {
  const lab = new Lab();
  lab.send(0, 1, false);
  lab.send(0, 1, true);
  lab.until(5);
  lab.network.cuts.partition(1, [[0], [1]], false);
  lab.until(5000);
  expect(lab.log).toEqual([
    "10 drop 1 partition",
    "10 drop 2 partition",
    `${10 + timeoutMs} unreachable 0>1/2`,
  ]);
});

test("SI07: one way: the first group is not heard; a stream needs both ways", () => {
  const lab = new Lab();
  lab.network.cuts.partition(1, [[0], [1, 2]], true);
  lab.send(0, 1, false);
  lab.send(1, 0, false);
  lab.send(1, 2, false);
  lab.send(1, 0, true);
  lab.until(100);
  expect(lab.log).toEqual(["0 drop 1 partition", "0 drop 4 partition", "10 recv 2", "10 recv 3"]);
});

test("SI07: several cuts add up, and each ends by itself", () => {
  const lab = new Lab();
  const { cuts } = lab.network;
  cuts.partition(1, [[0], [1]], false);
  cuts.partition(2, [[0], [1, 2]], false);
  cuts.link(3, 0, 3, { loss: 0, cut: true, delayUs: null });
  const reachable = (): number[] => [1, 2, 3].filter((to) => cuts.between(0, to) === null);
  expect(reachable()).toEqual([]);
  expect(cuts.between(0, 3)).toBe("cut");
  expect(cuts.between(3, 0)).toBeNull();
  expect(cuts.lift(1)).toBe(true);
  expect(cuts.lift(1)).toBe(false);
  expect(reachable()).toEqual([]);
  cuts.lift(2);
  expect(reachable()).toEqual([1, 2]);
  expect(cuts.active).toBe(true);
  cuts.lift(3);
  expect(reachable()).toEqual([1, 2, 3]);
  expect(cuts.active).toBe(false);
});

test("SI07: link faults add loss and lengthen delays, one way", () => {
  const lab = new Lab();
  lab.network.cuts.link(1, 0, 1, { loss: 0.5, cut: false, delayUs: () => 77_000 });
  for (let i = 0; i < 200; i++) {
    lab.send(0, 1, false);
    lab.send(1, 0, false);
  }
  lab.until(200);
  const forward = lab.log.filter((line) => line.startsWith("77 recv")).length;
  expect(forward).toBeGreaterThan(70);
  expect(forward).toBeLessThan(130);
  expect(lab.log.filter((line) => line.startsWith("10 recv")).length).toBe(200);
});

test("SI08: a link of limited bandwidth sends one message after another", () => {
  const lab = new Lab({ bytesPerSec: 10_000 });
  lab.send(0, 1, false, 100);
  lab.send(0, 1, true, 200);
  lab.send(1, 0, false, 100);
  lab.until(1000);
  // 10 ms and 20 ms for their bytes, and 10 ms on the way; the other direction is a link of its own.
  expect(lab.log.filter((line) => line.includes("recv"))).toEqual([
    "20 recv 1",
    "20 recv 3",
    "40 recv 2",
  ]);
});

test("SI08: datagrams that do not fit into the queue are dropped", () => {
  const lab = new Lab({ bytesPerSec: 100_000 });
  for (let i = 0; i < 300; i++) lab.send(0, 1, false, 1000);
  lab.until(60_000);
  expect(lab.count("overflow")).toBeGreaterThan(30);
  expect(lab.count("recv")).toBe(300 - lab.count("overflow"));
});

/** Node 0 sends ten messages to node 1, each of which takes a second. The third is half sent. */
function transfer(quic = false): Lab {
  const lab = new Lab({ bytesPerSec: 1_200_000, quic });
  for (let i = 0; i < 10; i++) lab.send(0, 1, true, 1_200_000);
  return lab.until(2500);
}

test.each([false, true])(
  "SI08: a small message overtakes a transfer (reliable: %s)",
  (reliable) => {
    const lab = transfer();
    lab.send(0, 1, reliable, 1200, swim);
    expect(lab.until(3500).arrivalsMs).toEqual([1010, 2010, reliable ? 2512 : 2511, 3011]);
    expect(lab.log).toContain("1020 rtt 20");
  },
);

test("SI08: a stream of small messages gets half of a link beside a transfer", () => {
  const lab = transfer();
  for (let i = 0; i < 1200; i++) lab.send(0, 1, true, 100, swim);
  expect(lab.until(3000).arrivalsMs.at(-1)).toBe(2710);
});

test.each<[string, (lab: Lab) => unknown]>([
  ["a cut", (lab) => lab.network.cuts.partition(1, [[0], [1]], false)],
  ["the sender's restart", (lab) => (lab.boots[0] = 2)],
  ["the receiver's restart", (lab) => (lab.boots[1] = 2)],
  ["an overflow", (lab) => [64e6, 1].map((bytes) => lab.send(0, 1, true, bytes))],
])("SI08: %s discards the queue and frees the link", (_, fault) => {
  const lab = transfer();
  fault(lab);
  lab.until(2600).network.cuts.lift(1);
  lab.send(0, 1, true, 1200);
  expect(lab.until(100_000).arrivalsMs).toEqual([1010, 2010, 2611]);
  expect(lab.count("drop")).toBe(lab.sent - 3);
});

test("SI08: the queue of a paused or blocked sender waits", () => {
  const lab = transfer();
  lab.stalled = 0;
  lab.until(7500).stalled = -1;
  expect(lab.until(9500).arrivalsMs).toEqual([1010, 2010, 8010, 9010]);
});

test.each([
  [1000, 10],
  [7000, 2],
])("SI08: with QUIC and a cut of %i ms, %i queued messages arrive", (ms, arrivals) => {
  const lab = transfer(true);
  lab.network.cuts.partition(1, [[0], [1]], false);
  lab.until(2500 + ms).network.cuts.lift(1);
  expect(lab.until(100_000).count("recv")).toBe(arrivals);
});

test("SI08: a node's links share its bandwidth, in each direction by itself", () => {
  const lab = new Lab();
  lab.network.bandwidth.limitNode(0, 1_200_000);
  for (const peer of [1, 2, 3]) {
    lab.send(0, peer, true, 1_200_000);
    lab.send(peer, 0, true, 1_200_000);
  }
  lab.send(1, 2, true, 1_200_000);
  expect(lab.until(9000).arrivalsMs).toEqual([10, 3008, 3008, 3009, 3009, 3010, 3010]);
});

test("SI08: what a slow peer cannot take is left to the other links", () => {
  const lab = new Lab();
  lab.network.bandwidth.limitNode(0, 1_200_000);
  lab.network.bandwidth.limitNode(1, 120_000);
  lab.send(0, 1, true, 1_200_000);
  lab.send(0, 2, true, 1_080_000);
  expect(lab.until(20_000).arrivalsMs).toEqual([1010, 10_010]);
});

test.each([
  [[3], 10],
  [[800, 30], 800],
])("SI07: link faults of %j ms make no link faster", (delaysMs, arrivalMs) => {
  const lab = new Lab();
  for (const ms of delaysMs) {
    lab.network.cuts.link(ms, 0, 1, { loss: 0, cut: false, delayUs: () => ms * 1000 });
  }
  lab.send(0, 1, false);
  expect(lab.until(1000).arrivalsMs).toEqual([arrivalMs]);
});

const losing = (loss: number) => ({ loss, cut: false, delayUs: null });

test("SI06: loss ends with its fault, and later messages wait for the one that it took", () => {
  const lab = new Lab();
  lab.network.cuts.link(1, 0, 1, losing(1));
  lab.send(0, 1, true);
  lab.until(100).network.cuts.lift(1);
  lab.send(0, 1, true);
  // The attempts are at 45 and 135 ms.
  expect(lab.until(150).log).toEqual(["145 recv 1", "145 recv 2"]);
});

test("SI06: loss that begins later takes the retransmissions, and breaks the connection if it lasts", () => {
  const lab = new Lab({ loss: 0.5 });
  for (let i = 0; i < 20; i++) lab.send(0, 1, true);
  lab.network.cuts.link(1, 0, 1, losing(1));
  lab.until(30_000);
  expect(lab.count("recv")).toBe(lab.log.filter((line) => line.startsWith("10 recv")).length);
  expect([lab.count("recv") + lab.count("drop"), lab.count("unreachable")]).toEqual([20, 1]);
});

test("SI06: under changing loss, each stream message arrives once and in order, or is dropped", () => {
  const [lab, rng] = [new Lab({ loss: 0.2 }), createRng("bursts")];
  for (let i = 0; i < 3000; i++) {
    if (i % 20 === 0) lab.network.cuts.lift(1);
    if (i % 20 === 0 && rng.below(2) === 0) lab.network.cuts.link(1, 0, 1, losing(rng.unit()));
    lab.until(lab.ms + rng.below(100)).send(0, 1, true);
  }
  const { log } = lab.until(lab.ms + 60_000);
  const order = log.flatMap((line) => /recv (\d+)/.exec(line)?.slice(1).map(Number) ?? []);
  expect(order).toEqual([...new Set(order)].sort((a, b) => a - b));
  expect(order.length + lab.count("drop")).toBe(3000);
  expect(order.length).toBeGreaterThan(2500);
});

test("SI06: retransmissions and round-trip reports go by the delays of link faults, both ways", () => {
  const lab = new Lab();
  const slow = (us: number, loss: number) => ({
    loss,
    cut: false,
    delayUs: () => us,
    typicalUs: us,
  });
  lab.network.cuts.link(1, 0, 1, slow(100_000, 0.2));
  lab.network.cuts.link(2, 1, 0, slow(40_000, 0));
  for (let i = 0; i < 60; i++) lab.until(i * 10_000).send(0, 1, true);
  lab.until(600_000);
  const delays = lab.log
    .filter((line) => line.includes("recv"))
    .map((line) => Number.parseInt(line) % 10_000);
  expect([...new Set(delays)].sort((a, b) => a - b).slice(0, 2)).toEqual([100, 100 + 140 + 25]);
  const reports = lab.log.filter((line) => line.includes("rtt")).map((line) => line.split(" ")[2]);
  expect(new Set(reports)).toEqual(new Set(["140"]));
});

/** Nodes 0 and 1 with QUIC's connections, cut apart from the start, and a stream message from 0 to 1. */
function cutQuic(oneway = false): Lab {
  const lab = new Lab({ quic: true });
  lab.network.cuts.partition(1, [[1], [0]], oneway);
  lab.send(0, 1, true);
  return lab;
}

test("SI07: the model of QUIC has the limits of the real transport", () => {
  expect({ ...limits, announcedDelayMs }).toMatchObject(quicLimits);
});

test.each([false, true])(
  "SI07: with QUIC a stream outlives a short cut (one way: %s)",
  (oneway) => {
    const lab = cutQuic(oneway);
    lab.until(1000).network.cuts.lift(1);
    // Probes after 80, 240, 560 and 1,200 ms.
    expect(lab.until(10_000).log).toEqual(["1210 recv 1"]);
  },
);

test("SI07: with QUIC any packet after a short cut brings the retransmission, in order", () => {
  const lab = cutQuic();
  lab.until(4000).network.cuts.lift(1);
  lab.send(0, 1, true);
  lab.send(0, 1, true);
  expect(lab.until(10_000).log.slice(0, 3)).toEqual(["4030 recv 1", "4030 recv 2", "4030 recv 3"]);
});

test("SI07: with QUIC a long cut closes the connection, and datagrams wait for the handshake", () => {
  const lab = cutQuic();
  lab.until(7000).send(0, 1, false);
  lab.until(7500).network.cuts.lift(1);
  lab.send(0, 1, false);
  expect(lab.until(20_000).log).toEqual([
    "6500 drop 1 partition",
    "6500 unreachable 0>1/2",
    "8050 recv 2",
    "8050 recv 3",
  ]);
});

test("SI07: with QUIC nothing is sent in the back-off after a failed handshake", () => {
  const lab = cutQuic();
  lab.until(7000).send(0, 1, false);
  lab.until(10_050).network.cuts.lift(1);
  lab.send(0, 1, false);
  lab.until(10_100).send(0, 1, false);
  expect(lab.until(20_000).log.slice(2)).toEqual([
    "10000 drop 2 partition",
    "10050 drop 3 partition",
    "10150 recv 4",
  ]);
});

test("SI07: with QUIC what a crashed sender had to retransmit is lost", () => {
  const lab = cutQuic();
  lab.boots[0] = -1;
  lab.until(1000).network.cuts.lift(1);
  expect(lab.until(10_000).log).toEqual(["1200 drop 1 dead"]);
});
