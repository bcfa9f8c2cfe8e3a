/** Programs do not pass by doing nothing, by hiding an invalid statement, or by never ending. */
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import pg from "pg";
import postgres from "postgres";
import { expect, test, vi } from "vitest";
import {
  assertCluster,
  type ProgramHost,
  type SimModule,
} from "../../../../packaging/exports/testing.ts";
import { runAlone } from "../../../../runtime/cli/sim/run-task.ts";
import { planScenarios } from "../../../../runtime/cli/sim/sim-options.ts";
import { runText } from "../../../../runtime/cli/sim/sim-text.ts";
import { PatinaClient } from "../../../../runtime/client/client.ts";
import { failingReasons } from "../../../../sim/measure/untested.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";
import { runWhole } from "../../../support/whole-run.ts";

const schema = ["CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)"];
const light = { voters: false, nodeSettings: { "catalog.enabled": false }, schema };
const alone = { nodes: 1, durationMs: 500 };
const once = { numRuns: 1, seed: 1, endOnFailure: true };

function run(programs: SimModule["programs"], file: ScenarioFile = alone) {
  return runWhole(file, { use: { ...light, programs } });
}

async function write({ address }: ProgramHost): Promise<void> {
  await new PatinaClient({ address }).execute("INSERT OR REPLACE INTO seat VALUES (1, 'ada')");
}

/** A program that writes a row, and then hides the errors of these statements. */
function hiding(via: "http" | "pg" | "postgres.js", ...statements: string[]) {
  return async (host: ProgramHost): Promise<void> => {
    await write(host);
    const client = new PatinaClient({ address: host.address });
    const send = {
      http: (sql: string) =>
        sql.startsWith("SELECT") ? client.query(sql).all() : client.execute(sql),
      pg: (sql: string) => new pg.Pool().query(sql),
      "postgres.js": (sql: string) => postgres().unsafe(sql, [1]),
    }[via];
    for (const sql of statements) await send(sql).catch(() => {});
  };
}

test("programs that reach neither a node nor each other have tested nothing", async () => {
  const buyer = async (): Promise<void> => {
    await fetch("http://n0:3000/book").catch(() => console.error("no server"));
  };
  expect(await run({ buyer })).toMatchObject({
    ok: false,
    untested: { "no-calls": expect.stringContaining("no call was made") },
  });
});

test("programs that only call each other pass, and their requests are in the trace but are no calls", async () => {
  const programs = {
    async server() {
      createServer((_request, response) => response.end('{"seat":1}')).listen(3000);
    },
    async buyer() {
      await sleep(100);
      const request = { method: "POST", body: '{"buyer":"ada","token":"sesame"}' };
      await fetch("http://n0:3001/book", request).catch(() => {});
      await (await fetch("http://n0:3000/book?secret=sesame", request)).text();
    },
  };
  const notes: string[] = [];
  await assertCluster(
    {
      ...light,
      programs,
      cluster: { ...alone, faults: [{ kind: "call", on: "request", action: "drop", forMs: 0 }] },
      observe: (event) => void (event.k === "note" && notes.push(`${event.client} ${event.text}`)),
      finally: { "no-calls": ({ history }) => history.length === 0 },
    },
    once,
  );
  expect(notes).toEqual([
    "buyer@n0 cannot reach n0:3001",
    'buyer@n0 asks n0:3000: POST /book {"buyer":"ada","token":"(hidden)"}',
    'buyer@n0 gets 200 from n0:3000: {"seat":1}',
  ]);
});

test.each([
  ["http", "UPDATE seat SET byer = 'x'", "byer"],
  ["http", "SELECT * FORM seat", "syntax error"],
  ["pg", "DELETE FROM seats", "seats"],
  ["postgres.js", "UPDATE seat SET byer = $1", "byer"],
] as const)("an invalid statement fails although it is caught: %s, %s", async (via, sql, word) => {
  const { violations } = await run({ app: hiding(via, sql) });
  expect(violations.map(({ detail }) => detail)).toEqual([
    expect.stringMatching(`^programs.app: a statement is wrong: .*${word}.*, in `),
  ]);
});

