/** A user's program prints the same on a simulated machine as on this one, and ends in the same way. */
import { spawnSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { programFolder } from "../../../../../runtime/base/program-folder.ts";
import { folderWith, simulate } from "./small-programs.ts";

const preamble = `import { once } from "node:events"; import { setTimeout as sleep } from "node:timers/promises";`;
const listening = `const port = (await once(server.listen(0, "127.0.0.1"), "listening"), server.address().port);
  const url = "http://127.0.0.1:" + port;`;

type Case = [title: string, main: string, expected: string, others?: Record<string, string>];

const life: Case[] = [
  [
    "a process lives while it has a timer with a reference",
    `setInterval(() => {}, 5).unref();
    AbortSignal.timeout(1e6);
    clearTimeout(Number(setTimeout(() => console.log("cleared"), 1e6)));
    setTimeout(function () { console.log(this.hasRef()); }, 20);
    process.once("beforeExit", () => setImmediate(console.log, "again"));
    process.on("exit", (code) => console.log("exit", code));
    process.exitCode = 3;`,
    "true again exit 3 [3]",
  ],
  ["an await that nothing can settle ends it", "await new Promise(() => {});", "[13]"],
  [
    "so does a rejection that nothing handles",
    `Promise.reject(1); await sleep(9); console.log("no");`,
    "[1]",
  ],
  [
    "handlers get exceptions and rejections",
    `process.on("unhandledRejection", (reason) => console.log("rejected", reason));
    process.on("uncaughtException", (error, origin) => console.log(origin, error));
    Promise.reject(1);
    await sleep(1);
    queueMicrotask(() => { throw 2; });
    setTimeout(() => { throw 3; });`,
    "rejected 1 uncaughtException 2 uncaughtException 3 [0]",
  ],
  [
    "a signal is handled, or ends it",
    `setInterval(() => {}, 1000);
    process.once("SIGTERM", (name) => (console.log(name), process.kill(process.pid)));
    process.kill(process.pid);`,
    "SIGTERM [SIGTERM]",
  ],
  [
    "timers have their promises",
    `import { setInterval as every, scheduler } from "node:timers/promises";
    import { promisify } from "node:util";
    const stop = new AbortController();
    let count = 0;
    try { for await (const _ of every(2, 0, stop)) if (++count === 3) stop.abort(); }
    catch ({ name }) { console.log(name); }
    await scheduler.wait(1);
    console.log(await promisify(setTimeout)(1, "value"));
    await sleep(1e6, 0, { signal: AbortSignal.any([AbortSignal.timeout(1)]) }).catch(({ cause }) => console.log(cause.name));`,
    "AbortError value TimeoutError [0]",
  ],
  [
    "AsyncLocalStorage follows timers, ticks, files and promises",
    `import { AsyncLocalStorage } from "node:async_hooks";
    import { stat } from "node:fs";
    const storage = new AsyncLocalStorage();
    const ways = [setTimeout, setImmediate, process.nextTick, queueMicrotask, (done) => stat("/", done)];
    const seen = ways.map((way, i) => storage.run(i, () => new Promise((done) => way(() => done(storage.getStore())))));
    setTimeout(() => storage.enterWith("leaked"));
    await sleep(5);
    console.log((await Promise.all(seen)).join(), storage.getStore());`,
    "0,1,2,3,4 undefined [0]",
  ],
];

const modules: Case[] = [
  [
    "imports are live, also in a cycle, and siblings go on during a top-level await",
    `import "./slow.js"; import { count, add, early } from "./a.js"; import * as all from "./all.js";
    add();
    console.log(early, count, all.count, Object.keys(all).join(), (await import("./a.js")).default.name);
    await import("./wrong.js").catch(({ name }) => console.log(name));
    await import("./missing.js").catch(({ code }) => console.log(code));`,
    "a slow hoisted 1 1 add,b,count,early default SyntaxError ERR_MODULE_NOT_FOUND [0]",
    {
      "slow.js": `await new Promise(setImmediate); console.log("slow");`,
      "a.js": `export { early } from "./b.js"; export let count = 0; export const add = () => count++;
        export default function () { return "hoisted"; } console.log("a");`,
      "b.js": `import hoisted from "./a.js"; export const early = hoisted();`,
      "all.js": `export * from "./a.js"; export * as b from "./b.js";`,
      "wrong.js": `import { none } from "./a.js";`,
    },
  ],
  [
    "packages are found by their conditions; CommonJS, JSON and TypeScript load; a package reads its own files",
    `import which from "both"; import old, { named } from "./old.cjs"; import { typed } from "./typed.ts";
    import data from "./data.json" with { type: "json" };
    console.log(which, named, old.cycle, old.esm, await old.later, data.n, typed);`,
    "import require partial 7 7 5 7 [0]",
    {
      "node_modules/both/package.json": '{"exports": {"import": "./a.mjs", "require": "./b.js"}}',
      "node_modules/both/a.mjs": 'export default "import";',
      "node_modules/both/b.js": `module.exports = require("fs").readFileSync(__dirname + "/text", "utf8");`,
      "node_modules/both/text": "require",
      "old.cjs": `exports.state = "partial"; exports.cycle = require("./cycle.cjs"); exports.state = "whole";
        exports.named = require("both"); exports.esm = require("./typed.ts").typed;
        exports.later = import("./typed.ts").then(({ typed }) => typed);`,
      "cycle.cjs": `module.exports = require("./old.cjs").state;`,
      "typed.ts": "export const typed: number = 7;",
      "data.json": '{"n": 5}',
    },
  ],
  [
    "a stack names the program's lines, through an await",
    `async function inner() { await sleep(1); throw new Error("x"); }
    async function outer() { await inner(); }
    await outer().catch(({ stack }) => console.log(stack.match(/main.js:\\d+/g).join()));`,
    "main.js:2,main.js:3,main.js:4 [0]",
  ],
];

const network: Case[] = [
  [
    "http.get and http.request take all their forms, and keep connections",
    `import http from "node:http";
    const server = http.Server((request, response) => response.end(request.method + request.url));
    let connections = 0;
    server.on("connection", () => connections++);
    ${listening}
    for (const send of [
      (done) => http.get(url + "/a", done),
      (done) => http.get(new URL(url), { path: "/b" }, done),
      (done) => http.request({ port, host: "127.0.0.1", method: "PUT", agent: false }, done).end("x"),
      (done) => new http.ClientRequest(url).on("response", done).end(),
    ]) {
      const response = await new Promise(send);
      console.log(String(await response.toArray()), Math.abs(Date.parse(response.headers.date) - Date.now()) < 60_000);
      await sleep(1);
    }
    server.close(() => console.log(connections, server.listening));`,
    "GET/a true GET/b true PUT/ true GET/ true 2 false [0]",
  ],
  [
    "fetch streams, follows, decompresses, sends forms, and can be aborted",
    `import { createServer } from "node:http"; import { createGzip } from "node:zlib";
    const server = createServer((request, response) => {
      if (request.url === "/moved") response.writeHead(307, { location: "/" }).end();
      else if (request.url === "/") request.pipe(createGzip()).pipe(response.setHeader("content-encoding", "gzip"));
    });
    ${listening}
    const body = new FormData();
    body.set("file", new File(["x".repeat(100_000)], "name"));
    const response = await fetch(url + "/moved", { method: "POST", body });
    console.log(response.redirected, (await response.text()).includes("x".repeat(100_000)));
    await fetch(url + "/never", { signal: AbortSignal.timeout(20) }).catch(({ name }) => console.log(name));
    server.close().closeAllConnections();
    await sleep(20);
    await fetch(url).catch(({ cause }) => console.log(cause.code, cause.port === port));`,
    "true true TimeoutError ECONNREFUSED true [0]",
  ],
  [
    "a socket writes before it has connected, and connects again",
    `import { createServer, Socket } from "node:net";
    const server = createServer((socket) => socket.once("data", (bytes) => socket.end(bytes))).unref();
    ${listening}
    const socket = new Socket().on("data", (bytes) => console.log(String(bytes)));
    for (const word of ["one", "two"]) {
      socket.connect(port, "127.0.0.1").write(word);
      console.log(socket.readyState, ...(await once(socket, "close")));
    }`,
    "one opening false two opening false [0]",
  ],
  [
    "a resolver asks the server that it is given",
    `import { createSocket } from "node:dgram"; import { Resolver } from "node:dns/promises";
    import packets from "dns-packet";
    const server = createSocket("udp4", (bytes, { port, address }) => {
      const { id, questions } = packets.decode(bytes);
      const answers = questions[0].type === "SRV" ? [{ ...questions[0], data: { target: "b", port: 80 } }] : [];
      server.send(packets.encode({ type: "response", id, questions, answers }), port, address);
    });
    await once(server.bind(0, "127.0.0.1"), "listening");
    const resolver = new Resolver();
    resolver.setServers(["127.0.0.1:" + server.address().port]);
    const [{ name, port }] = await resolver.resolveSrv("web.test");
    console.log(name, port, await resolver.resolve4("web.test").catch(({ code }) => code));
    server.close();`,
    "b 80 ENODATA [0]",
  ],
  [
    "ws and pino work as they come",
    `import { createServer } from "node:http"; import pino from "pino"; import { WebSocketServer } from "ws";
    const server = createServer();
    new WebSocketServer({ server, perMessageDeflate: { threshold: 0 } })
      .on("connection", (socket) => socket.on("message", (text) => socket.send(text + "!")));
    ${listening}
    const socket = new WebSocket(url);
    socket.onopen = () => socket.send("hello");
    const [{ data }] = await once(socket, "message");
    pino({ base: null, timestamp: false }).info(data);
    socket.close();
    server.close();`,
    '{"level":30,"msg":"hello!"} [0]',
  ],
  [
    "hashes and keys are computed as usual",
    `import { scrypt } from "node:crypto"; import { promisify } from "node:util";
    const [{ subtle }, bytes, hash] = [crypto, Buffer.from("a"), "SHA-256"];
    const print = (result) => console.log(Buffer.from(result).toString("hex", 0, 2));
    print(await subtle.digest(hash, bytes));
    print(await subtle.sign("HMAC", await subtle.importKey("raw", bytes, { name: "HMAC", hash }, false, ["sign"]), bytes));
    const key = await subtle.importKey("raw", bytes, "PBKDF2", false, ["deriveBits"]);
    print(await subtle.deriveBits({ name: "PBKDF2", hash, salt: bytes, iterations: 2 }, key, 64));
    print(await promisify(scrypt)("a", "b", 2, { N: 2 }));`,
    "ca97 3ecf 2d53 72f0 [0]",
  ],
];

test.each([...life, ...modules, ...network])("%s", async (_title, main, expected, others = {}) => {
  const cwd = folderWith({ "main.js": `${preamble}\n${main}`, ...others });
  if (!("node_modules/both/text" in others))
    symlinkSync(join(programFolder, "node_modules"), join(cwd, "node_modules"));
  const summary = (stdout: string, status: unknown): string =>
    `${stdout.replaceAll("\n", " ")}[${String(status)}]`;
  const real = spawnSync(process.execPath, ["main.js"], { cwd, encoding: "utf8" });
  const { stdout, stderr, status } = await simulate(cwd);
  expect(
    { real: summary(real.stdout, real.status ?? real.signal), simulated: summary(stdout, status) },
    real.stderr + stderr,
  ).toEqual({ real: expected, simulated: expected });
});

test("processes share no variable, no global and no module, and call each other by name", async () => {
  const folder = folderWith({
    "main.js": `import http from "node:http"; import { hostname } from "node:os"; import state from "./state.cjs";
    const counts = [state, globalThis, http, Math].map((owner) => (owner.count = (owner.count ?? 0) + 1));
    http.createServer((_request, response) => response.end(hostname() + counts + count)).listen(80);
    await new Promise((done) => setTimeout(done, 100));
    if (hostname() === "a") console.log(await (await fetch("http://b")).text(), typeof __vitest_worker__);`,
    "state.cjs": "",
  });
  const { stdout } = await simulate(folder, { hosts: ["a", "b"] });
  expect(stdout).toBe("b1,1,1,11 undefined\n");
  expect("count" in globalThis).toBe(false);
});

test("each way to the clock or to chance leads to the simulated one", async () => {
  const folder = folderWith({
    "main.js": `import { randomBytes, randomInt } from "node:crypto"; import sloppy from "./sloppy.cjs";
    await new Promise((done) => setTimeout(done, 7 * 86_400_000));
    const asyncFunction = (async () => {}).constructor;
    const times = [Date.now(), new Date(0).constructor.now(), performance.timeOrigin + performance.now(),
      new Intl.DateTimeFormat("en", { timeZone: "UTC" }).format() + " UTC", new File([], "").lastModified,
      globalThis.Temporal?.Now.instant().epochMilliseconds ?? Date.now(), sloppy.Date.now(),
      eval("Date.now()"), (0, eval)("Date.now()"), Function("return this")().Date.now(),
      (() => {}).constructor("return Date.now()")(), await asyncFunction("return Date.now()")()];
    console.log([...new Set(times.map((time) => new Date(time).toISOString().slice(0, 10)))].join());
    console.log(Math.random(), new Function("return Math.random()")(), crypto.randomUUID(), randomInt(1e9),
      randomBytes(8).toString("hex"), crypto.getRandomValues(new Uint32Array(1))[0]);`,
    "sloppy.cjs": "module.exports = (function () { return this; })();",
  });
  const [first, again, other] = [
    await simulate(folder),
    await simulate(folder),
    await simulate(folder, { seed: "2" }),
  ];
  const wordsOf = ({ stdout }: typeof first): string[] => stdout.trim().split(/\s/);
  expect(again).toEqual(first);
  expect(wordsOf(first)).toHaveLength(7);
  expect(wordsOf(first).filter((word) => wordsOf(other).includes(word))).toEqual(["2026-01-08"]);
});
