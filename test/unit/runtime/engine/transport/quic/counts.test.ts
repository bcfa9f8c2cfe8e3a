/** What a message costs on a connection at rest. Two pipes are joined in memory, so no count depends on the machine. */
import { performance } from "node:perf_hooks";
import { quiche } from "@matrixai/quic/native/index.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { Contention } from "../../../../../../runtime/engine/transport/contention.ts";
import { turnBytes } from "../../../../../../runtime/engine/transport/limits.ts";
import { laneOf } from "../../../../../../runtime/engine/transport/pipe.ts";
import { randomId } from "../../../../../../runtime/engine/transport/quic/connection-id.ts";
import {
  makeConfig,
  type QuicheConnection,
  setPacketBytes,
} from "../../../../../../runtime/engine/transport/quic/quic-config.ts";
import {
  QuicPipe,
  type QuicPipeOwner,
} from "../../../../../../runtime/engine/transport/quic/quic-pipe.ts";
import { credentials, silent } from "./quic-carriers.ts";

const nothing = { packets: 0, turns: 0, timers: 0, calls: 0 };

class Link implements QuicPipeOwner {
  readonly contention = new Contention(
    () => 0,
    () => null,
  );
  readonly sender = new QuicPipe(this, "127.0.0.1", 2, silent);
  readonly receiver = new QuicPipe(this, "127.0.0.1", 1, null);
  losesPackets = false;
  #counts = { ...nothing };
  #nowMs = 0;
  readonly #dirty = new Set<QuicPipe>();
  readonly #packet = Buffer.alloc(1200);

  constructor() {
    const clock = vi.spyOn(performance, "now").mockImplementation(() => this.#nowMs);
    onTestFinished(() => clock.mockRestore());
    const config = makeConfig(credentials);
    setPacketBytes(config, this.#packet.length, this.#packet.length);
    const here = { host: "127.0.0.1", port: 1 };
    const there = { host: "127.0.0.1", port: 2 };
    const id = randomId();
    this.sender.begin(
      this.#counted(quiche.Connection.connect(null, id, here, there, config)),
      id,
      here,
    );
    this.receiver.begin(
      this.#counted(quiche.Connection.accept(id, null, there, here, config)),
      id,
      there,
    );
    this.run();
    // Sends the delayed acknowledgements of the handshake.
    this.sender.timeout();
    this.receiver.timeout();
    this.run();
    this.poll(1000);
  }

  /** Runs until nothing is left to do. @returns the work of both ends since the last run */
  run(): typeof nothing {
    for (const pipe of this.#dirty) {
      this.#dirty.delete(pipe);
      pipe.process(turnBytes);
      this.#counts.turns++;
      if (pipe.deadlineMs < Infinity) this.#counts.timers++;
    }
    const counts = this.#counts;
    this.#counts = { ...nothing };
    return counts;
  }

  poll(afterMs: number): typeof nothing {
    this.#nowMs += afterMs;
    this.sender.checkPath();
    this.receiver.checkPath();
    return this.run();
  }

  #counted(connection: QuicheConnection): QuicheConnection {
    return new Proxy(connection, {
      get: (target, name: keyof QuicheConnection) => {
        this.#counts.calls++;
        return target[name].bind(target);
      },
    });
  }

  dirty(pipe: QuicPipe): void {
    this.#dirty.add(pipe);
  }

  packetBuffer(): Buffer {
    return this.#packet;
  }

  sendPacket(from: QuicPipe, bytes: number): void {
    this.#counts.packets++;
    const to = from === this.sender ? this.receiver : this.sender;
    if (!this.losesPackets) to.receive(this.#packet.subarray(0, bytes));
  }

  resetTokenOf(): Uint8Array {
    return new Uint8Array(16);
  }

  established(): void {}
  handshakeFailed(): void {}
  stray(): void {}
  ended(): void {}
  probe(): void {}
}

test("a lone message takes a packet, its acknowledgement, and one timer in case it is lost", () => {
  const link = new Link();
  // Like a session, which writes when the pipe asks it to.
  const writable = vi
    .fn()
    .mockImplementationOnce(() => link.sender.write(laneOf("gossip"), new Uint8Array(300)));
  link.sender.events = { ...silent, writable };
  link.sender.wake();
  expect(link.run()).toMatchInlineSnapshot(`
    {
      "calls": 31,
      "packets": 2,
      "timers": 1,
      "turns": 3,
    }
  `);
});

test("a heartbeat sets no timer, and an unused connection costs nothing", () => {
  const link = new Link();
  link.sender.datagram(new Uint8Array(3));
  expect(link.run()).toMatchInlineSnapshot(`
    {
      "calls": 27,
      "packets": 2,
      "timers": 0,
      "turns": 3,
    }
  `);
  expect(link.poll(1000)).toEqual({ ...nothing, calls: 2 });
  expect(link.poll(1000)).toEqual(nothing);
});

test.each([
  ["another is sent", (link: Link) => link.sender.datagram(new Uint8Array(3))],
  ["the path is checked", (link: Link) => link.poll(60_000)],
])("a lost datagram gets its timer when %s", (_, act) => {
  const link = new Link();
  link.losesPackets = true;
  link.sender.datagram(new Uint8Array(3));
  expect(link.run().timers).toBe(0);
  act(link);
  link.run();
  expect(link.sender.deadlineMs).toBeLessThan(Infinity);
});
