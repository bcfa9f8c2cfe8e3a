/** `patina sim --vary`, on the scenario of docs/simulate/studies.md. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { patina, temporaryFolder } from "../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());
const manual = readFileSync(new URL("../../../docs/simulate/studies.md", import.meta.url), "utf8");
const cut = folder.path("cut.json");
writeFileSync(cut, /```json\n(.*?)```/s.exec(manual)?.[1] ?? "");
const read = (name: string): string => readFileSync(folder.path(name), "utf8");
const outputs = (name: string) => [
  "--csv",
  folder.path(`${name}.csv`),
  "--plot",
  folder.path(`${name}.svg`),
];

test("shards merge into the rows and the plot of the whole study, unless they differ", async () => {
  const look = ["--over-time", "states", "--cdf"];
  const study = ["sim", cut, "--vary", "nodes=3,6", "--runs", "2", "--seed", "s", ...look];
  const whole = await patina([...study, "--jobs", "2", ...outputs("whole")]);
  expect(whole.stdout).toMatch(/nodes +failed +convergedAfterMs.*\n +3 +0 of 2 +[\d,.]+ \[/);
  const shard = async (i: number, ...more: string[]): Promise<string> => {
    const { stdout } = await patina([
      ...study,
      "--shard",
      `${i}/2`,
      "--json",
      "--jobs",
      "1",
      ...more,
    ]);
    const path = folder.path(`${i}-${more.length}.json`);
    writeFileSync(path, stdout);
    return path;
  };
  const [one, two, other] = [
    await shard(1),
    await shard(2),
    await shard(2, "--set", "network.loss=0.1"),
  ];
  expect((await patina(["sim", "merge", two, one, ...look, ...outputs("merged")])).status).toBe(0);
  expect(read("whole.csv").split("\n")).toHaveLength(6);
  expect([read("merged.csv"), read("merged.svg")]).toEqual([read("whole.csv"), read("whole.svg")]);
  expect((await patina(["sim", "merge", one, other])).stderr).toContain("has a different scenario");
});

test("shards of a sweep merge from any folder, but not if a file, the scenario or Patina differs", async () => {
  const files = {
    "s.json": '{"nodes":2,"durationMs":100}',
    "fanout.mjs": "export const fanout = 1;",
    "kind.txt": "a",
    "m.mjs": `import { readFileSync } from "node:fs"; import { fanout } from "./fanout.mjs";
      const kind = readFileSync(new URL("kind.txt", import.meta.url), "utf8");
      export default { protocol: (node) => ({ start: () => node.send(node.peers, { kind }), message() {} }),
        metrics: { fanout: () => fanout } };`,
  };
  const shard = async (name: string, part: string, changed: Partial<typeof files> = {}) => {
    const path = (file: string): string => folder.path(`${name}/${file}`);
    mkdirSync(path(""));
    for (const [file, text] of Object.entries({ ...files, ...changed }))
      writeFileSync(path(file), text);
    const flags = `--runs 2 --seed 1 --json --shard ${part}`.split(" ");
    writeFileSync(
      path("out.json"),
      (await patina(["sim", path("s.json"), "--use", path("m.mjs"), ...flags])).stdout,
    );
    return path("out.json");
  };
  const [first, same] = [await shard("first", "1/2"), await shard("same", "2/2")];
  expect((await patina(["sim", "merge", first, same])).status).toBe(0);
  writeFileSync(same, read("same/out.json").replace('"patina":"', '"patina":"1'));
  for (const [second, what] of [
    [same, "version"],
    [await shard("import", "2/2", { "fanout.mjs": "export const fanout = 3;" }), "module"],
    [await shard("read", "2/2", { "kind.txt": "b" }), "module"],
    [await shard("scenario", "2/2", { "s.json": '{"nodes":2,"durationMs":200}' }), "scenario"],
  ] as const) {
    const { status, stderr } = await patina(["sim", "merge", first, second]);
    expect([status, stderr]).toEqual([2, expect.stringContaining(`has a different ${what}`)]);
  }
});

test("the printed line repeats a failed run, and --shrink keeps its matrix", async () => {
  mkdirSync(folder.path("in"));
  writeFileSync(folder.path("in/m.csv"), ";a;b\na;0;200\nb;200;0\n");
  const [file, small] = [folder.path("in/s.json"), folder.path("small.json")];
  const write = { kind: "ops", atMs: 990, node: 0, ops: [["insert", "kv", { k: "a" }]] };
  const network = { latencyMatrix: "m.csv" };
  writeFileSync(
    file,
    JSON.stringify({ nodes: 2, start: "warm", durationMs: 1000, network, workload: [write] }),
  );
  const vary = ["--vary", "expect.convergeWithinMs=1000,50", "--vary", "nodes=3"];
  const { status, stdout } = await patina([
    "sim",
    file,
    ...vary,
    "--runs",
    "1",
    "--jobs",
    "1",
    "--csv",
    folder.path("f.csv"),
    "--shrink",
    small,
  ]);
  expect([status, /2 runs.*, 1 failed/.test(stdout)]).toEqual([1, true]);
  const words = /repeat with: patina (.*)/.exec(stdout)?.[1]?.split(" ") ?? [];
  const again = JSON.parse((await patina([...words, "--json"])).stdout) as { traceHash: string };
  expect(read("f.csv").split("\n")[2]).toContain(`,${again.traceHash},converge,patina sim `);
  expect(JSON.parse(read("small.json"))).toMatchObject({
    nodes: [{}, {}],
    network: { latencyMatrix: { regions: ["a", "b"] } },
  });
});

test.each([
  [["--vary", 'faults.0.groups=[0.1,"rest"],[0.5,0.6]'], "the shares add up to 1.1"],
  [["--vary", "nodes=3,4", "--measure", "byte"], 'did you mean "bytes"?'],
  [["--vary", "nodes=3,4", "--shard", "1/2"], "--shard needs --seed"],
])("%j is refused before anything runs", async (words, message) => {
  const csv = folder.path("never.csv");
  const { status, stderr } = await patina(["sim", cut, ...words, "--csv", csv]);
  expect([status, existsSync(csv)]).toEqual([2, false]);
  expect(stderr).toContain(message);
});
