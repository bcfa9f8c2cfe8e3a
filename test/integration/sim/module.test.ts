/** `patina sim --use`: loading, sweeps on threads and in shards, the repeat line, and `--doublecheck`. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteFolder } from "../../support/folders.ts";
import { main } from "../../support/patina-process.ts";

const cwd = suiteFolder();
const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text);
write("package.json", '{"type":"commonjs"}');
write("s.json", '{"nodes":2,"durationMs":500}');

function patina(line: string): Promise<{ code: unknown; out: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [main, ...line.split(" ")], { cwd }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, out: line.includes("--json") ? stdout : stdout + stderr }),
    );
  });
}

test("a sweep reports metrics and what never happened, alike in shards; its line repeats a failure", async () => {
  write(
    "mine.ts",
    `import { defineModule } from "patina/sim";
export default defineModule({
  state: () => ({ die: 0 as number }),
  clients: { *roll(client) { client.state.die = client.rng.between(1, 3); yield* client.execute(0, "DELETE FROM kv", [], { mustChange: true }); } },
  always: { low: ({ state }) => state.die < 3 },
  sometimes: { one: ({ state }) => state.die === 1, seven: ({ state }) => state.die === 7 },
  filters: { typo: ({ kind }) => (kind === "psuh" ? "drop" : undefined) },
  metrics: { die: ({ state }) => state.die },
});`,
  );
  const sweep = "sim s.json --use mine.ts --seed 1 --runs 6 --jobs 1";
  const { code, out } = await patina(sweep);
  expect(code).toBe(1);
  expect(out).toMatch(/6 runs, \d failed; too many runs tested nothing; never happened: seven\n/);
  expect(out).toMatch(
    /errors +6 × the statement changed no row.*\n +sometimes +one: in \d runs?\n +seven: never\n(?:.*\n)* +metrics +die: .* from 1 to 3\n/,
  );
  expect(out).toMatch(/warning +filters.typo acted on no message/);
  for (const i of [1, 2]) write(`${i}.json`, (await patina(`${sweep} --shard ${i}/2 --json`)).out);
  const timeless = (text: string) =>
    text.replace(/ +time .*\n|^(s|seed 1|run \d failed .*)\n/gm, "");
  expect(timeless((await patina("sim merge 1.json 2.json")).out)).toBe(timeless(out));
  const again = await patina(`${/repeat with: patina (.*)/.exec(out)?.[1]} --shrink small.json`);
  expect(again.out).toMatch(
    /always:low at .*1 node, 1 client, 0 faults.*repeat with: patina sim small.json --use mine.ts/s,
  );
  expect(await patina("sim small.json")).toMatchObject({
    code: 3,
    out: expect.stringContaining("add --use FILE"),
  });
});

test("a shrunk file follows a fix to the module's parameters and settings, but keeps what --set gave", async () => {
  const module = (limit: number, periodMs: number) =>
    `export default {
  params: { limit: ${limit}, step: 1 },
  settings: { swim: { periodMs: ${periodMs} } },
  always: { low: ({ params }) => params.step < params.limit },
};`;
  write("limit.mjs", module(2, 2000));
  const use = "--use limit.mjs --store memory";
  await patina(`sim s.json ${use} --seed 1 --set params.step=5 --shrink limit.json`);
  const saved = JSON.parse(readFileSync(join(cwd, "limit.json"), "utf8"));
  expect([saved.params, saved.settings]).toEqual([{ step: 5 }, { swim: {} }]);
  expect((await patina(`sim limit.json ${use}`)).out).toContain("always:low");
  write("limit.mjs", module(9, 3000));
  expect(await patina(`sim limit.json ${use}`)).toMatchObject({ code: 0 });
});

test("--doublecheck names the lines that read the real world, though both runs are equal", async () => {
  write(
    "real.mjs",
    `import { randomInt } from "node:crypto"; import "patina/sim";
const loaded = Date.now();
const { random } = Math;
export default { clients: { *c(client) {
  random(); setTimeout(() => {});
  new Date(); new Date(0);
  performance.now(); randomInt(2);
  yield* client.query(0, "SELECT datetime('now'), random()");
} } };`,
  );
  const { code, out } = await patina("sim s.json --use real.mjs --seed 1 --doublecheck");
  expect(code).toBe(1);
  expect(out.match(/real\.mjs:.*/g)).toEqual([
    "real.mjs:5 is not simulated: its callback never ran",
    "real.mjs:2 calls Date.now(); use sim.nowMs",
    "real.mjs:5 calls setTimeout(); use yield* client.sleep(ms)",
  ]);
});

