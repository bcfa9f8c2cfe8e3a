/** The default faults find each planted bug of the example's job worker, and the worker itself passes. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { bugs } from "../../../experiments/examples/worker/bugs.ts";
import checks from "../../../experiments/examples/worker/checks.ts";
import { assertCluster } from "../../../packaging/exports/testing.ts";
import { logOf } from "../../../visualizer/model/words/log.ts";
import { deep } from "../../depth.ts";
import { loadLines } from "../../unit/visualizer/same-story.ts";
import { examplesOf } from "../manual/examples.ts";

const folder = mkdtempSync(join(tmpdir(), "patina-worker-"));
afterAll(() => rmSync(folder, { recursive: true }));

const client = new URL("../../../packaging/exports/client.ts", import.meta.url);
const source = readFileSync(checks.programs.worker, "utf8").replace(
  "patina/client",
  client.pathname,
);

/** What the story and the page must show of each bug. */
const causes = {
  "runs-once": /(worker@n\d) gets 202.*\1 prints: \{"ran"/s,
  "credits-once":
    /(worker@n\d) asks n\d: UPDATE wallet[^\n]*key (\w{8}).*has committed.*\1 asks n\d: UPDATE wallet[^\n]*key (?!\2)/s,
  "pays-once":
    /(worker@n\d) asks n\d: SELECT earned - paid.*\1 asks n\d: POST \/v1\/locks\/acquire "payout".*\1 prints: \{"paid"/s,
};

test.each(bugs)("a default test fails a worker that $name", async ({ property, right, wrong }) => {
  using _quiet = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(source).toContain(right);
  const worker = join(folder, `${property}.mts`);
  writeFileSync(worker, source.replace(right, wrong));
  const trace = join(folder, "trace.ndjson");
  const done = assertCluster(
    { ...checks, programs: { worker }, trace },
    { seed: 1, endOnFailure: true },
  );
  await expect(done).rejects.toThrow(`✗ always:${property}`);

  const page = loadLines([readFileSync(trace, "utf8")]);
  expect(page.outcome?.verdict).toBe("the run was ended at its first violation");
  const log = logOf(page.trace, page.index).map(({ text }) => text);
  expect(log.join("\n")).toMatch(causes[property]);
  expect(await done.catch(String)).toMatch(causes[property]);
});

test("the worker without them passes", async () => {
  await expect(assertCluster(checks, { seed: 1, numRuns: 1 + deep(2) })).resolves.toBeUndefined();
});

test("the voters start on a network so bad that the first attempt fails", async () => {
  const network = { latencyMs: { min: 50, max: 200 }, loss: 0.2 };
  const cluster = { nodes: 3, durationMs: 100, start: "warm", network, seed: 77 } as const;
  const setup = ["INSERT INTO job (id) VALUES (1)", "INSERT INTO wallet (id) VALUES (1)"];
  const programs = { worker: { run: checks.programs.worker, hosts: [0] } };
  const done = assertCluster(
    { ...checks, setup, programs, sometimes: {}, cluster },
    { numRuns: 1 },
  );
  await expect(done).resolves.toBeUndefined();
});

test.each(["worker.ts", "checks.ts", "worker.test.ts"])("the manual shows the real %s", (name) => {
  const title = `// ${name}\n`;
  const shown = examplesOf("docs/simulate/testing.md").find(({ text }) => text.startsWith(title));
  const file = readFileSync(new URL(name, checks.programs.worker), "utf8");
  expect(file).toContain(shown?.text.slice(title.length));
});
