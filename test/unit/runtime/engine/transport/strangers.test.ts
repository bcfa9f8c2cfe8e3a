/**
 * What strangers may do to the sockets of a node: packets of any bytes from any address and port, and
 * connections that send anything and break anywhere. Whatever it is, the node goes on, no handler
 * throws, and those who behave are served.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import fc from "fast-check";
import { afterEach, expect, onTestFinished, test } from "vitest";
import type { Address } from "../../../../../core/base/ids.ts";
import {
  loadQuic,
  openTransport,
} from "../../../../../runtime/engine/transport/create-transport.ts";
import { Credentials } from "../../../../../runtime/engine/transport/credentials.ts";
import { dialledId } from "../../../../../runtime/engine/transport/quic/connection-id.ts";
import { encodeProbe } from "../../../../../runtime/engine/transport/quic/path-probe.ts";
import type { Transport } from "../../../../../runtime/engine/transport/transport.ts";
import {
  certificates,
  numbered,
  pause,
  TestNodes,
  until,
  type TransportKind,
} from "../../../../contract/transport-nodes.ts";
import { badLine, type Course } from "./bad-line.ts";
import { firstPacket, rawMember } from "./quic/raw-member.ts";
import { type Damage, damage, mutated } from "../../../../property/hostile-bytes.ts";
import { useSteppedClock } from "../../../../contract/stepped-clock.ts";

useSteppedClock();

const credentials = new Credentials(await certificates(), Date.now());

/** More in a long search: `PATINA_FUZZ=100`. */
const times = Number(process.env["PATINA_FUZZ"] ?? 1);

let nodes = new TestNodes("quic");
afterEach(() => nodes.close());

// Packets

/** Handshakes that nobody has begun yet, of one run. */
const strangers = 20;

interface Shot {
  /** Which of the packets that were recorded, or bytes of its own. */
  readonly what: number | Uint8Array;
  readonly damages: readonly Damage[];
  readonly from: Pick<RemoteInfo, "address" | "port">;
}

const hex = fc.integer({ min: 0, max: 0xffff }).map((n) => n.toString(16));
/** As the socket writes them, those among them that no honest packet has. */
const addresses = fc.oneof(
  fc.constantFrom("127.0.0.1", "0.0.0.0", "255.255.255.255", "224.0.0.1"),
  fc.constantFrom("::", "::1", "::ffff:127.0.0.1", "ff02::1%lo", "fe80::1%lo", "fe80::1%2"),
  fc.tuple(hex, hex, hex).map(([a, b, c]) => `fe80::${a}:${b}:${c}%eth0`),
  fc.tuple(hex, hex).map(([a, b]) => `2001:db8::${a}:${b}`),
);
const ports = fc.oneof(fc.constantFrom(0, 1, 65_535), fc.integer({ min: 0, max: 65_535 }));
const shot: fc.Arbitrary<Shot> = fc.record({
  what: fc.oneof(
    { weight: 6, arbitrary: fc.nat() },
    { weight: 1, arbitrary: fc.uint8Array({ maxLength: 1500, size: "max" }) },
  ),
  damages: fc.oneof(fc.constant([]), fc.array(damage, { maxLength: 4 })),
  from: fc.record({ address: addresses, port: ports }),
});

/**
 * A node whose UDP socket is in the test's hands. What it answers to strangers that are made up goes
 * nowhere, but is asked of the real socket where that refuses by itself.
 */
async function nodeWithSocket(): Promise<{ node: Transport; socket: Socket; faults: unknown[] }> {
  const faults: unknown[] = [];
  let socket: Socket | null = null;
  const { QuicCarrier } = await loadQuic();
  class Carrier extends QuicCarrier {
    constructor(...args: ConstructorParameters<typeof QuicCarrier>) {
      super(...args);
      socket = args[0];
    }
    static override async listen(
      ...[, port, owner, own]: Parameters<typeof QuicCarrier.listen>
    ): Promise<Carrier> {
      const made = createSocket("udp6");
      await new Promise<void>((resolve) => {
        made.bind(port, "::", resolve);
      });
      return new Carrier(made, owner, own, 1400);
    }
  }
  const node = await openTransport(
    {
      listen: "[::]:0",
      advertise: "127.0.0.1:1" as Address,
      clusterId: 7,
      tls: credentials.tls,
      kind: "quic",
      events: {
        message() {},
        unreachable() {},
        rtt() {},
        datagramBytes() {},
        rejected() {},
        fault: (_from, error) => faults.push(error),
      },
    },
    credentials,
    async () => ({ QuicCarrier: Carrier }),
  );
  if (socket === null) throw new Error("the carrier has its socket");
  return { node, socket, faults };
}

