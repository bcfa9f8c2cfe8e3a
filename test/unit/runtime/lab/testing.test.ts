/** `patina/testing`, and the manual's examples of it as they stand there. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as fc from "fast-check";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { defineScenario, refusal, runScenario } from "../../../../packaging/exports/sim.ts";
import {
  type Answer,
  assertCluster,
  type Call,
  clusterProperty,
  clusters,
  faults,
  type Transaction,
} from "../../../../packaging/exports/testing.ts";
import { EmptyImages } from "../../../../runtime/lab/disk/empty-images.ts";
import { storesFrom } from "../../../../runtime/lab/disk/sqlite-disk.ts";
import { drawScenario } from "../../../../sim/random-schema/scenario.ts";
import { deep } from "../../../depth.ts";
import { examplesOf, root } from "../../../integration/manual/examples.ts";

const folder = mkdtempSync(join(tmpdir(), "patina-testing-"));
afterAll(() => rmSync(folder, { recursive: true }));

const schema =
  "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT); CREATE UNIQUE INDEX one ON seat (buyer);";
const trace = join(folder, "deep/trace.ndjson");
const once = { numRuns: 1, seed: 1, endOnFailure: true };
const only = (transaction: Transaction) => ({
  schema,
  trace,
  maxTransactions: 1,
  transactions: fc.constant(transaction),
  cluster: { nodes: 2, durationMs: 300 },
});

/** Runs an example's one test, with a fixed seed. */
async function runExample(name: string, numRuns: number): Promise<void> {
  const text =
    examplesOf("docs/simulate/testing.md").find((one) => one.text.startsWith(`// ${name}`))?.text ??
    "";
  expect(text.split("\n").length).toBeLessThanOrEqual(name === "seats.test.ts" ? 20 : 30);
  const program = text
    .replace("clusterProperty({", "$& shrinkMs: 600_000,")
    .replace('"patina/testing"', JSON.stringify(join(root, "packaging/exports/testing.ts")))
    .replace('"fast-check"', JSON.stringify(import.meta.resolve("fast-check")))
    .replace(
      /import \{ test \} from "vitest";/,
      "export let body; const test = (_, __, given) => (body = given);",
    );
  const file = join(folder, name.replace(".test.ts", ".mts"));
  writeFileSync(file, program);
  const { body } = (await import(pathToFileURL(file).href)) as { body: () => Promise<void> };
  fc.configureGlobal({ seed: 3, numRuns });
  try {
    await body();
  } finally {
    fc.resetConfigureGlobal();
  }
}

test("the manual's seat is sold twice, in a story of two sales on two nodes, with its trace", async () => {
  const { message } = await runExample("seats.test.ts", 100).then(
    () => new Error(""),
    (error: Error) => error,
  );
  expect(message).toMatch(/[23] nodes, 1 to 5 ms apart\n/);
  expect(message.match(/asks n\d: UPDATE seat/g)).toHaveLength(2);
  expect(message).toContain("✗ always:sold-once");
  const file = /patina replay (\S+)/.exec(message)?.[1] ?? "";
  const kinds = readFileSync(file, "utf8").match(/"k":"(call|violation|end)"/g);
  rmSync(join(file, ".."), { recursive: true });
  expect(kinds?.map((kind) => kind.slice(5, -1))).toEqual(["call", "call", "violation", "end"]);
});

test.each(["home.test.ts", "decided.test.ts", "ids.test.ts"])(
  "the manual's %s passes",
  async (name) => {
    await expect(runExample(name, 2 + deep(8))).resolves.toBeUndefined();
  },
);

