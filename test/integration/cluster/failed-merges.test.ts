/** Versions whose merge throws or ends the writer process, on real nodes with a fault injected into the SQLite binding. */
import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { kvSchema, plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

/** While the file `flag` exists, storing the value "throw" throws, and storing "exit" kills the process. */
const fault = (flag: string): string => `if (/writer/.test(process.argv[1])) {
  const Database = require(${JSON.stringify(createRequire(import.meta.url).resolve("better-sqlite3"))});
  const { prepare } = Database.prototype;
  Database.prototype.prepare = function (sql) {
    const statement = prepare.call(this, sql);
    const { run } = statement;
    statement.run = (...values) => {
      const has = (value) => values.flat().includes(value) && require("fs").existsSync(${JSON.stringify(flag)});
      if (has("throw")) throw new TypeError("injected");
      if (has("exit")) process.kill(process.pid, "SIGKILL");
      return run.apply(statement, values);
    };
    return statement;
  };
}`;

test("BK40: versions that cannot be merged are kept aside and named, and other tables go on", async () => {
  const tables = Array.from({ length: 8 }, (_, i) => `t${i}`);
  const schema = tables.map((table) => kvSchema.replace("kv", table)).join("\n");
  const cluster = await plannedCluster({ nodes: 2, schema });
  const actor = await cluster.start(0);
  const write = (table: string, v: string, query = "") =>
    actor.transact([[`INSERT INTO ${table} VALUES (?, ?)`, [`${table} ${v}`, v]]], query);
  for (const [i, value] of ["a", "throw", "exit", "b", "exit", "c"].entries())
    await write(`t${i}`, value);
  const [script, flag] = [join(cluster.dir, "fault.cjs"), join(cluster.dir, "faulty")];
  writeFileSync(script, fault(flag));
  writeFileSync(flag, "");
  vi.stubEnv("NODE_OPTIONS", `--require ${script}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  let node = await cluster.start(1);
  const rows = tables.map((table) => `SELECT k, v FROM ${table}`).join(" UNION ALL ");
  const values = async () => (await node.rows(`SELECT v FROM (${rows}) ORDER BY k`)).join();
  const quarantine = (...more: string[]) =>
    patina(["quarantine", "--json", "--api-addr", node.api, ...more]);
  await expect.poll(values, { timeout: 200_000, interval: 500 }).toBe("a,b,c");
  expect(await write("t6", "throw", "?wait=1&wait_timeout=1")).toMatchObject({
    peers: { applied: 0 },
  });
  await expect.poll(() => cluster.log(1)).toMatch(/TypeError: injected.*version=7/);

  await node.end("SIGKILL");
  node = await cluster.start(1);
  // OR05: this one stays behind the failed write to its table.
  await write("t1", "waits");
  await write("t7", "d");
  await expect.poll(values, { timeout: 100_000, interval: 500 }).toBe("a,b,c,d");
  const failed = (version: number, why: string) => ({
    actor: actor.actorId,
    version,
    why: expect.stringContaining(why) as unknown,
  });
  expect(JSON.parse((await quarantine()).stdout)).toEqual({
    failed: 4,
    versions: [
      failed(2, "injected"),
      failed(3, "exited"),
      failed(5, "exited"),
      failed(7, "injected"),
    ],
  });
  const doctor = await patina(["doctor", "-c", cluster.plans[1]?.configFile as string]);
  expect(doctor.stdout).toContain("versions that could not be merged: 4");

  rmSync(flag);
  expect(await quarantine("--retry")).toMatchObject({
    status: 0,
    stdout: '{"failed":0,"versions":[]}\n',
  });
  expect(await values()).toBe("a,throw,waits,exit,b,exit,c,throw,d");
  await cluster.agree();
}, 400_000);
