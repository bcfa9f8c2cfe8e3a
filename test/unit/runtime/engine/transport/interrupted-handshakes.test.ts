/**
 * Members restart at any moment. Each test interrupts a new connection at its first packet, at its second, and so on.
 * Nobody has refused anybody, so no refusal may be reported. An operator would look for a wrong certificate or an
 * intruder, and a starting node would not become ready.
 */
import { createSocket } from "node:dgram";
import { expect, test } from "vitest";
import type { Address } from "../../../../../core/base/ids.ts";
import { Credentials } from "../../../../../runtime/engine/transport/credentials.ts";
import {
  helloTimeoutMs,
  retryFromHandshakes,
} from "../../../../../runtime/engine/transport/limits.ts";
import { dialledId } from "../../../../../runtime/engine/transport/quic/connection-id.ts";
import { freePorts } from "../../../../../runtime/lab/cluster/free-ports.ts";
import {
  certificates,
  numbered,
  numberOf,
  pause,
  TestNodes,
  until,
  type TestNode,
} from "../../../../contract/transport-nodes.ts";
import { badLine, type Course } from "./bad-line.ts";
import { firstPacket } from "./quic/raw-member.ts";
import { udpProxy } from "./udp-proxy.ts";
import { useSteppedClock } from "../../../../contract/stepped-clock.ts";

useSteppedClock();

/** A certificate this long takes two packets, as a chain does, so a node can receive half of it. */
const aliases = Array.from({ length: 40 }, (_, i) => `alias-${i}.example`);
const tls = await certificates({ hosts: ["127.0.0.1", ...aliases] });
const credentials = new Credentials(tls, Date.now());

/** More than a handshake with a retry and the exchange of hellos take. */
const packets = 16;
/** Long enough for the packets that have passed to be read. */
const settleMs = 50;
/** Longer than a restart takes, so that the next run gets the packets meant for the last. */
const lateMs = 400;

interface Interruption {
  readonly side: "dialling" | "dialled";
  /** A killed node does not close its connections. One that stops slowly still reads the late packets. */
  readonly how: "stops" | "stops slowly" | "is killed";
  /** What becomes of the packets after the interruption. */
  readonly rest: "lost" | "late";
  /** A busy node answers the first packet with a retry. */
  readonly load: "idle" | "busy";
}

const interruptions = (["dialling", "dialled"] as const).flatMap((side) =>
  (["stops", "stops slowly", "is killed"] as const).flatMap((how) =>
    (["lost", "late"] as const).flatMap((rest) =>
      (["idle", "busy"] as const).map((load): Interruption => ({ side, how, rest, load })),
    ),
  ),
);

const addressAt = (port: number) => `127.0.0.1:${port}` as Address;
const freeAddress = async () => addressAt((await freePorts(1))[0] as number);
const portOf = ({ transport }: TestNode): number => Number(transport.listening.split(":")[1]);

/** Leaves as many handshakes unfinished as make the node ask for retries. */
async function makeBusy(node: TestNode): Promise<void> {
  const socket = createSocket("udp4");
  const port = portOf(node);
  for (let i = 0; i < retryFromHandshakes; i++)
    await new Promise((sent) => {
      socket.send(firstPacket(credentials, dialledId(1200), 1200), port, "127.0.0.1", sent);
    });
  socket.close();
}

function refusalsOf({ rejected, refused, unreachable, transport }: TestNode): string[] {
  const dials = unreachable.filter(({ cause }) => cause.startsWith("refused"));
  const { handshakesRefused, faults } = transport.stats();
  return [
    ...[...rejected, ...refused, ...dials].map(({ why }) => why),
    ...(handshakesRefused + faults > 0 ? [`${handshakesRefused} refused, ${faults} faults`] : []),
  ];
}

/** @returns the refusals that any run of either node has reported by the time that they are connected again. */
async function interruptAt(packet: number, interruption: Interruption): Promise<string[]> {
  const { side, how, rest, load } = interruption;
  const nodes = new TestNodes("quic");
  const [first, second, nobody] = [await freeAddress(), await freeAddress(), await freeAddress()];
  const proxy = await udpProxy(second);
  const options = {
    dialling: { tls, listen: first },
    dialled: { tls, listen: second, advertise: proxy.address },
  };
  const running = {
    dialling: await nodes.node(options.dialling),
    dialled: await nodes.node(options.dialled),
  };
  const old = running[side];
  const send = (n: number) =>
    running.dialling.transport.send(proxy.address, "gossip", true, numbered(n));
  try {
    if (load === "busy") await makeBusy(running.dialled);
    let seen = 0;
    proxy.passes = () => {
      if (++seen <= packet) return true;
      proxy.delayMs = lateMs;
      return rest === "late";
    };
    await until("it is interrupted", () => {
      if (running.dialling.transport.queuedBytes(proxy.address) === 0) send(1);
      return seen > packet;
    });
    await pause(settleMs);

    proxy.delayMs = 0;
    proxy.passes = () => how !== "is killed";
    // A node that stops waits for its queued messages.
    if (how === "stops slowly") old.transport.send(nobody, "gossip", true, numbered(0));
    await old.transport.close(how === "stops slowly" ? 2 * lateMs : 0);
    await pause(settleMs);
    running[side] = await nodes.node(options[side]);
    proxy.passes = () => true;
    await pause(lateMs);
    await until("they are connected again", () => {
      send(2);
      return running.dialled.heard.some(({ bytes }) => numberOf(bytes) === 2);
    });
    const runs = [old, running.dialling, running.dialled];
    return runs.flatMap(refusalsOf).map((why) => `at packet ${packet}: ${why}`);
  } finally {
    await nodes.close();
    proxy.close();
  }
}

test.for(interruptions)(
  "nobody is refused if the $side node $how during a handshake, with $rest packets and the dialled node $load",
  async (interruption) => {
    const runs = Array.from({ length: packets }, (_, packet) => interruptAt(packet, interruption));
    expect((await Promise.all(runs)).flat()).toEqual([]);
  },
);

/** More than the dialling node sends until its hello is complete. */
const tcpBytes = 4500;

/** As `interruptAt`. A killed process resets or closes its connections, and a host that loses power falls silent. */
async function cutAt(end: Course["end"]): Promise<string[]> {
  const nodes = new TestNodes("tcp");
  const [dialling, dialled] = [await nodes.node({ tls }), await nodes.node({ tls })];
  const line = await badLine(portOf(dialled), () => ({ end, damage: null }));
  try {
    dialling.transport.send(addressAt(line.port), "gossip", true, numbered(1, tcpBytes));
    await until("the connection has failed", () => dialling.unreachable.length > 0);
    await pause(end.how === "silence" ? helloTimeoutMs : settleMs);
    return [dialling, dialled]
      .flatMap(refusalsOf)
      .map((why) => `at byte ${end.afterBytes}: ${why}`);
  } finally {
    await nodes.close();
    line.close();
  }
}

test.for(["reset", "close", "silence"] as const)(
  "nobody is refused if a TCP connection ends during a handshake, by %s",
  async (how) => {
    const stepBytes = 97;
    const runs = Array.from({ length: tcpBytes / stepBytes }, (_, step) =>
      cutAt({ afterBytes: step * stepBytes, how }),
    );
    expect((await Promise.all(runs)).flat()).toEqual([]);
  },
);
