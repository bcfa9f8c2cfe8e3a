/** How the command line answers those who do not know it yet, or mistype. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { main, patina, smallScenario, temporaryFolder } from "../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

test.each([["--help"], ["demo", "--help"], ["sim", "--help"], ["sim", "merge", "--help"]])(
  "help begins with an example: %s %s",
  async (...words) => {
    const { status, stdout, stderr } = await patina(words.filter((word) => word !== undefined));
    expect([status, stderr]).toEqual([0, ""]);
    expect(stdout).toMatch(/^Examples?:\n {2}\$ patina /);
    expect(stdout).toContain("Usage: patina");
  },
);

test("every command has --json and --quiet", async () => {
  for (const words of [["demo"], ["sim"], ["sim", "merge"]]) {
    const { stdout } = await patina([...words, "--help"]);
    expect(stdout).toMatch(/--json/);
    expect(stdout).toMatch(/--quiet/);
  }
});

test.each([
  [["simm"], "(Did you mean sim?)"],
  [["sim", "--seeed", "1"], "(Did you mean --seed?)"],
  [["sim", "split-hael"], "did you mean split-heal?"],
  [["sim", "split-heal", "--store", "memroy"], "did you mean memory?"],
])("an unknown name gets the closest known one as a suggestion: %j", async (words, hint) => {
  const { status, stdout, stderr } = await patina(words);
  expect(stderr).toContain(hint);
  expect([status, stdout]).toEqual([2, ""]);
});

test.each([
  [[], "Usage: patina"],
  [["sim"], "no scenario given"],
  [["sim", "split-heal", "--runs", "none"], "--runs must be an integer"],
  [["sim", "split-heal", "--nodes", "9-3"], "--nodes must be a number"],
  [["sim", "split-heal", "--nodes", "1"], "split-heal takes at least 2 nodes"],
  [["sim", "split-heal", "--runs", "9", "--shard", "4/3"], "--shard must be I/N"],
  [["sim", "split-heal", "--shard", "1/3"], "--shard needs --runs"],
  [["sim", "split-heal", "--jobs", "0"], "--jobs must be an integer"],
  [["sim", "nowhere/scenario.json"], "nowhere/scenario.json: no such file"],
  [["sim", "merge", "nowhere.json"], "nowhere.json: no such file"],
  [["demo", "--nodes", "1"], "--nodes must be an integer from 2"],
])("wrong use ends with exit 2 and says what is wrong: %j", async (words, sentence) => {
  const { status, stdout, stderr } = await patina(words);
  expect(stderr).toContain(sentence);
  expect([status, stdout]).toEqual([2, ""]);
});

test.each(["--trace", "--dump", "--shrink"])(
  "%s to a path that cannot be written is reported before the run",
  async (option) => {
    mkdirSync(folder.path("taken"), { recursive: true });
    for (const path of [folder.path("missing/file"), folder.path("taken")]) {
      // Ten thousand virtual years of run would not fit into this test's time.
      const { status, stdout, stderr } = await patina(["sim", "churn-100", option, path]);
      expect(stderr).toMatch(new RegExp(`^patina: ${option}: cannot write ${path}: [^\\n]+\\n$`));
      expect([status, stdout]).toEqual([2, ""]);
    }
  },
);

test.each([
  [
    "an unknown key",
    { ...smallScenario, durationMs: undefined, duration: 5000 },
    /duration.*durationMs/,
  ],
  ["a wrong type", { ...smallScenario, nodes: "five" }, /nodes/],
  [
    "a node out of range",
    { ...smallScenario, faults: [{ kind: "crash", atMs: 10, node: 9, disk: "kept" }] },
    /faults\[0\]\.node/,
  ],
  [
    "overlapping times",
    {
      ...smallScenario,
      faults: [
        { kind: "crash", atMs: 10, node: 1, disk: "kept" },
        { kind: "crash", atMs: 20, node: 1, disk: "kept" },
      ],
    },
    /faults\[1\]/,
  ],
])(
  "a scenario file with %s is one line that names file and key, and exit 3",
  async (what, scenario, key) => {
    const file = folder.path(`${what.replaceAll(" ", "-")}.json`);
    writeFileSync(file, JSON.stringify(scenario));
    const { status, stdout, stderr } = await patina(["sim", file]);
    expect(stderr.split("\n")).toHaveLength(2);
    expect(stderr).toContain(`patina: ${file}: `);
    expect(stderr).toMatch(key);
    expect([status, stdout]).toEqual([3, ""]);
  },
);

test("a module in the place of a scenario is answered with --use", async () => {
  const { status, stderr } = await patina(["sim", import.meta.filename]);
  expect([status, stderr]).toEqual([3, expect.stringContaining("run it with --use")]);
});

test("a file that is not JSON is not a scenario: exit 3", async () => {
  const file = folder.path("broken.json");
  writeFileSync(file, "{");
  const { status, stderr } = await patina(["sim", file]);
  expect(stderr).toMatch(/broken\.json: not JSON/);
  expect(status).toBe(3);
});

const insert = { kind: "sql", atMs: 10, node: 0, statements: ["INSERT INTO kv (k) VALUES ('a')"] };
const write = { kind: "ops", atMs: 10, node: 0, ops: [["insert", "kv", { k: "a" }]] };
const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP)";

test.each([
  ["workload[0]", { workload: [insert] }],
  ["schema[0]", { workload: [write], schema: [kv] }],
])(
  "SQL in %s takes the SQLite store by itself; where another is asked for, the line says so",
  async (where, sql) => {
    const file = folder.path("sql.json");
    writeFileSync(file, JSON.stringify({ ...smallScenario, ...sql }));
    const alone = await patina(["sim", file, "--seed", "1"]);
    expect(alone.stdout).toContain("1 acknowledged");
    expect(alone.status).toBe(0);
    const { status, stderr } = await patina(["sim", file, "--store", "memory"]);
    expect(stderr).toContain(`${where} is SQL`);
    expect(stderr).toContain("--store sqlite");
    expect(status).toBe(2);
  },
);

/** With one of its two outputs closed from the start; what it says on the other. */
function unread(closed: "stdout" | "stderr", args: readonly string[]): Promise<[number, string]> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [main, ...args], { stdio: ["ignore", "pipe", "pipe"] });
    child[closed].destroy();
    let said = "";
    const other = closed === "stdout" ? child.stderr : child.stdout;
    other.setEncoding("utf8").on("data", (text: string) => (said += text));
    child.on("close", (status) => resolve([status ?? -1, said]));
  });
}

test.each([
  "--help",
  "--version",
  "exec --help",
  "sim merge --help",
  "sim --list",
  "completion bash",
  "config show",
])("a closed pipe (| head) causes no error: %s", async (words) => {
  expect(await unread("stdout", words.split(" "))).toEqual([0, ""]);
});

test.each(["simm", "exec", "sim nowhere.json"])(
  "a closed standard error does not change the exit code: %s",
  async (words) => {
    expect(await unread("stderr", words.split(" "))).toEqual([2, ""]);
  },
);
