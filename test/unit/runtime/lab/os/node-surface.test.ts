/** All that Node.js offers a program is simulated, pure or refused by name. */
import { createHook } from "node:async_hooks";
import { execFileSync } from "node:child_process";
import { builtinModules } from "node:module";
import { expect, test } from "vitest";
import { running } from "../../../../../runtime/lab/os/kernel/thread.ts";
import { pureGlobals, replacedGlobals } from "../../../../../runtime/lab/os/user/globals.ts";
import { pureModules } from "../../../../../runtime/lab/os/user/modules.ts";
import { type NodeJs, nodeJsOf } from "../../../../../runtime/lab/os/user/node-js.ts";
import { isRefusal, type Members } from "../../../../../runtime/lab/os/user/surface.ts";
import { folderWith, simulate } from "./small-programs.ts";

/** Calls `look` within a turn of a program. */
async function inProgram<T>(look: (nodeJs: NodeJs) => T): Promise<T> {
  const results: T[] = [];
  const print = (): void => void results.push(look(nodeJsOf(running()) as NodeJs));
  await simulate(folderWith({ "main.js": 'process.stdout.write("now");' }), { print });
  return results[0] as T;
}

/** The names in a process without a test runner. */
function realNames(expression: string): string[] {
  const cwd = folderWith({ "main.js": `console.log(${expression}.join())` });
  return execFileSync(process.execPath, ["main.js"], { cwd, encoding: "utf8" }).trim().split(",");
}

test("each global is pure, or has been replaced", async () => {
  const names = realNames("Object.getOwnPropertyNames(globalThis)");
  const isListed = (name: string): boolean =>
    pureGlobals.includes(name) !== replacedGlobals.includes(name);
  expect(names.filter((name) => !isListed(name))).toEqual([]);
  const wrong = await inProgram(({ globals }) =>
    replacedGlobals.filter(
      (name) =>
        name !== "localStorage" &&
        [undefined, Reflect.get(globalThis, name)].includes(globals[name]),
    ),
  );
  expect(wrong).toEqual([]);
});

test("no member of `process` is missing, and none that acts is the real one", async () => {
  const names = realNames("Object.keys(process).filter((name) => process[name] !== undefined)");
  const wrong = await inProgram(({ globals: { process: own } }) =>
    names.filter(
      (name) =>
        own[name] === undefined ||
        (typeof own[name] === "function" && own[name] === Reflect.get(process, name)),
    ),
  );
  expect(wrong).toEqual([]);
});

/** The real functions that a module's copy may hold. */
const computing: Readonly<Record<string, RegExp>> = {
  async_hooks: /^Async(LocalStorage|Resource)$/,
  buffer: /^(?!File)/,
  console: /^Console$/,
  crypto:
    /^(create(Cipheriv|Decipheriv|Hash|Hmac|\w+Key|Verify)|get(?!Random|Diffie)\w+|(hkdf|pbkdf2|scrypt)Sync|hash|privateDecrypt|timingSafeEqual|Cipheriv|Decipheriv|Hash|Hmac|KeyObject|Verify|X509Certificate)$/,
  diagnostics_channel: /^Channel$/,
  http: /^(\w+Message|ServerResponse|validate\w+)$/,
  http2: /^Http2Server(Request|Response)$/,
  module: /^isBuiltin$/,
  net: /^(BlockList|SocketAddress|isIP\w*)$/,
  os: /^(arch|endianness|machine|platform|type)$/,
  path: /^(?!resolve|relative)/,
  "path/posix": /^(?!resolve|relative)/,
  "stream/web": /^(?!.*ompression)/,
  url: /^(?!pathToFileURL)/,
  util: /^(?!debounce|throttle|debug|parseArgs|styleText|setTrace|transferable)/,
  v8: /erialize/,
  worker_threads: /[mM]ark/,
  zlib: /Sync$|^crc32$/,
};

