import { expect, test } from "vitest";
import type { TraceEvent } from "../../../../core/trace/trace-event.ts";
import { sealBytes } from "../../../../runtime/engine/security/signing.ts";
import { runScenario } from "../../../../runtime/lab/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";

const writes = {
  memory: { kind: "ops", atMs: 1000, node: 0, ops: [["insert", "kv", { k: "a" }]] },
  sqlite: { kind: "sql", atMs: 1000, node: 0, statements: ["INSERT INTO kv (k) VALUES ('a')"] },
} as const;

test.each([
  ["push", "memory"],
  ["push", "sqlite"],
  ["pull", "memory"],
  ["pull", "sqlite"],
] as const)("a signed version is larger by a real seal in a %s from %s", (way, store) => {
  const bytes = (signed: boolean): number => {
    const cut = { kind: "partition", atMs: 500, groups: [[0], [1]] } as const;
    const faults = way === "pull" ? [cut] : [];
    const file = { nodes: 2, start: "warm", durationMs: 2000, signed, faults } as const;
    const sizes: number[] = [];
    const { ok } = runScenario(defineScenario({ ...file, workload: [writes[store]] }), {
      seed: 1,
      trace: (line) => {
        const event = JSON.parse(line) as TraceEvent;
        if (event.k === "send" && (way === "push" ? /^push$/ : /Chunks$/).test(event.msg)) {
          sizes.push(event.bytes);
        }
      },
    });
    expect(ok).toBe(true);
    return sizes[0] as number;
  };
  // The seal and its length.
  expect(bytes(true) - bytes(false)).toBe(sealBytes + 1);
});