test("every cluster and list of faults that is drawn is a valid scenario, and all kinds occur", () => {
  const kinds = [
    "partition",
    "link",
    "pause",
    "crash",
    "clock",
    "power-loss",
    "disk-loss",
  ] as const;
  const drawn = [
    ...fc.sample(clusters({ kinds, minNodes: 1, maxNodes: 5, maxFaults: 8, durationMs: 31 }), {
      numRuns: 300,
      seed: 1,
    }),
    ...fc
      .sample(faults({ nodes: 4 }), { numRuns: 50, seed: 1 })
      .map((all) => ({ nodes: 4, durationMs: 3000, faults: all })),
  ];
  const seen = drawn
    .flatMap((file) => defineScenario(file).faults)
    .map((fault) => (fault.kind === "crash" ? fault.disk : fault.kind));
  expect([...new Set(seen)].sort()).toEqual([
    "call",
    "clock",
    "kept",
    "link",
    "lost",
    "partition",
    "pause",
    "restart",
    "resume",
    "torn",
  ]);
});

test("a default case is only as long as its longest fault needs, and maxFaults counts all kinds", () => {
  const drawn = fc.sample(clusters(), { numRuns: 200, seed: 1 }).map(defineScenario);
  expect(new Set(drawn.map(({ durationMs }) => durationMs))).toEqual(
    new Set([3000, 10_000, 40_000]),
  );
  for (const { faults: all } of fc.sample(clusters({ maxFaults: 1 }), { numRuns: 100, seed: 1 }))
    expect(all?.filter(({ kind }) => kind !== "restart" && kind !== "resume").length).toBeLessThan(
      2,
    );
});

const wallet = {
  schema: "CREATE TABLE wallet (id INTEGER PRIMARY KEY, cents INTEGER COUNTER NOT NULL DEFAULT 0)",
  setup: ["INSERT INTO wallet (id) VALUES (1)"],
  trace,
};
const credit = "UPDATE wallet SET cents = cents + 1";

test.each<[string, (answer: Answer, call: Call) => boolean]>([
  ["an answer that is lost after the commit", (_, { committed }) => committed === true],
  ["a request that is lost", (_, { committed }) => committed === false],
  ["a wait that runs out", ({ status }) => status === 202],
])("a few default cases have %s", async (_name, is) => {
  using _quiet = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const done = assertCluster(
    {
      ...wallet,
      transactions: fc.constant({ sql: credit, wait: "decided" }),
      always: { never: ({ history }) => !history.some((one) => one.answer && is(one.answer, one)) },
    },
    { seed: 1, numRuns: 20, endOnFailure: true },
  );
  await expect(done).rejects.toThrow("always:never");
});

test("a test that passes lists the outcomes that it never saw", async () => {
  using told = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const faults = [{ kind: "call", on: "answer", action: "drop", forMs: 0 }] as const;
  const transactions = fc.constant<Transaction>(function* (client) {
    while (!(yield* client.execute(0, credit, [], { wait: "all" })).ok) yield* client.sleep(10);
  });
  const cluster = { nodes: 2, durationMs: 300, start: "warm", faults } as const;
  await assertCluster({ ...wallet, transactions, cluster }, once);
  expect(told.mock.calls.join()).toBe(
    "The test has passed, but no case had:\n  a write of unknown outcome that had not committed\n  a wait that ran out (202)\n",
  );
});

test.each<Transaction>([
  "INSERT INTO seat VALUES (1, 'ada')",
  ["INSERT INTO seat VALUES (?, ?)", [1, "ada"]],
  { statements: ["INSERT INTO seat VALUES (1, NULL)", "UPDATE seat SET buyer = 'ada'"], node: 7 },
  function* (client, node) {
    const free = yield* client.query(node, "SELECT 1 FROM seat");
    if (free.ok)
      yield* client.execute(node, "INSERT INTO seat VALUES (?, 'ada')", [free.rows.length + 1]);
  },
])("a transaction may be %j", async (transaction) => {
  const done = assertCluster(
    {
      ...only(transaction),
      eventually: {
        sold: (_, node) => JSON.stringify(node.rows("seat")) === '[{"id":1,"buyer":"ada"}]',
      },
    },
    once,
  );
  await expect(done).resolves.toBeUndefined();
});