test.each([
  [
    "let runs = 0; export default { metrics: { runs: () => runs++ } };",
    1,
    "must keep mutable data in its `state`",
  ],
  ["export default {\n  always: { a: () => ;\n};", 3, "(bad.ts:2)"],
  ["export const always = {};", 3, "bad.ts: has no default export"],
])("the module %j ends with %i", async (text, code, said) => {
  write("bad.ts", text);
  const ran = await patina("sim s.json --use bad.ts --seed 1 --doublecheck");
  expect(ran).toMatchObject({ code, out: expect.stringContaining(said) });
});

test("each process has its own variables, also in imported files; a sweep says what it never reached", async () => {
  write(
    "count.ts",
    "export let last = 0; // export {\nexport default function next(): void { last++; }",
  );
  write("all.ts", `export * from "./count.ts";\nexport { default as next } from "./count.ts";`);
  write(
    "ids.ts",
    `import { last, next as advance } from "./all.ts";
import assert, * as unused from "node:assert";
export default { workload: "unique-ids", protocol: (node) => ({
  start: () => node.setTimer("expire/" + node.n, 9000),
  request(_data, reply) {
    advance();
    assert(last > 0 && "export default".length === 14 && import.meta.url.endsWith("ids.ts"));
    if (Math.abs(last) < 0) return;
    reply(last);
  },
}) };`,
  );
  const { out } = await patina("sim s.json --use ids.ts --seed 1 --runs 3 --jobs 2");
  expect(out).toContain("two calls got the same id");
  expect(out).toMatch(/unreached +timer "expire\/#" \(9 s\) never fired\n +ids.ts:8 never ran\n/);
});

test.each([
  ["(globalThis as any).ids = 0", true],
  ["globalThis.crypto.randomUUID()", false],
])("%s warns of shared state: %s", async (statement, warns) => {
  write("global.ts", `${statement};\nexport default { protocol: () => ({}) };`);
  const { out } = await patina("sim s.json --use global.ts --seed 1");
  expect(out.includes("all nodes share globalThis")).toBe(warns);
});

test("a variable that a property reads stays shared, with a warning", async () => {
  write(
    "seen.ts",
    `const seen = new Set();
const count = () => seen.size;
export default { protocol: (node) => ({ start: () => void seen.add(node.n) }), finally: { both: () => count() === 2 } };`,
  );
  const { code, out } = await patina("sim s.json --use seen.ts --seed 1");
  expect(out).toContain("because seen is also used outside the protocol");
  expect(code).toBe(0);
});

test.each([
  ["a timer", "setTimeout(() => (isLate = true), 600_000)", "isLate"],
  ["a deadline", "", "node.monotonicMs > beganMs + 10 * 60_000"],
])("runs stretch to %s of ten minutes, and repeat", async (_what, start, isLate) => {
  write(
    "late.ts",
    `export default { workload: { name: "unique-ids", clients: 1 }, protocol(node) {
  let isLate = false;
  ${start || "const beganMs = node.monotonicMs"};
  return { request: (_data, reply) => reply(${isLate} ? 0 : node.rng.unit()) };
} };`,
  );
  const [failed] = JSON.parse(
    (await patina("sim --use late.ts --seed 1 --runs 4 --jobs 1 --json")).out,
  ).failed;
  expect(failed).toMatchObject({ stretchMs: 600_000, violations: [{ kind: "duplicate" }] });
  const again = await patina(`sim --use late.ts --seed ${failed.seed} --json`);
  expect(JSON.parse(again.out).traceHash).toBe(failed.traceHash);
});

test("a study names its variants, one of which is Patina under the module's workload", async () => {
  write(
    "zero.ts",
    `export default { workload: "counter", protocol: () => ({ request: (_data, reply) => reply(0) }) };`,
  );
  const { out } = await patina(
    'sim s.json --use zero.ts --seed 1 --runs 1 --jobs 1 --json --variant mine={} --variant patina={"baseline":true,"nodes":3}',
  );
  expect(JSON.parse(out).study.rows).toMatchObject([
    { variant: "mine", nodes: 2, broken: "finally:counter" },
    { variant: "patina", nodes: 3, ok: true, "workload.ok": expect.any(Number) },
  ]);
});
