/** How long packets may be: asked before a connection, noticed on one, and told. */
import { createSocket } from "node:dgram";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { PathProbes } from "../../../../../../runtime/engine/transport/quic/path-probe.ts";
import { numbered, numberOf, TestNodes, until } from "../../../../../contract/transport-nodes.ts";
import { udpProxy } from "../udp-proxy.ts";
import { useSteppedClock } from "../../../../../contract/stepped-clock.ts";

useSteppedClock();

const nodes = new TestNodes("quic");
afterEach(() => nodes.close());

describe("probes", () => {
  /** Two ends that lose what is longer than `passing`. */
  function measured(passing: number, ip = "192.0.2.7", carried = 9000): Promise<number> {
    const nowMs = 1000;
    return new Promise((resolve) => {
      const there = new PathProbes(16_383, (packet) => {
        here.received(packet, ip, 1, nowMs);
      });
      const send = (packet: Uint8Array): void => {
        expect(packet.length).toBeLessThanOrEqual(carried);
        if (packet.length <= passing) there.received(packet, ip, 2, nowMs);
      };
      const here = new PathProbes(16_383, send, (_ip, _port, found) => found(carried));
      here.measure(ip, 1, nowMs, resolve);
    });
  }

  test("the longest that arrives is used", async () => {
    expect(await measured(1500)).toBe(1452);
  });

  test("where none arrives, packets stay at the base", async () => {
    expect(await measured(1400)).toBe(1350);
  });

  test("none is longer than the MTU of the local interface", async () => {
    expect(await measured(9000)).toBe(8952);
    expect(await measured(9000, "192.0.2.7", 1500 - 28)).toBe(1452);
    expect(await measured(9000, "192.0.2.7", 1420 - 28)).toBe(1350);
    expect(await measured(9000, "192.0.2.7", 1280 - 48)).toBe(1232);
    expect(await measured(9000, "192.0.2.7", 576)).toBe(1200);
  });

  test("loopback needs none", async () => {
    expect(await measured(0, "127.0.0.1")).toBe(16_383);
  });

  test("an answer that arrived while this node was busy counts", async () => {
    const [near, far] = [createSocket("udp4"), createSocket("udp4")];
    onTestFinished(() => [near, far].forEach((socket) => socket.close()));
    for (const socket of [near, far]) {
      await new Promise<void>((resolve) => {
        socket.bind(0, "127.0.0.1", resolve);
      });
    }
    const [ip, nowMs] = ["192.0.2.7", 1000];
    const there = new PathProbes(16_383, (packet) => {
      far.send(packet, near.address().port, "127.0.0.1");
      // The probe's timer fires before the socket is read.
      vi.advanceTimersByTime(120);
    });
    const send = (packet: Uint8Array): void => void far.emit("message", packet);
    const here = new PathProbes(16_383, send, (_ip, _port, found) => found(1472));
    near.on("message", (packet) => here.received(packet, ip, 1, nowMs));
    far.on("message", (packet) => setImmediate(() => there.received(packet, ip, 2, nowMs)));
    const found = new Promise<number>((resolve) => {
      here.measure(ip, 1, nowMs, resolve);
    });
    expect(await found).toBe(1452);
  });

  test("other packets are ignored", () => {
    const sent: Uint8Array[] = [];
    const probes = new PathProbes(16_383, (packet) => sent.push(packet));
    for (const packet of [
      Buffer.alloc(0),
      Buffer.alloc(20),
      Buffer.from("\u0001patin"),
      Buffer.from("\u0003patina0123456789"),
    ]) {
      expect(probes.received(packet, "192.0.2.7", 1, 0)).toBe(false);
    }
    expect(sent).toEqual([]);
  });

  test("answers are shorter than their probes, and limited in rate", () => {
    const sent: Uint8Array[] = [];
    const probes = new PathProbes(16_383, (packet) => sent.push(packet));
    const probe = Buffer.alloc(1400);
    probe.set(Buffer.from("\u0001patina"));
    for (let i = 0; i < 2000; i++) probes.received(probe, "192.0.2.7", 1, 5000);
    expect(sent[0]?.length).toBeLessThan(20);
    expect(sent.length).toBeLessThanOrEqual(500);
  });
});

describe("a path that does not carry long packets", () => {
  test.each(
    ["from the start", "later on"].flatMap((when) =>
      ["node", "back", "none"].map((wide) => [when, wide]),
    ),
  )("is noticed, and messages pass: %s, wide direction: %s", async (when, wide) => {
    const [a, b] = [await nodes.node(), await nodes.node()];
    const proxy = await udpProxy(b.address);
    const narrow = (bytes: number, towards: string): boolean =>
      bytes <= 1280 - 48 || towards === wide;
    if (when === "from the start") proxy.passes = narrow;
    a.transport.send(proxy.address, "gossip", true, numbered(0));
    await until("they are connected", () => b.heard.length === 1);
    proxy.passes = narrow;
    for (let i = 1; i <= 5; i++) {
      a.transport.send(b.address, "sync", true, numbered(i, 100_000));
      b.transport.send(a.address, "sync", true, numbered(i, 100_000));
    }
    await until("all came", () => b.heard.length === 6 && a.heard.length === 5);
    expect(a.heard.map(({ bytes }) => numberOf(bytes))).toEqual([1, 2, 3, 4, 5]);
    expect(a.unreachable.concat(b.unreachable)).toEqual([]);
    a.transport.send(b.address, "swim", false, numbered(6, 1200));
    await until("the longest datagram came", () => b.heard.length === 7);
    proxy.close();
  });
});

test("a silent peer is given up, and reported for each channel in use", async () => {
  const [a, b] = [await nodes.node(), await nodes.node()];
  const proxy = await udpProxy(b.address);
  a.transport.send(proxy.address, "gossip", true, numbered(0));
  await until("they are connected", () => b.heard.length === 1);
  proxy.passes = () => false;
  a.transport.send(b.address, "sync", true, numbered(1));
  await until("it is told", () => a.unreachable.length > 0);
  const names = a.unreachable.map(({ to, channel }) => `${to} ${channel}`);
  expect(names).toContain(`${b.address} sync`);
  expect(names).toContain(`${b.address} gossip`);
  expect(a.transport.stats().connections).toBe(0);
  proxy.close();
});

test("a tenth of all packets lost, each way: everything arrives in order", async () => {
  const [a, b] = [await nodes.node(), await nodes.node()];
  const proxy = await udpProxy(b.address);
  let n = 0;
  proxy.passes = () => n++ % 10 !== 7;
  a.transport.send(proxy.address, "gossip", true, numbered(0));
  await until("they are connected", () => b.heard.length === 1);
  for (let i = 0; i < 200; i++) {
    a.transport.send(b.address, "sync", true, numbered(i, 2000));
    b.transport.send(a.address, "gossip", true, numbered(i, 2000));
  }
  await until("all came", () => b.heard.length === 201 && a.heard.length === 200);
  expect(a.heard.map(({ bytes }) => numberOf(bytes))).toEqual([...Array(200).keys()]);
  expect(a.unreachable.concat(b.unreachable)).toEqual([]);
  proxy.close();
});
