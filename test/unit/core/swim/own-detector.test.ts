import { expect, test } from "vitest";
import { lanProfile } from "../../../../core/swim/config.ts";
import type { DetectorSetup } from "../../../../core/swim/detector.ts";
import phiAccrual, { phi } from "../../../../experiments/examples/phi-accrual.ts";
import { SwimLab } from "../../../../sim/labs/swim/lab.ts";
import { runScenario } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";

/** Crashes n2 of six members. Returns who was declared down, and how long after the crash. */
function deaths(detector: DetectorSetup) {
  const lab = new SwimLab({ seed: "1", nodes: 6, config: { ...lanProfile, detector } });
  const found = { members: [] as string[], afterMs: [] as number[], pings: 0 };
  lab.onSend = ({ kind }) => (found.pings += Number(kind === "ping"));
  lab.onNotice = (_node, notice, nowMs) => {
    if (notice.type !== "member" || notice.state !== "down") return;
    found.members.push(notice.about);
    found.afterMs.push(nowMs - 5000);
  };
  lab.start();
  lab.runUntil(5000);
  lab.crash(2);
  lab.runUntil(65_000);
  return found;
}

const byAll = Array(5).fill("n2");
const accrual: DetectorSetup = { make: phiAccrual.detector, params: phiAccrual.params };

test("SW40: with a detector that does nothing, members compare lists and nobody is declared down", () => {
  expect(deaths({ make: () => ({ tick() {} }) })).toMatchObject({ members: [], pings: 5 * 65 + 5 });
  expect(deaths({ make: () => null }).members).toEqual(byAll);
});

test("SW40: φ accrual finds a crash, and later with a higher threshold", () => {
  const [usual, patient] = [
    deaths(accrual),
    deaths({ ...accrual, params: { threshold: 1000, watched: 3 } }),
  ];
  expect([usual.members, patient.members]).toEqual([byAll, byAll]);
  expect(Math.min(...patient.afterMs)).toBeGreaterThan(Math.max(...usual.afterMs) + 4000);
  // The normal distribution leaves 2.87e-7 beyond five deviations.
  expect(phi(1500, [900, 1100], 1)).toBeCloseTo(-Math.log10(2.87e-7), 2);
});

test("SW40: a detector sends its own heartbeats and sets the suspicion timeout", () => {
  const { members, afterMs } = deaths({
    make(node) {
      const heardMs = new Map<unknown, number>();
      return {
        tickMs: 100,
        tick() {
          for (const peer of [...node.peers, node.address, "nobody"]) {
            node.send(peer, node.address);
            if (node.monotonicMs - (heardMs.get(peer) ?? 0) > 1000) node.suspect(peer);
          }
        },
        message: (_from, data) => heardMs.set(data, node.monotonicMs),
        suspicionMs: () => 40_000,
      };
    },
  });
  expect(members).toEqual(byAll);
  for (const ms of afterMs) expect(ms).toBeCloseTo(41_000, -3);
});

test.each<[string, DetectorSetup["make"]]>([
  ["tickMs must be from 1", () => ({ tickMs: 0, tick() {} })],
  ["a function tick()", () => ({}) as never],
  ["must not be async", () => ({ async tick() {} }) as never],
  ["did you mean heard?", () => ({ tick() {}, hear() {} })],
  ["did you mean message?", () => ({ tick() {}, onMessage() {} })],
  ["exceed a datagram", (node) => ({ tick: () => node.send("n0", "x".repeat(1200)) })],
  ["not NaN", (node) => ({ ...accrual.make(node)!, suspicionMs: () => NaN })],
])("SW40: SWIM takes over from a faulty detector: %s", (text, make) => {
  const errors: string[] = [];
  const attempt = (_name: string, work: () => void): void => {
    try {
      work();
    } catch (error) {
      errors.push(String(error));
    }
  };
  expect(deaths({ ...accrual, make, attempt }).members).toEqual(byAll);
  expect(errors[0]).toContain(text);
  expect(errors.length).toBeLessThanOrEqual(6);
});

test("SW40: a simulated run fails a module whose detector misses a crash", () => {
  const faults = [{ kind: "crash", atMs: 1000, node: 1, stays: true }] as const;
  const scenario = defineScenario({ nodes: 4, durationMs: 3000, faults });
  expect(runScenario(scenario, { seed: 1, use: phiAccrual }).ok).toBe(true);
  const blind = runScenario(scenario, { seed: 1, use: { detector: () => ({ tick() {} }) } });
  expect(blind.violations[0]?.detail).toContain("lists n1 as alive");
});
