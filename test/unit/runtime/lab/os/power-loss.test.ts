/** What a program finds after a power loss. Each test lists all outcomes, over many seeds. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { Simulation } from "../../../../../runtime/lab/os/simulation.ts";
import { allowAwait } from "../../../../../runtime/lab/run/allow-await.ts";
import { createRng } from "../../../../../sim/kernel/rng.ts";
import { Cuts } from "../../../../../sim/network/cuts.ts";
import { createLatencyModel } from "../../../../../sim/network/latency.ts";

const preamble = `
  import fs from "node:fs";
  import { open } from "node:fs/promises";
  import { DatabaseSync } from "node:sqlite";
  import Database from "better-sqlite3";
  function sync(path) { fs.fsyncSync(fs.openSync(path, "r")); }
  function durable(path, text) { fs.writeFileSync(path, text, { flush: true }); sync("."); }
  const show = (path) => (fs.existsSync(path) ? fs.readFileSync(path, "utf8") : "-");`;

interface Options {
  /** By default the power is lost when the program has done its work. */
  readonly end?: "kill" | { readonly atSync: number };
  readonly machines?: number;
}

/** What the expression `after` gives on each of many machines, on which `before` has run. */
function results(before: string, after: string, { end, machines = 40 }: Options = {}) {
  const folder = mkdtempSync(join(tmpdir(), "patina-program-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string): URL => {
    writeFileSync(join(folder, name), `${preamble}\n${text}`);
    return pathToFileURL(join(folder, name));
  };
  const first = write(
    "before.mjs",
    `${before}; await new Promise((done) => setTimeout(done, 1e6));`,
  );
  const second = write("after.mjs", `fs.writeSync(1, String(${after}));`);
  return allowAwait(() => {
    const latency = createLatencyModel({ min: 1, max: 1 }, () => 0);
    const simulation = new Simulation(createRng("1"), { cuts: new Cuts(), latency, loss: 0 });
    const printed: string[] = [];
    const options = {
      args: [],
      env: {},
      cwd: "/tmp",
      print: (_: number, text: string) => void printed.push(text),
    };
    const pass = (): void => simulation.run(simulation.scheduler.nowUs + 1_000_000);
    for (let n = 0; n < machines; n++) {
      const machine = simulation.addMachine(`m${n}`);
      let syncs = 0;
      machine.disk.beforeSync = () => {
        if (typeof end === "object" && ++syncs === end.atSync) machine.powerOff();
      };
      const process = simulation.spawn(machine, first, options);
      pass();
      if (end === "kill") process.kill("SIGKILL");
      else machine.powerOff();
      pass();
      machine.powerOn();
      simulation.spawn(machine, second, options);
      pass();
    }
    simulation.close();
    return printed;
  });
}

async function outcomes(...given: Parameters<typeof results>): Promise<string[]> {
  return [...new Set(await results(...given))].toSorted();
}

describe("plain files", () => {
  test.each<[string, string, string, string[]]>([
    ["a synced file in a synced folder stays", `durable("a", "x")`, `show("a")`, ["x"]],
    [
      "a synced file may be gone with its entry",
      `fs.writeFileSync("a", "x", { flush: true })`,
      `show("a")`,
      ["-", "x"],
    ],
    [
      "an append is lost or torn, and the synced part stays",
      `durable("a", "x"); fs.appendFileSync("a", "yz")`,
      `show("a").replaceAll("\\0", "")`,
      ["x", "xy", "xyz"],
    ],
    [
      "a file that is written anew may be empty",
      `durable("a", "old"); fs.writeFileSync("a", "n")`,
      `show("a").replaceAll("\\0", "")`,
      ["", "n", "old"],
    ],
    [
      "each overwritten sector is old or new",
      `durable("a", "o".repeat(1024)); fs.writeSync(fs.openSync("a", "r+"), "n".repeat(1024))`,
      `show("a").replace(/(.)\\1{511}/g, "$1")`,
      ["nn", "no", "on", "oo"],
    ],
    [
      "a rename is atomic, but does not sync the content",
      `durable("a", "old"); fs.writeFileSync("b", "n"); fs.renameSync("b", "a")`,
      `show("a").replaceAll("\\0", "")`,
      ["", "n", "old"],
    ],
    [
      "a replacement with both syncs stays",
      `durable("a", "old"); const file = await open("b", "w"); await file.writeFile("new");
       await file.datasync(); fs.renameSync("b", "a"); await (await open(".")).sync()`,
      `show("a") + show("b")`,
      ["new-"],
    ],
    [
      "removed files come back, the latest first",
      `durable("a", "a"); fs.mkdirSync("d"); durable("d/b", "b"); sync("d");
       fs.unlinkSync("a"); fs.rmSync("d", { recursive: true })`,
      `show("a") + show("d/b")`,
      ["--", "-b", "ab"],
    ],
    [
      "a synced folder is gone if the one above is not synced",
      `fs.mkdirSync("d"); fs.writeFileSync("d/a", "x", { flush: true }); sync("d")`,
      `show("d/a")`,
      ["-", "x"],
    ],
    [
      "a stream with flush is synced",
      `durable("a", ""); fs.createWriteStream("a", { flush: true }).end("x")`,
      `show("a")`,
      ["x"],
    ],
  ])("%s", async (_title, before, after, expected) => {
    expect(await outcomes(before, after, { machines: 80 })).toEqual(expected);
  });

  test("a sync during which the power is lost has no effect, and nothing follows it", async () => {
    const before = `durable("a", "old"); try { durable("a", "n") } catch {} durable("b", "b")`;
    const after = `show("a").replaceAll("\\0", "") + show("b")`;
    expect(await outcomes(before, after, { end: { atSync: 3 } })).toEqual(["-", "n-", "old-"]);
  });

  test("killing a process loses nothing", async () => {
    const found = await outcomes(`fs.writeFileSync("a", "x")`, `show("a")`, { end: "kill" });
    expect(found).toEqual(["x"]);
  });
});

describe("SQLite", () => {
  const opened = (mode: string, level: string): string => `
    const db = new Database("a.db");
    db.exec("PRAGMA journal_mode = ${mode}; PRAGMA synchronous = EXTRA; CREATE TABLE t (n)");
    db.pragma("synchronous = ${level}");
    const add = () => db.prepare("INSERT INTO t VALUES (zeroblob(5000))").run();`;
  const count = `new Database("a.db").prepare("SELECT count(*) FROM t").pluck().get()`;

  test.each([
    ["WAL", "FULL", ["3"]],
    ["WAL", "NORMAL", ["0", "1", "2", "3"]],
    ["DELETE", "EXTRA", ["3"]],
    ["DELETE", "FULL", ["2", "3"]],
    ["TRUNCATE", "FULL", ["3"]],
    ["TRUNCATE", "NORMAL", ["2", "3"]],
    ["PERSIST", "NORMAL", ["3"]],
  ])("of three commits in the mode %s with %s, %j are left", async (mode, level, expected) => {
    expect(await outcomes(`${opened(mode, level)} add(); add(); add()`, count)).toEqual(expected);
  });

  test.each([
    ["a checkpoint syncs", `add(); db.pragma("wal_checkpoint(PASSIVE)"); add()`, ["1", "2"]],
    ["so does an automatic one", `db.pragma("wal_autocheckpoint = 1"); add(); add()`, ["2"]],
    ["so does the last close", `add(); db.close()`, ["1"]],
    ["so does fsync of the log", `add(); sync("a.db-wal"); add()`, ["1", "2"]],
    [
      "a commit with FULL syncs the earlier ones",
      `add(); db.exec("PRAGMA synchronous = FULL; INSERT INTO t VALUES (1); PRAGMA synchronous = NORMAL"); add()`,
      ["2", "3"],
    ],
    [
      "but not if it writes nothing",
      `add(); db.pragma("synchronous = FULL"); db.transaction(() => {}).immediate()`,
      ["0", "1"],
    ],
    [
      "a transaction is lost whole",
      `db.transaction(() => { add(); add(); add(); })(); db.exec("BEGIN"); add()`,
      ["0", "3"],
    ],
    [
      "node:sqlite shares the log",
      `add(); const other = new DatabaseSync("a.db"); other.exec("PRAGMA synchronous = FULL");
       other.prepare("INSERT INTO t VALUES (:n)").run({ ":n": 1 }); other.close(); add()`,
      ["2", "3"],
    ],
  ])("with WAL and NORMAL, %s", async (_title, work, expected) => {
    expect(await outcomes(opened("WAL", "NORMAL") + work, count)).toEqual(expected);
  });

  test("a commit may be lost during its sync", async () => {
    const before = `${opened("WAL", "FULL")} add(); add(); add()`;
    expect(await outcomes(before, count, { end: { atSync: 4 } })).toEqual(["1", "2"]);
  });

  test("with OFF, a checkpoint may leave the file corrupt", async () => {
    const before = `${opened("WAL", "OFF")} add(); add(); db.pragma("wal_checkpoint(TRUNCATE)")`;
    const after = `await Promise.try(() => ${count}).catch(({ code }) => code)`;
    expect(await outcomes(before, after)).toEqual(expect.arrayContaining(["2", "SQLITE_CORRUPT"]));
  });

  test("killing a process neither loses its commits nor checkpoints them", async () => {
    const after = `fs.existsSync("a.db-wal") + " " + ${count}`;
    const found = await outcomes(`${opened("WAL", "NORMAL")} add()`, after, { end: "kill" });
    expect(found).toEqual(["true 1"]);
  });

  test("the seed decides what is lost", async () => {
    const run = (): Promise<string[]> => results(`${opened("WAL", "NORMAL")} add(); add()`, count);
    expect(await run()).toEqual(await run());
  });
});
