/** Programs that are files: their life on a host, what properties see of them, and how they fail. */
import { createServer } from "node:http";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  assertCluster,
  clusterProperty,
  type Sim,
  type SimModule,
} from "../../../../packaging/exports/testing.ts";
import { PatinaClient } from "../../../../runtime/client/client.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";
import { runWhole } from "../../../support/whole-run.ts";

const ticker = new URL("./ticker.ts", import.meta.url);
const alone = { nodes: 1, durationMs: 500 };
const light = { voters: false, nodeSettings: { "catalog.enabled": false } };

async function watch(file: ScenarioFile, module: SimModule) {
  let seen: Sim | undefined;
  const metrics = { seen: (sim: Sim) => ((seen = sim), 0) };
  const result = await runWhole(file, { use: { ...module, metrics } });
  return { result, output: seen?.output ?? [], exits: seen?.exits ?? [] };
}

test("a program is killed, paused and started again with its host, and alone", async () => {
  const { result, output, exits } = await watch(
    {
      nodes: 2,
      durationMs: 7000,
      faults: [
        { kind: "kill-program", atMs: 500, node: 0 },
        { kind: "pause-program", atMs: 2000, untilMs: 3000, node: 0, program: "ticker" },
        { kind: "crash", atMs: 3500, node: 0 },
        { kind: "restart", atMs: 4000, node: 0 },
        { kind: "pause", atMs: 5000, node: 0 },
        { kind: "resume", atMs: 6000, node: 0 },
        { kind: "leave", atMs: 1000, node: 1 },
        { kind: "join", atMs: 0 },
      ],
    },
    { ...light, programs: { ticker: { run: ticker, env: { OF: "test" } } } },
  );
  expect(result).toMatchObject({ ok: true, violations: [] });
  const own = output.filter(({ node }) => node === 0);
  const starts = own.filter(({ json }) => json !== undefined);
  expect(starts.map(({ json }) => json)).toEqual([1, 2, 3].map((start) => ({ start, of: "test" })));
  expect(starts.map(({ atMs }) => Math.floor(atMs / 500) * 500)).toEqual([0, 1500, 4000]);
  for (const [fromMs, toMs] of [
    [500, 1500],
    [2000, 3000],
    [3500, 4000],
    [5000, 6000],
  ] as const)
    expect(own.filter(({ atMs }) => atMs > fromMs && atMs < toMs)).toEqual([]);
  expect(exits.map(({ node, code, signal }) => [node, code ?? signal])).toEqual([
    [0, "SIGKILL"],
    [1, 0],
    [0, "SIGKILL"],
  ]);
  const lastWords = output.filter(({ stream }) => stream === "stderr");
  expect(lastWords.map(({ node, text }) => `${node} ${text}`).sort()).toEqual([
    "0 goodbye",
    "1 goodbye",
    "2 goodbye",
  ]);
});

test("an exception fails a test, whose story has the program's lines and its stack", async () => {
  const programs = { ticker: { run: "ticker.ts", args: ["throws"] } };
  const property = clusterProperty({ ...light, programs, cluster: alone });
  await expect(fc.assert(property, { endOnFailure: true })).rejects.toThrow(
    /ticker@n0 prints: \{"start":1\}\n.*✗ program:ticker on n0: RangeError: a bug\n +at .*fail.* \(test\/integration\/whole\/programs\/ticker\.ts:5\)\n/s,
  );
});

test("a crash for want of a server is no bug, unless the program never recovers", async () => {
  const programs = { ticker: { run: ticker, args: ["misdials"] } };
  const { violations } = await runWhole(alone, { use: { ...light, programs } });
  expect(violations).toHaveLength(1);
  expect(violations[0]?.detail).toMatch(
    /^has failed 10 times since the faults ended: .*ECONNREFUSED/s,
  );
});

test("the README's proxy routes to another host's instance when its own is killed", async () => {
  const proxy = new URL("../../../../experiments/examples/proxy/main.ts", import.meta.url);
  const { result, output } = await watch(
    { nodes: 2, durationMs: 4000, faults: [{ kind: "crash", atMs: 2500, node: 0, stays: true }] },
    {
      voters: false,
      programs: {
        proxy: { run: proxy, args: ["web", "80", "0.0.0.0"], hosts: [1] },
        async web({ name }) {
          createServer((_request, response) => response.end(name)).listen(3000);
          const body = JSON.stringify({ Name: "web", Address: name, Port: 3000 });
          await fetch("http://127.0.0.1:8500/v1/agent/service/register", { method: "PUT", body });
        },
        visitor: {
          hosts: [1],
          atMs: 1500,
          async run() {
            for (let i = 0; i < 10; i++) {
              console.log(await (await fetch("http://n1/")).text());
              await new Promise((resolve) => setTimeout(resolve, 200));
            }
          },
        },
      },
    },
  );
  expect(result.violations).toEqual([]);
  const served = output.filter(({ program }) => program === "visitor");
  expect(served).toHaveLength(10);
  const hostsOf = (lines: typeof served) => new Set(lines.map(({ text }) => text));
  expect(hostsOf(served.filter(({ atMs }) => atMs < 2500))).toEqual(new Set(["n0", "n1"]));
  expect(hostsOf(served.filter(({ atMs }) => atMs > 2500))).toEqual(new Set(["n1"]));
});

test("locks work by default, and finally waits for the lease of a holder that has died", async () => {
  await assertCluster(
    {
      cluster: {
        nodes: 3,
        durationMs: 1500,
        faults: [{ kind: "crash", atMs: 1400, node: 0, stays: true }],
      },
      programs: {
        holder: {
          hosts: [0, 1],
          async run({ n }) {
            await new Promise((resolve) => setTimeout(resolve, n * 1000));
            // The first address is of a host that does not listen there.
            await new PatinaClient({ address: [`n${n}:1`, `n${n}:8080`] }).lock("job");
            console.log("holds");
            setInterval(() => {}, 1000);
          },
        },
      },
      finally: {
        "taken-over": ({ output }) => output.length === 2 && (output[1]?.atMs ?? 0) > 10_000,
      },
    },
    { numRuns: 1, endOnFailure: true },
  );
});

test.each<[object, string | RegExp]>([
  [{ programs: { a: "missing.ts" } }, /programs\.a: there is no file .*programs\/missing\.ts/],
  [{ programs: { a: "worker.py" } }, "programs.a: must be the path or URL of a .ts or .js file"],
  [{ programs: { a: { run: ticker, host: [0] } } }, "did you mean"],
  [{ programs: { a: { run: ticker, hosts: [] } } }, "programs.a.hosts: must not be empty"],
  [{ programs: { a: { run: ticker, args: [80] } } }, "programs.a.args[0]: must be"],
  [{ programs: { *a() {} } }, "a generator belongs under clients"],
  [{ programs: { a: async () => await import("node:os") } }, "cannot await import()"],
  [{ programs: { a: { run: ticker, hosts: [1] } }, cluster: alone }, "the last host is 0"],
  [{ programs: { a: ticker }, wholeNodes: false }, "wholeNodes: the test's programs"],
  [
    {
      programs: { a: ticker },
      cluster: { ...alone, faults: [{ kind: "kill-program", atMs: 1, node: 0, program: "b" }] },
    },
    "faults[0].program",
  ],
])("%j is refused", (given, message) => {
  expect(() => clusterProperty(given as never)).toThrow(message);
});
