/** When acknowledgements of short packets leave. */
import { expect, test } from "vitest";
import { Contention } from "../../../../../../runtime/engine/transport/contention.ts";
import {
  AckDelay,
  announcedDelayMs,
} from "../../../../../../runtime/engine/transport/quic/ack-delay.ts";

test("a lone short packet is acknowledged a little later, two are at once", () => {
  const ack = new AckDelay(
    new Contention(
      () => 0,
      () => null,
    ),
  );
  ack.received(300);
  expect(ack.mayWait(true)).toBe(true);
  const { dueMs } = ack;
  expect(dueMs).toBeLessThan(performance.now() + 1000);
  ack.received(300);
  expect(ack.mayWait(true)).toBe(false);
  ack.sent();
  expect(ack.dueMs).toBe(Number.POSITIVE_INFINITY);
  ack.received(300);
  expect(ack.mayWait(true)).toBe(true);
});

test("a message after a pause is acknowledged at once, and one that follows closely is not", () => {
  const ack = new AckDelay(new Contention());
  const waits = [0, 20, 40, 500].map((nowMs) => {
    ack.sent();
    ack.received(300);
    ack.readMessage(nowMs);
    return ack.mayWait(true);
  });
  expect(waits).toEqual([false, true, true, false]);
});

test("a full packet waits for nothing", () => {
  const ack = new AckDelay(
    new Contention(
      () => 0,
      () => null,
    ),
  );
  ack.received(1350);
  expect(ack.mayWait(true)).toBe(false);
});

test("outgoing data carries the acknowledgement", () => {
  const ack = new AckDelay(
    new Contention(
      () => 0,
      () => null,
    ),
  );
  ack.received(300);
  ack.wrote();
  expect(ack.mayWait(true)).toBe(false);
});

test("sending is not delayed if nothing was received", () => {
  const ack = new AckDelay(
    new Contention(
      () => 0,
      () => null,
    ),
  );
  ack.received(50);
  expect(ack.mayWait(false)).toBe(false);
});

test("on a busy machine more short packets wait for one acknowledgement, and longer", () => {
  const contention = new Contention(
    () => 0,
    () => null,
  );
  for (let i = 0; i < 40; i++) contention.late(50);
  const ack = new AckDelay(contention);
  const beganMs = performance.now();
  for (let i = 0; i < 7; i++) {
    ack.received(100);
    expect(ack.mayWait(true)).toBe(true);
  }
  expect(ack.dueMs).toBeGreaterThan(beganMs + 30);
  // Peers have been told how long it may take.
  expect(ack.dueMs).toBeLessThan(performance.now() + announcedDelayMs);
  ack.received(100);
  expect(ack.mayWait(true)).toBe(false);
  ack.sent();
  ack.received(1350);
  expect(ack.mayWait(true)).toBe(false);
});
