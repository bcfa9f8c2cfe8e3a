/** The default faults find each planted bug of the example's job worker, and the worker itself passes. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { bugs } from "../../../experiments/examples/worker/bugs.ts";
import checks from "../../../experiments/examples/worker/checks.ts";
import { assertCluster } from "../../../packaging/exports/testing.ts";
import { deep } from "../../depth.ts";
import { examplesOf } from "../manual/examples.ts";

const folder = mkdtempSync(join(tmpdir(), "patina-worker-"));
afterAll(() => rmSync(folder, { recursive: true }));

const client = new URL("../../../packaging/exports/client.ts", import.meta.url);
const source = readFileSync(checks.programs.worker, "utf8").replace(
  "patina/client",
  client.pathname,
);

test.each(bugs)("a default test fails a worker that $name", async ({ property, right, wrong }) => {
  using _quiet = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(source).toContain(right);
  const worker = join(folder, `${property}.mts`);
  writeFileSync(worker, source.replace(right, wrong));
  const done = assertCluster(
    { ...checks, programs: { worker }, trace: join(folder, "trace.ndjson") },
    { seed: 1, endOnFailure: true },
  );
  await expect(done).rejects.toThrow(`✗ always:${property}`);
});

test("the worker without them passes", async () => {
  await expect(assertCluster(checks, { seed: 1, numRuns: 1 + deep(2) })).resolves.toBeUndefined();
});

test.each(["worker.ts", "checks.ts", "worker.test.ts"])("the manual shows the real %s", (name) => {
  const title = `// ${name}\n`;
  const shown = examplesOf("docs/simulate/testing.md").find(({ text }) => text.startsWith(title));
  const file = readFileSync(new URL(name, checks.programs.worker), "utf8");
  expect(file).toContain(shown?.text.slice(title.length));
});
