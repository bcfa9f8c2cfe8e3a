/** Where packets are made: none is written over before the kernel has it, and little memory is touched. */
import { expect, test } from "vitest";
import {
  PacketBuffers,
  type Slab,
} from "../../../../../../runtime/engine/transport/quic/packet-buffers.ts";
import { createRng } from "../../../../../../sim/kernel/rng.ts";

interface Sent {
  readonly slab: Slab;
  readonly at: number;
  readonly bytes: number;
  readonly mark: number;
}

/** As the carrier does it: room for the longest, then what the packet took. */
function send(buffers: PacketBuffers, bytes: number, mark: number): Sent {
  const slab = buffers.room(1500);
  const at = slab.used;
  slab.bytes.fill(mark, at, at + bytes);
  slab.used += bytes;
  slab.waiting++;
  return { slab, at, bytes, mark };
}

test("a packet stays as it is until the kernel has taken it, in whatever order it does", () => {
  const rng = createRng("packets");
  const buffers = new PacketBuffers(() => {});
  const waiting: Sent[] = [];
  for (let n = 0; n < 20_000; n++) {
    waiting.push(send(buffers, 40 + rng.below(1460), n & 0xff));
    // Now and then nothing waits any more; at other times thousands of packets do.
    const most = n % 5000 < 2500 ? rng.below(3) : 1500;
    while (waiting.length > most) {
      const [{ slab, at, bytes, mark }] = waiting.splice(rng.below(waiting.length), 1) as [Sent];
      expect(slab.bytes[at]).toBe(mark);
      expect(slab.bytes[at + bytes - 1]).toBe(mark);
      slab.taken(null);
    }
  }
});

test("packets that are taken one by one go through the same bytes", () => {
  const buffers = new PacketBuffers(() => {});
  const places = new Set<number>();
  for (let n = 0; n < 2000; n++) {
    const { slab, at } = send(buffers, 1200, n & 0xff);
    places.add(at);
    slab.taken(null);
  }
  expect([...places]).toEqual([0]);
});
