/** Small programs print the same on a simulated machine as on this one. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { folderWith as folderWithFiles, simulate } from "./small-programs.ts";

const preamble = `
  import { once } from "node:events";
  import { writeSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  export function print(text) { writeSync(1, text + " "); }`;

function folderWith(files: Record<string, string>): string {
  const entries = Object.entries(files).map(([name, text]) => [
    `${name}.js`,
    `${preamble}\n${text}`,
  ]);
  return folderWithFiles(Object.fromEntries(entries));
}

/** Runs it as a part of Patina. */
async function simulated(folder: string, seed = "1"): Promise<string> {
  return (await simulate(folder, { seed, program: undefined })).stdout.trim();
}

test.each<[string, Record<string, string>, string]>([
  [
    "ticks come before promises, and those before immediates and timers",
    {
      main: `await new Promise((done) => setTimeout(() => {
        setTimeout(() => done(print("timer")), 20);
        clearTimeout(setTimeout(() => print("cleared")));
        setImmediate(() => print("immediate"));
        Promise.resolve().then(() => process.nextTick(print, "late")).then(() => print("promise"));
        process.nextTick(print, "tick");
      }));`,
    },
    "tick promise late immediate timer",
  ],
  [
    "a socket holds back its writer, keeps its order, and ends; a closed port refuses",
    {
      main: `import { connect, createServer } from "node:net";
      const server = createServer().listen({ host: "127.0.0.1", port: 0 });
      await once(server, "listening");
      const where = { host: "127.0.0.1", port: server.address().port };
      const client = connect(where).resume();
      const [socket] = await once(server, "connection");
      client.write(Buffer.alloc(30e6), () => print("written"));
      client.end("!");
      await sleep(20);
      print("reading");
      const all = Buffer.concat(await socket.toArray());
      print(all.length + all.toString("latin1", 30e6));
      server.close();
      print((await once(connect(where), "error"))[0].code);`,
    },
    "reading written 30000001! ECONNREFUSED",
  ],
  [
    "a child's output arrives before its close, and nothing after process.exit",
    {
      main: `import { spawn } from "node:child_process";
      const stdio = ["ignore", "inherit", "inherit", "pipe"];
      const child = spawn(process.execPath, [import.meta.dirname + "/child.js"], { stdio });
      child.stdio[3].on("data", print);
      print((await once(child, "close"))[0]);`,
      child: `import { Socket } from "node:net";
      const pipe = new Socket({ fd: 3 });
      pipe.write("before");
      try { process.exit(7); } catch { pipe.write("after"); }`,
    },
    "before 7",
  ],
  [
    "threads share no variable, even through a file that has none",
    {
      main: `import { Worker } from "node:worker_threads";
      import { next } from "./constant.js";
      print(next());
      const worker = new Worker(new URL("./worker.js", import.meta.url));
      print((await once(worker, "message"))[0]);
      print(next());`,
      worker: `import { parentPort } from "node:worker_threads";
      import { next } from "./constant.js";
      parentPort.postMessage([next(), next(), next()].join("+"));`,
      constant: `import { a } from "./a.js"; import { b } from "./b.js"; import { C } from "./c.js";
      export const next = () => "" + a() + b() + new C().n;`,
      a: "let count = 0; export const a = () => ++count;",
      b: "const state = { seen: [] }; export const b = () => state.seen.push(0);",
      c: "export class C { static made = 0; n = ++C.made; }",
    },
    "111 111+222+333 222",
  ],
  [
    "a file keeps its inode when it is renamed, and a copy has another",
    {
      main: `import { copyFileSync, statSync } from "node:fs";
      import { readFile, rename, writeFile } from "node:fs/promises";
      await writeFile("a", "text");
      const { ino } = statSync("a");
      await rename("a", "b");
      copyFileSync("b", "c");
      for (const name of ["b", "c"]) print(statSync(name).ino === ino);
      for (const name of ["a", "c"]) print(await readFile(name).catch(({ code }) => code));`,
    },
    "true false ENOENT text",
  ],
  [
    "files are read and written by callback, handle and stream",
    {
      main: `import fs from "node:fs";
      import { pipeline } from "node:stream/promises";
      import { promisify } from "node:util";
      await promisify(fs.writeFile)("a", "616263", "hex");
      const file = await fs.promises.open("a", "r+");
      await file.write("X");
      await file.write(Buffer.from("-de-"), 1, 2, 3);
      print((await file.read(Buffer.alloc(2))).buffer + "," + (await file.readFile()));
      await file.close();
      print(await file.stat().catch(({ code }) => code));
      fs.mkdirSync("d/e", { recursive: true });
      await pipeline(fs.createReadStream("a", { start: 1 }), fs.createWriteStream("d/e/b"));
      fs.cpSync("d", "f", { recursive: true });
      fs.symlinkSync("e/b", "f/link");
      print(fs.readFileSync("f/link"));
      for (const remove of [fs.rmdir, fs.unlink]) print(await promisify(remove)("d").catch(({ code }) => code));
      print((await once(fs.createReadStream("none"), "error"))[0].code);`,
    },
    "bc,de EBADF bcde ENOTEMPTY EISDIR ENOENT",
  ],
  [
    "node:sqlite opens a file",
    {
      main: `import { DatabaseSync } from "node:sqlite";
      const db = new DatabaseSync("a.db");
      db.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, b BLOB); ATTACH 'b.db' AS other");
      const insert = db.prepare("INSERT INTO t VALUES ($id, x'07')");
      print(insert.run({ $id: 5 }).lastInsertRowid);
      try { insert.run({ id: 5 }); } catch ({ code, errcode }) { print([code, errcode]); }
      print(JSON.stringify(new DatabaseSync("a.db", { readOnly: true }).prepare("SELECT * FROM t").all()));`,
    },
    '5 ERR_SQLITE_ERROR,1555 [{"id":5,"b":{"0":7}}]',
  ],
])("%s", async (_title, files, expected) => {
  const cwd = folderWith(files);
  const real = execFileSync(process.execPath, ["main.js"], { cwd, encoding: "utf8" }).trim();
  expect({ real, simulated: await simulated(cwd) }).toEqual({
    real: expected,
    simulated: expected,
  });
});

test("clocks are virtual, and all randomness comes from the seed, in SQL too", async () => {
  const folder = folderWith({
    main: `import { randomUUID } from "node:crypto";
    import Database from "better-sqlite3";
    await sleep(7 * 86_400_000);
    const [day, number] = new Database("a.db").prepare("SELECT date(), random()").raw().get();
    print([new Date().toISOString().slice(0, 10), day, number, Math.random(), randomUUID()]);`,
  });
  const [first, again, other] = [
    await simulated(folder),
    await simulated(folder),
    await simulated(folder, "2"),
  ];
  expect(again).toBe(first);
  const common = first.split(",").filter((part) => other.split(",").includes(part));
  expect(common).toEqual(["2026-01-08", "2026-01-08"]);
});

test("a program reaches neither the real machine's files nor its other modules", async () => {
  const folder = folderWith({
    main: `import { existsSync } from "node:fs";
    print(existsSync("../../../.." + import.meta.filename));
    await import("node:cluster").catch(({ message }) => print(message));`,
  });
  expect(await simulated(folder)).toBe("false node:cluster is not available on a simulated host");
});
