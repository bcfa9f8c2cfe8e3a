/** Programs that are closures of this file, which has imported the real Node.js. */
import { execSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import fs, { existsSync, readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import * as fc from "fast-check";
import pg from "pg";
import { expect, test } from "vitest";
import {
  assertCluster,
  type ProgramHost,
  type SimModule,
} from "../../../../packaging/exports/testing.ts";
import { PatinaClient } from "../../../../runtime/client/client.ts";
import { guardFor } from "../../../../runtime/lab/run/guard.ts";
import type { RunOptions } from "../../../../sim/run/run.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";
import { runWhole } from "../../../support/whole-run.ts";

const light = { voters: false, nodeSettings: { "catalog.enabled": false } };
const schema = ["CREATE TABLE job (id TEXT PRIMARY KEY)"];
const alone = { nodes: 1, durationMs: 500 };
/** Taken before any run, as a package might. */
const kept = { writeFileSync: fs.writeFileSync, execSync, randomUUID, setTimeout };

const signalOf = AbortSignal.timeout.bind(AbortSignal);

async function run(file: ScenarioFile, programs: SimModule["programs"]) {
  const state: unknown[] = [];
  const result = await runWhole(file, { use: { ...light, schema, programs, state: () => state } });
  return { result, state };
}

test("a function's clients, servers, clocks, files and randomness are its host's, and repeat", async () => {
  const path = join(tmpdir(), "patina-never-written");
  const tour = async ({ state, address }: ProgramHost): Promise<void> => {
    const client = new PatinaClient({ address });
    await client.execute("INSERT INTO job VALUES (?)", [randomUUID()]);
    const pool = new pg.Pool();
    const { rows } = await pool.query("SELECT id FROM job");
    const server = http.createServer((_request, response) => response.end(hostname())).listen(80);
    const served = await (await fetch("http://n0")).text();
    await new Promise((done) =>
      http.get("http://n0", { agent: http.globalAgent }, (got) => done(got.resume())),
    );
    const beforeMs = Date.now();
    await sleep(2000);
    fs.mkdirSync(tmpdir(), { recursive: true });
    writeFileSync(join(tmpdir(), "patina-never-written"), "x");
    const read = await promisify(fs.readFile)("/tmp/patina-never-written", "utf8");
    state.push({
      served,
      sleptS: Math.round((Date.now() - beforeMs) / 1000),
      read,
      host: process.env["HOSTNAME"],
    });
    state.push(rows, Math.random(), new Date(), performance.now(), crypto.randomUUID());
    state.push(await new Promise((done) => kept.setTimeout(done, 1000, kept.randomUUID())));
    process.exitCode = 0;
    server.close();
    client.close();
    await pool.end();
  };
  const first = await run(alone, { tour });
  expect(first.result).toMatchObject({ ok: true, violations: [] });
  expect(first.state[0]).toEqual({ served: "n0", sleptS: 2, read: "x", host: "n0" });
  expect(first.state[1]).toHaveLength(1);
  expect(await run(alone, { tour })).toEqual(first);
  expect([existsSync(path), process.exitCode]).toEqual([false, undefined]);
  expect(readFileSync(import.meta.filename, "utf8")).toContain("closures");
});

test("a killed function stops for good, and a paused one stands still", async () => {
  const faults = [
    { kind: "kill-program", atMs: 1000, node: 0, program: "waits" },
    { kind: "pause-program", atMs: 500, untilMs: 1500, node: 0, program: "counts" },
  ] as const;
  const waits = async ({ state, address }: ProgramHost): Promise<void> => {
    try {
      const response = await fetch(`http://${address}/v1/updates/job`, { method: "POST" });
      const live = new PatinaClient({ address, retries: 0 }).subscribe("SELECT id FROM job");
      await Promise.all([response.text(), Array.fromAsync(live)]);
    } finally {
      state.push("after its death");
    }
  };
  const counts = async ({ state }: ProgramHost): Promise<void> => {
    for (let i = 0; i < 4; i++)
      state.push(await sleep(300).then(() => Math.floor(performance.now() / 500)));
  };
  const { result, state } = await run(
    { nodes: 1, durationMs: 2000, faults },
    { waits: { run: waits, restart: "never" }, counts },
  );
  expect(result.violations).toEqual([]);
  expect(state).toEqual([0, 2, 3, 4]);
});

test("what would reach the real machine is refused by name", async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), "patina-closure-"));
  const path = join(folder, "file");
  const early = new PatinaClient({ address: "127.0.0.1:1", retries: 0 });
  const attempts = [
    () => execSync("true"),
    () => kept.execSync("true"),
    () => kept.writeFileSync(path, "x"),
    () => new Database(":memory:"),
    () => early.execute("SELECT 1"),
  ];
  const { result, state } = await run(alone, {
    async tries(host) {
      for (const attempt of attempts)
        host.state.push(
          await Promise.try<unknown, []>(attempt).catch(({ message }: Error) => message),
        );
      signalOf(1);
    },
  });
  const written = fs.readdirSync(folder);
  fs.rmSync(folder, { recursive: true });
  const names = [
    "child_process.execSync",
    "real process",
    "real file",
    "better-sqlite3",
    "real connection",
  ];
  expect(state).toEqual(names.map((name) => expect.stringContaining(`${name} is not available`)));
  expect(result.warnings).toHaveLength(6);
  expect(result.violations[0]?.detail).toContain("a real timer is not available");
  expect(written).toEqual([]);
});

test("an async transaction runs once, on its host, and its assertion fails the case", async () => {
  const faults = [
    { kind: "crash", atMs: 2900, node: 0 },
    { kind: "restart", atMs: 2950, node: 0 },
  ] as const;
  const given = {
    ...light,
    schema,
    maxTransactions: 1,
    cluster: { nodes: 1, durationMs: 3000, faults },
  };
  const once = { numRuns: 1, seed: 1, endOnFailure: true };
  let starts = 0;
  const insert = async ({ address }: ProgramHost): Promise<void> => {
    starts++;
    const { rows_affected } = await new PatinaClient({ address }).execute(
      "INSERT INTO job VALUES ('a')",
    );
    expect(rows_affected).toBe(starts);
    setInterval(() => {}, 100);
  };
  const eventually = {
    inserted: (_sim: unknown, node: { rows(table: string): unknown[] }) =>
      node.rows("job").length === 1,
  };
  await assertCluster(
    { ...given, transactions: fc.constant(insert), eventually, sometimes: eventually },
    once,
  );
  expect(starts).toBe(1);
  await expect(
    assertCluster({ ...given, transactions: fc.constant(insert) }, once),
  ).rejects.toThrow(
    /✗ program:client 1 on n0: AssertionError: expected 1 to be 2.*\n +at .*functions\.test\.ts:\d+/,
  );
});

test("an endless loop is told by the program's name, and leaves the real Node.js as it was", async () => {
  let isDue = false;
  const guard: RunOptions["guard"] = (work, running) =>
    isDue ? guardFor(1, 3000)(work, running) : work(() => true);
  const spin = (): void => {
    for (;;);
  };
  const programs = {
    spins: async (): Promise<void> => {
      isDue = true;
      await sleep(100);
      setTimeout(spin, 1);
    },
  };
  await expect(runWhole(alone, { guard, use: { ...light, programs } })).rejects.toThrow(
    "programs.spins: has blocked the run",
  );
  await sleep(1);
  expect(existsSync(import.meta.filename)).toBe(true);
});