test("an invalid statement fails, a constraint violation does not, and events that never happen are reported", async () => {
  await expect(assertCluster(only("DELETE FROM seats"), once)).rejects.toThrow(
    "gets 400: no such table: seats",
  );
  expect(readFileSync(trace, "utf8")).toContain("no such table: seats");
  const twice = only("INSERT INTO seat VALUES (1, 'a'), (2, 'a')");
  const sold = assertCluster(
    { ...twice, sometimes: { sold: (_, node) => node.rows("seat").length > 0 } },
    once,
  );
  await expect(sold).rejects.toThrow("never happened in any case: sold");
});

test.each<[object, string]>([
  [{ transaction: 1 }, 'did you mean "transactions"?'],
  [{ transactions: ["SELECT 1"] }, "transactions: must be an arbitrary"],
  [{ schema: undefined }, "schema: is required"],
  [{ schema: "CREATE TABLE t (a TEXT)" }, "primary key"],
  [{ checks: ["converged"] }, 'did you mean "converge"?'],
  [{ cluster: { nodes: 2 } }, "durationMs: is required"],
  [{ sometimes: {} }, "use assertCluster"],
])("a test with %j is refused before any case", (more, said) => {
  expect(() => clusterProperty({ ...only("SELECT 1"), ...more })).toThrow(
    new RegExp(RegExp.escape(said), "i"),
  );
});

test("a drawn cluster that is not valid is named first", async () => {
  const cluster = fc.constant({ nodes: 0, durationMs: 100 });
  await expect(assertCluster({ ...only("SELECT 1"), cluster }, once)).rejects.toThrow(
    /^nodes: 0 is out of range/,
  );
});

const insert = "INSERT INTO seat VALUES (1, 'ada')";
const always = { holds: () => true };

test("a transaction that outlasts the faults reaches its check, and its late write spreads", async () => {
  const late = only(function* (client) {
    yield* client.sleep(20_000);
    yield* client.execute(0, insert);
    yield* client.sleep(5000);
    throw new Error(`n1 has ${client.nodes[1]?.rows("seat").length} row`);
  });
  await expect(assertCluster(late, once)).rejects.toThrow("n1 has 1 row");
});

test.each<[string, Transaction]>([
  ["1 of 1 transactions did not finish", (client) => client.sleep(1e9)],
  ["no call was made", (client) => client.sleep(1)],
  ["all 1 writes failed (", "INSERT INTO seat VALUES ('text', 'a')"],
  [
    "all 1 writes failed (UNIQUE",
    function* (client) {
      yield* client.query(0, "SELECT 1");
      yield* client.execute(0, `${insert}, (2, 'ada')`);
    },
  ],
  ["no write changed a row", "DELETE FROM seat"],
  ["the test has no property", insert],
])("a test does not pass if %s", async (why, transaction) => {
  await expect(assertCluster(only(transaction), once)).rejects.toThrow(
    `nothing was tested: ${why}`,
  );
});

test("a test may expect every write to be refused", async () => {
  const done = assertCluster(
    {
      ...only(`${insert}, (2, 'ada')`),
      sometimes: { refused: ({ history }) => history[0]?.answer?.status === 400 },
    },
    once,
  );
  await expect(done).resolves.toBeUndefined();
});

test("a property that tests nothing warns after a few cases, and fails after many", async () => {
  const refusing = () =>
    clusterProperty({
      protocol: () => ({ request: (_data, reply) => reply(refusal("closed")) }),
      transactions: fc.nat(),
      always,
    });
  using warning = vi.spyOn(process, "emitWarning").mockReturnValue();
  await fc.assert(refusing(), { numRuns: 3, seed: 1 });
  await expect
    .poll(() => warning.mock.calls)
    .toEqual([[expect.stringContaining("failed (closed)"), "PatinaWarning"]]);
  await expect(fc.assert(refusing(), { seed: 1 })).rejects.toMatchObject({
    cause: { message: expect.stringContaining("nothing was tested") },
  });
});

test("fc.pre in a transaction skips the case", async () => {
  let begun = 0;
  const picky = only(function* (client) {
    fc.pre(++begun > 2);
    yield* client.execute(0, insert);
  });
  await assertCluster(picky, once);
  expect(begun).toBe(3);
});

