import { expect, test } from "vitest";
import { swarmScenario } from "../../../../sim/built-in/swarm.ts";
import { WallClock } from "../../../../sim/host/wall-clock.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import type { SimModule } from "../../../../sim/module/api.ts";
import { KeyValueDisk } from "../../../../sim/protocol/disk.ts";
import { runScenario } from "../../../../sim/run/run.ts";

const rngs = () => Array.from({ length: 60 }, (_, seed) => createRng(String(seed)));

test("a power loss keeps what was synced, and any subset of the rest", () => {
  const left = rngs().map((rng) => {
    const disk = new KeyValueDisk();
    for (const key of "abc") {
      disk.write(key, "1");
      disk.issue();
      if (key === "a") disk.sync();
    }
    disk.crash("torn", rng);
    return disk.keys().join("");
  });
  expect(new Set(left)).toEqual(new Set(["a", "ab", "ac", "abc"]));
});

test("a few runs find a missing sync between two writes", () => {
  const passes = (seed: number, syncsBetween: boolean): boolean => {
    const use: SimModule = {
      workload: "unique-ids",
      protocol: ({ n, disk }) => ({
        request(_data, reply) {
          const low = ((disk.get<number>("low") ?? 0) + 1) % 3;
          if (low === 0) disk.set("high", (disk.get<number>("high") ?? 0) + 1);
          if (syncsBetween) disk.sync();
          disk.set("low", low);
          disk.sync();
          reply([n, disk.get("high") ?? 0, low].join("/"));
        },
      }),
    };
    return runScenario(swarmScenario(seed), { seed, use }).ok;
  };
  const seed = Array.from({ length: 12 }, (_, i) => i).findIndex((i) => !passes(i, false));
  expect(seed).not.toBe(-1);
  expect(passes(seed, true)).toBe(true);
});

test("a restart moves the monotonic clock either way, and not the wall clock", () => {
  const moves = rngs().map((rng) => {
    const clock = new WallClock(0, 0);
    const wallMs = clock.read(5e6);
    clock.restart(5e6, rng);
    expect(clock.read(5e6)).toBe(wallMs);
    return Math.sign(clock.monotonicMs(5e6) - 5000);
  });
  expect(new Set(moves)).toEqual(new Set([-1, 1]));
});