test("each export of each module is simulated, pure or refused", async () => {
  const kinds = await inProgram(({ builtin }) => {
    const found = {
      refusedModules: [] as string[],
      missing: [] as string[],
      real: [] as string[],
      refusals: 0,
    };
    for (const name of builtinModules.map((one) => one.replace("node:", ""))) {
      if (pureModules.has(name) || name === "process") continue;
      let own: Members;
      try {
        own = builtin(name);
      } catch (error) {
        expect((error as Error).message).toBe(`node:${name} is not available on a simulated host`);
        found.refusedModules.push(name);
        continue;
      }
      const real = process.getBuiltinModule(`node:${name}`) as Members;
      for (const key of Object.getOwnPropertyNames(real)) {
        if (/^(length|name|prototype)$/.test(key)) continue;
        if (!(key in own)) found.missing.push(`${name}.${key}`);
        else if (isRefusal(own[key])) found.refusals++;
        else if (
          typeof own[key] === "function" &&
          own[key] === real[key] &&
          !computing[name]?.test(key)
        )
          found.real.push(`${name}.${key}`);
      }
    }
    return found;
  });
  expect(kinds).toMatchObject({ missing: [], real: [] });
  expect(kinds.refusedModules).toEqual(expect.arrayContaining(["domain", "repl", "test", "wasi"]));
  expect(kinds.refusals).toBeGreaterThan(100);
});

test.each([
  ['(await import("node:child_process")).execSync("true")', "child_process.execSync"],
  ['new (await import("node:worker_threads")).Worker("./main.js")', "worker_threads.Worker"],
  ['(await import("node:https")).get("https://b")', "https.get"],
  ['await fetch("https://a")', "tls.connect"],
  ['await fetch("http://service.invalid")', "the real network (service.invalid)"],
  ['await fetch("http://192.0.2.1")', "the real network (192.0.2.1)"],
  ['(await import("node:vm")).runInThisContext("1")', "vm.runInThisContext"],
  ['(await import("node:module")).createRequire(import.meta.url)("./x.node")', "x.node"],
  ['process.binding("fs")', "process.binding"],
  ["process.report.getReport()", "process.report.getReport"],
  ["new MessageChannel()", "MessageChannel"],
  ['performance.mark("a")', "performance.mark"],
  ['await crypto.subtle.generateKey("Ed25519", true, ["sign"])', "crypto.subtle.generateKey"],
  ['(await import("node:util")).setTraceSigInt(true)', "util.setTraceSigInt"],
])("%s is refused", async (code, what) => {
  const heard: string[] = [];
  const refused = ({ message }: Error): void => void heard.push(message);
  const { stderr, status } = await simulate(folderWith({ "main.js": code, "x.node": "" }), {
    refused,
  });
  const message = expect.stringContaining(`${what} is not available on a simulated host`);
  expect({ stderr, status, heard }).toEqual({ stderr: message, status: 1, heard: [message] });
});

test("what Node.js does on real timers or threads is done in virtual time", async () => {
  const folder = folderWith({
    "main.js": `import { createServer } from "node:http"; import { promisify } from "node:util";
    import { pbkdf2 } from "node:crypto"; import { brotliCompress } from "node:zlib";
    const server = createServer((request, response) => request.pipe(response)).listen(80);
    const { body } = await fetch("http://a", { method: "POST", body: new Blob(["echo"]) });
    const stream = body.pipeThrough(new CompressionStream("gzip")).pipeThrough(new DecompressionStream("gzip"));
    await promisify(pbkdf2)("a", "b", 1, 1, "sha1");
    await promisify(brotliCompress)("a");
    await WebAssembly.instantiate(Buffer.from("0061736d01000000", "hex"));
    console.log(await new Response(stream).text());
    server.close();`,
  });
  const timers: string[] = [];
  const hook = createHook({
    init: (_id, type) =>
      void (/^(Timeout|Immediate|TCP|FSREQ|GETADDR)/.test(type) && timers.push(type)),
  });
  const outcome = simulate(folder, {
    print: (_descriptor, text) => void (hook.disable(), timers.push(text)),
  });
  hook.enable();
  await outcome.finally(() => hook.disable());
  expect(timers).toEqual(["echo\n"]);
});