test("the counterexample of an async protocol has its smallest request and the reply", async () => {
  const done = assertCluster(
    {
      trace,
      protocol: (node) => ({ request: ({ put }) => node.sleep(1).then(() => `stored ${put}`) }),
      transactions: fc.record({ put: fc.nat(100) }),
      always: {
        small: ({ history }) => !history.some(({ data, answer }) => answer?.ok && data.put > 6),
      },
    },
    { seed: 1 },
  );
  await expect(done).rejects.toThrow(/asks n0: \{"put":7\}.*"stored 7"/s);
});

test("a story ends with an early conflict, however many calls follow", async () => {
  const protocol = () => ({
    request: ({ op }: { op: string }) => Promise.resolve(op === "read" ? [] : 0),
  });
  const cluster = { nodes: 2, durationMs: 3000 };
  const done = assertCluster({ trace, cluster, workload: "log", protocol }, once);
  await expect(done).rejects.toThrow(/ms ✗ c\d asks n\d: append.*✗ finally:log: /s);
});

test("a story with room has the messages, the states and a result that equals the argument", async () => {
  const done = assertCluster(
    {
      trace,
      cluster: { nodes: 2, durationMs: 300 },
      maxTransactions: 1,
      transactions: fc.constant({ op: "append", value: 4 }),
      protocol(node) {
        let last = 0;
        return {
          answer: (_, { value }) => (last = value),
          request: ({ value }) =>
            node
              .quorum(node.peers, { kind: "copy", value }, 1, { timeoutMs: 100 })
              .then(() => value),
          state: () => ({ last }),
        };
      },
      always: { silent: ({ history }) => !history[0]?.answer },
    },
    once,
  );
  await expect(done).rejects.toThrow(/append 4 → 4.*receives from n\d: copy value=4.*n\d: last=4/s);
});

test.each(["1", "2"])(
  "copies of an empty database give the same run as new ones, with the schema of seed %s",
  (seed) => {
    const [copied, made] = [new EmptyImages(), undefined].map((images) => {
      const storeFactory = storesFrom(images, {}, folder);
      const result = runScenario(drawScenario(seed, 3), { seed, storeFactory });
      storeFactory.dispose();
      return result;
    });
    expect(copied).toEqual(made);
  },
);

test("simulated nodes give distinct SERIAL keys", () => {
  let rows = 0;
  fc.assert(
    clusterProperty({
      schema: "CREATE TABLE item (id SERIAL PRIMARY KEY, n INTEGER)",
      trace,
      transactions: fc.constant({ sql: "INSERT INTO item (n) VALUES (1) RETURNING id" }),
      cluster: { nodes: 3, durationMs: 300 },
      always: {
        distinct: ({ history }) => {
          const keys = history.flatMap(({ answer }) =>
            answer && "results" in answer ? JSON.stringify(answer.results[0]?.rows) : [],
          );
          rows = Math.max(rows, keys.length);
          return new Set(keys).size === keys.length;
        },
      },
    }),
    { ...once, numRuns: 5 },
  );
  expect(rows).toBeGreaterThan(3);
});

test("the first failure is told before it is shrunk, and shrinking ends in time", async () => {
  const told = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => told.mockRestore());
  let cases = 0;
  const property = clusterProperty({
    schema: "CREATE TABLE item (id INTEGER PRIMARY KEY)",
    state: () => void cases++,
    transactions: fc.nat().map((id) => `INSERT OR IGNORE INTO item VALUES (${id})`),
    finally: { "my-property": () => false },
    shrinkMs: 0,
  });
  for (const times of [1, 2]) {
    expect(fc.check(property, { seed: 1 })).toMatchObject({ failed: true, numShrinks: 0 });
    expect([cases, told.mock.calls.length]).toEqual([times, times]);
  }
  expect(told.mock.lastCall?.[0]).toMatch(/my-property[^]*patina replay/);
});
