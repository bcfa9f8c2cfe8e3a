/**
 * Every test file is in exactly one suite: the quick one (`npm test`) or the long one (`npm run test:all`).
 * Its folder and its recorded cost decide, unless it is listed as an exception.
 */
import { type Cost, recordedCosts } from "./cpu/record.ts";

export type Suite = "quick" | "long";

/** In other folders the cost decides. */
const folders: Readonly<Record<string, Suite>> = {
  // Any change can break a rule of the architecture.
  arch: "quick",
  // Real processes, browsers and whole simulations.
  integration: "long",
  e2e: "long",
  seeds: "long",
};

/** The most that a quick file may cost, so that `npm cit` takes under five minutes on two cores. */
const most: Cost = { cpuSeconds: 0.8, wallSeconds: 10 };

/** By path in `test/`, without `.test.ts`. */
export const exceptions: Readonly<Record<string, Suite>> = {
  // A sample of real nodes and a real browser.
  "e2e/client": "quick",
  "integration/cluster/agent": "quick",
  "integration/cluster/partition": "quick",
  "integration/postgres/clients": "quick",
  // Each compares measured times.
  "unit/core/agreement/limits": "long",
  "unit/runtime/engine/rights/sql-shapes": "long",
  "unit/runtime/engine/transport/quic/round-trip": "long",
};

const recorded = recordedCosts();

/** @param file such as `test/unit/sim/run/run.test.ts`. Until its cost is recorded, it counts as cheap. */
export function suiteOf(file: string, costs: ReadonlyMap<string, Cost> = recorded): Suite {
  const path = file.replaceAll("\\", "/").replace(/^test\/|\.test\.ts$/g, "");
  const [folder = ""] = path.split("/");
  const { cpuSeconds = 0, wallSeconds = 0 } = costs.get(`test/${path}.test.ts`) ?? {};
  const isCheap = cpuSeconds <= most.cpuSeconds && wallSeconds <= most.wallSeconds;
  return exceptions[path] ?? folders[folder] ?? (isCheap ? "quick" : "long");
}