test("a probe is a warning, unless it succeeds later", async () => {
  using warned = vi.spyOn(process, "emitWarning").mockReturnValue();
  const insert = "INSERT INTO log VALUES (1)";
  const migration = [insert, "CREATE TABLE log (id INTEGER PRIMARY KEY)", insert];
  const app = hiding("pg", "SELECT byer FROM seat", ...migration);
  await assertCluster({ ...light, programs: { app }, cluster: alone }, once);
  expect(warned.mock.calls.map(([text]) => text)).toEqual([
    'programs.app: a statement is wrong: column "byer" does not exist, in "SELECT byer FROM seat"',
  ]);
});

const sleeper = { run: () => sleep(120_000), atMs: 100 };
const killed = { ...alone, faults: [{ kind: "kill-program", atMs: 300, node: 0 }] } as const;

test("a program that runs once and is cut off has tested nothing", async () => {
  const { ok, untested } = await run(
    { write, sleeper },
    { ...alone, expect: { convergeWithinMs: 5000 } },
  );
  expect([ok, untested]).toEqual([
    false,
    { "unfinished-programs": expect.stringContaining("sleeper did not finish: it is cut off") },
  ]);
  expect([2, 3].map((runs) => failingReasons({ "unfinished-programs": 2 }, runs))).toEqual([
    ["unfinished-programs"],
    [],
  ]);
});

test("a test fails if such a program finishes in no case, and warns if it does in some", async () => {
  using warned = vi.spyOn(process, "emitWarning").mockReturnValue();
  const programs = { write, audit: { run: () => sleep(400), restart: "never" } } as const;
  const problem = "programs.audit did not finish: it is killed by SIGKILL";
  await expect(assertCluster({ ...light, programs, cluster: killed }, once)).rejects.toThrow(
    `nothing was tested: in every case, ${problem}`,
  );
  await assertCluster(
    { ...light, programs, cluster: alone },
    { numRuns: 2, examples: [[{ cluster: killed, transactions: [] }]] },
  );
  expect(warned.mock.calls.map(([text]) => text)).toEqual([`in 1 of 2 cases, ${problem}`]);
});

test("a test fails if a fault has ended all its async transactions", async () => {
  const transaction = async (host: ProgramHost): Promise<void> => {
    await write(host);
    await sleep(1000);
  };
  const examples = [[{ cluster: killed, transactions: [{ step: 0, node: 0, transaction }] }]];
  const given = { ...light, transactions: fc.constant(transaction) };
  await expect(assertCluster(given, { ...once, examples } as never)).rejects.toThrow(
    "nothing was tested: 1 of 1 transactions were killed",
  );
});

test("the command line tells a failure's story, and how to watch it", async () => {
  const program = [`${import.meta.dirname}/ticker.ts throws`];
  const [planned] = await planScenarios([], { program, nodes: [1, 1], trace: "/dev/null" });
  const result = await runAlone(planned?.plan as never, "1");
  expect(runText(result, [], (_colour, text) => text).join("\n")).toMatch(
    /ticker@n0 prints: \{"start":1\}.*RangeError: a bug.*to watch it: patina replay \/dev\/null$/s,
  );
  await expect(planScenarios(["b.ts"], { program })).rejects.toThrow("write --program b.ts");
});

test.each<[object, RegExp]>([
  [{ numRuns: 1 }, /^numRuns: .*second argument/],
  [{ programs: { late: { run: write, atMs: 100_000 } } }, /^programs.late.atMs: .*durationMs$/],
  [{ schema: undefined, setup: ["DELETE FROM seat"], cluster: alone }, /^setup: .*has no schema$/],
])("%j is a mistake of the test", async (given, message) => {
  await expect(assertCluster({ ...light, programs: { write }, ...given }, once)).rejects.toThrow(
    message,
  );
});

test("a pool from outside a function is named as the cause of a refused connection", async () => {
  const pool = new pg.Pool({ host: "127.0.0.1", port: 1 });
  const { violations } = await run({ app: { run: () => pool.query("SELECT 1"), atMs: 0 } });
  expect(violations[0]?.detail).toMatch(/ECONNREFUSED.*make clients and pools within/s);
});
