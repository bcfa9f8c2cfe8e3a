/** Parts of the network thread, by themselves. */
import fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { ActorId, Address } from "../../../../../../core/base/ids.ts";
import { WireError } from "../../../../../../core/wire/wire-error.ts";
import { DueTimers } from "../../../../../../runtime/engine/replication/thread/due-timers.ts";
import { decodeHost, encodeHost } from "../../../../../../core/wire/host-messages.ts";
import {
  LagWindow,
  quantile,
  samplesShared,
} from "../../../../../../runtime/engine/replication/thread/monitoring/lag-window.ts";
import { resolveBootstrap } from "../../../../../../runtime/engine/replication/thread/peers/bootstrap-watch.ts";

const actor = "ab".repeat(16) as ActorId;

describe("timers", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  test("fire in the order in which they are due, after what has arrived, and never once stopped", async () => {
    const fired: (number | string)[] = [];
    const late = vi.fn();
    const timers = new DueTimers((token) => fired.push(token), late);
    const nowMs = performance.now();
    timers.add(nowMs, 1, 20);
    timers.add(nowMs, 2, 10);
    timers.add(nowMs, 3, 10);
    await vi.advanceTimersByTimeAsync(30);
    expect(fired).toEqual([2, 3, 1]);
    expect(late).toHaveBeenCalled();
    timers.add(performance.now(), 4, 5);
    timers.stop();
    await vi.advanceTimersByTimeAsync(30);
    expect(fired).toEqual([2, 3, 1]);
  });

  test("a timer that keeps re-arming itself does not starve the others", async () => {
    const fired: number[] = [];
    const timers = new DueTimers(
      (token) => {
        fired.push(token);
        if (token === 1 && fired.length < 50) timers.add(performance.now(), 1, 0);
      },
      () => {},
    );
    timers.add(performance.now(), 1, 0);
    timers.add(performance.now(), 2, 1);
    await vi.advanceTimersByTimeAsync(30);
    expect(fired).toContain(2);
    timers.stop();
  });
});

describe("lag", () => {
  test("quantiles are of the last minutes, by actor and over all; a clock ahead of ours counts as none", () => {
    const lags = new LagWindow();
    const other = "cd".repeat(16) as ActorId;
    expect(lags.p99(0)).toBe(0);
    for (let i = 1; i <= 100; i++) lags.add(0, actor, i);
    lags.add(1000, other, -500);
    expect(lags.quantiles(1000, actor)).toEqual({ p50: 0.05, p99: 0.099 });
    expect(lags.quantiles(1000, other)).toEqual({ p50: 0, p99: 0 });
    expect(lags.quantiles(301_000, actor)).toEqual({ p50: 0, p99: 0 });
    expect(quantile([], 0.5)).toBe(0);
  });

  test("hundreds of actors share a fixed number of samples, and a busy one displaces no other", () => {
    const lags = new LagWindow();
    const actors = Array.from({ length: 800 }, (_, i) => String(i) as ActorId);
    lags.add(0, actor, 7000);
    for (const lagMs of [5000, 10])
      for (let round = 0; round < samplesShared / actors.length; round++)
        for (const actor of actors) lags.add(0, actor, lagMs);
    expect(lags.p99(0)).toBe(0.01);
    expect(lags.quantiles(0, actor).p99).toBe(7);
  });
});

describe("host messages", () => {
  test("round-trip; unknown kinds are ignored, and malformed ones refused", () => {
    const ask = { kind: "askApplied", id: 300, actor, version: 2 ** 40 } as const;
    expect(decodeHost(encodeHost(ask))).toEqual(ask);
    const told = { kind: "applied", id: 1, past: { actor, version: 7 } } as const;
    expect(decodeHost(encodeHost(told))).toEqual(told);
    for (const longer of [
      { ...ask, isForDecision: true },
      { ...told, members: 2 ** 32 - 1 },
    ]) {
      expect(decodeHost(encodeHost(longer))).toEqual(longer);
    }
    expect(decodeHost(Uint8Array.of(1, 250, 1, 2, 3))).toBeNull();
    expect(() => decodeHost(Uint8Array.of(9, 1))).toThrow(WireError);
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        try {
          decodeHost(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(WireError);
        }
      }),
    );
  });
});

test("bootstrap nodes: addresses as they are, names looked up, each once, without the node itself", async () => {
  const self = "127.0.0.1:1" as Address;
  const bootstrapNodes = await resolveBootstrap(
    ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:2", "[::1]:3", "no-such-name.invalid:4"],
    self,
  );
  expect([...bootstrapNodes.found]).toEqual([
    ["127.0.0.1:2", ["127.0.0.1:2"]],
    ["[::1]:3", ["[::1]:3"]],
  ]);
  expect(bootstrapNodes.failed.map(({ name }) => name)).toEqual(["no-such-name.invalid:4"]);
});