/** Only to sockets of this test; port 0 is refused by the real one. */
function onlyTo(socket: Socket, ours: ReadonlySet<number>): void {
  const send = socket.send.bind(socket) as (...args: unknown[]) => void;
  socket.send = ((...args: unknown[]) => {
    const [, port, , taken] = args as [unknown, number, unknown, ((error: null) => void)?];
    if (port === 0 || ours.has(port)) send(...args);
    else if (taken !== undefined) setImmediate(taken, null);
  }) as typeof socket.send;
}

/** Somebody honest. Its packets: a handshake from the first on, then those of a connection, and probes. */
async function honest(port: number, ours: Set<number>): Promise<readonly Buffer[]> {
  const member = await rawMember(port, {
    credentials,
    packetBytes: 1300,
    id: dialledId(1300),
    handshakeDelayMs: 0,
    bound: (own) => ours.add(own),
  });
  await until("a member is let in", () => member.connection.isEstablished());
  member.connection.streamSend(0, Buffer.from([0, 0, 0, 3, 9, 9, 9]), false);
  member.flush();
  member.close();
  return [...member.sent, encodeProbe(Buffer.alloc(8, 7), 1200), encodeProbe(Buffer.alloc(8), 17)];
}

test("a packet of any bytes, from any address and port, throws nowhere and stops nobody", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(shot, { minLength: 20, maxLength: 100 }), async (shots) => {
      // A fresh node each time: one that had many strangers lets no more of them begin.
      const { node, socket, faults } = await nodeWithSocket();
      const ours = new Set<number>();
      onlyTo(socket, ours);
      const { port } = socket.address();
      const packets = [...(await honest(port, ours))];
      for (let i = 0; i < strangers; i++) {
        packets.push(firstPacket(credentials, dialledId(1300), 1300));
      }
      for (const { what, damages, from } of shots) {
        const bytes = typeof what === "number" ? (packets[what % packets.length] as Buffer) : what;
        const packet = Buffer.from(mutated(bytes, damages, 0));
        const family = from.address.includes(":") ? "IPv6" : "IPv4";
        socket.emit("message", packet, { ...from, family, size: packet.length });
      }
      await pause(1);
      await honest(port, ours);
      await node.close(0);
      expect(faults).toEqual([]);
    }),
    { numRuns: 25 * times },
  );
});

// Connections

const course: fc.Arbitrary<Course> = fc.record({
  end: fc.record({
    afterBytes: fc.oneof(fc.constantFrom(0, 1, 5), fc.integer({ min: 0, max: 6000 })),
    how: fc.constantFrom("reset" as const, "close" as const, "silence" as const),
  }),
  damage: fc.option(fc.record({ atByte: fc.nat(3000), mask: fc.integer({ min: 1, max: 255 }) })),
});

test.each<TransportKind>(["plaintext", "tcp"])(
  "%s: a connection that breaks or is damaged at any byte throws nowhere and stops nobody",
  async (kind) => {
    nodes = new TestNodes(kind);
    const a = await nodes.node();
    let next: Course = { end: { afterBytes: 0, how: "reset" }, damage: null };
    const line = await badLine(Number(a.address.split(":")[1]), () => next);
    onTestFinished(() => line.close());
    await fc.assert(
      fc.asyncProperty(fc.array(course, { minLength: 1, maxLength: 4 }), async (courses) => {
        const b = await nodes.node();
        for (const one of courses) {
          next = one;
          for (const channel of ["swim", "gossip", "sync", "host"] as const) {
            b.transport.send(`127.0.0.1:${line.port}` as Address, channel, true, numbered(1, 900));
            b.transport.send(`127.0.0.1:${line.port}` as Address, channel, false, numbered(2));
          }
          await pause(5);
        }
        await b.transport.close(0);
        expect([a.transport.stats().faults, b.transport.stats().faults]).toEqual([0, 0]);
      }),
      { numRuns: 30 * times },
    );
    a.heard.length = 0;
    const honest = await nodes.node();
    honest.transport.send(a.address, "gossip", true, numbered(1));
    await until("others are served", () => a.heard.some(({ from }) => from === honest.address));
  },
);
