/**
 * Everything that a simulated program may import from outside the project. An export that is not listed here does not
 * exist for it, and `test/arch` keeps a node's code to this list.
 */
import { isIP } from "node:net";
import path from "node:path";
import { notSimulated, systemError } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { childProcess, Worker } from "./children.ts";
import { perfHooks } from "./clocks.ts";
import { crypto } from "./crypto.ts";
import { dgram } from "./dgram.ts";
import { fsPromises } from "./fs-promises.ts";
import { fs } from "./fs.ts";
import { listedAddress } from "./host-names.ts";
import { http, https } from "./http.ts";
import { net } from "./net.ts";
import { residentBytes } from "./process.ts";
import { DatabaseSync } from "./node-sqlite.ts";
import { Database } from "./sqlite.ts";
import { sleep, timerPromises, timers } from "./timers.ts";
import { tls } from "./tls.ts";

/** The names in space-separated lists. */
export const words = (...lines: string[]): string[] => lines.flatMap((line) => line.split(" "));

/** Picks exports of a real built-in module, named in space-separated lists. They must only compute, without I/O or clocks. */
export function real(module: string, ...lines: string[]): object {
  const all = process.getBuiltinModule(`node:${module}`) as Record<string, unknown>;
  return Object.fromEntries(words(...lines).map((name) => [name, all[name]]));
}

const cores = 2;

const os = {
  ...real("os", "EOL constants endianness"),
  availableParallelism: () => cores,
  cpus: () => Array.from({ length: cores }, () => ({})),
  getPriority: () => 0,
  setPriority() {},
  homedir: () => "/root",
  tmpdir: () => "/tmp",
  totalmem: () => 8 * 2 ** 30,
  hostname: () => running().machine.name,
  networkInterfaces: () => ({
    lo: [{ family: "IPv4", address: "127.0.0.1", internal: true }],
    eth0: [{ family: "IPv4", address: running().machine.ip, internal: false }],
  }),
};

async function lookup(host: string, { all = false } = {}): Promise<object> {
  await sleep(1);
  const address = listedAddress(host);
  if (address === undefined) throw systemError("ENOTFOUND", "getaddrinfo", host);
  const found = { address, family: isIP(address) };
  return all ? [found] : found;
}

const resolve = (...parts: string[]): string => path.resolve(running().process.cwd, ...parts);

/** Modules that the simulation replaces. Each thread completes `module` and `worker_threads`. */
export const replacedModules: Readonly<Record<string, object | undefined>> = {
  "better-sqlite3": Database,
  child_process: childProcess,
  crypto: {
    ...real(
      "crypto",
      "KeyObject X509Certificate createHash createHmac createPrivateKey createPublicKey",
      "hash pbkdf2Sync sign timingSafeEqual verify",
    ),
    ...crypto,
  },
  dgram,
  dns: { lookup: notSimulated("dns.lookup") },
  "dns/promises": { lookup },
  fs,
  "fs/promises": fsPromises,
  http: {
    ...real("http", "STATUS_CODES ServerResponse validateHeaderName validateHeaderValue"),
    ...http,
  },
  http2: { connect: notSimulated("HTTP/2"), createServer: notSimulated("HTTP/2") },
  https,
  inspector: undefined,
  module: {
    createRequire: null,
    enableCompileCache() {},
    flushCompileCache() {},
    registerHooks: null,
  },
  net: { ...real("net", "BlockList SocketAddress isIP isIPv4 isIPv6"), ...net },
  os,
  path: {
    ...path,
    resolve,
    relative: (from: string, to: string) => path.relative(resolve(from), resolve(to)),
  },
  perf_hooks: perfHooks,
  sqlite: { ...real("sqlite", "constants"), DatabaseSync },
  timers,
  "timers/promises": timerPromises,
  tls,
  v8: {
    ...real("v8", "deserialize serialize"),
    getHeapStatistics: () => ({ total_physical_size: residentBytes, external_memory: 0 }),
    setFlagsFromString() {},
  },
  vm: { runInNewContext: notSimulated("node:vm") },
  worker_threads: { Worker, parentPort: null, workerData: null },
  zlib: real(
    "zlib",
    "constants crc32 deflateRawSync inflateRawSync zstdCompressSync zstdDecompressSync",
  ),
};

/** Modules and packages that only compute, so that all threads can share the real ones. */
export const sharedModules: ReadonlySet<string> = new Set(
  words(
    "assert buffer diagnostics_channel events querystring readline stream string_decoder url util",
    "@exodus/bytes @peculiar/x509 aws4fetch chardet cors csv-parse dns-packet libpg-query",
    "prom-client re2js reflect-metadata smol-toml sodium-native string-width valibot @valibot/to-json-schema",
  ),
);

/** Packages that use the process, and so are evaluated for each thread like the project's own files. */
export const copiedPackages: ReadonlySet<string> = new Set(["commander", "pino", "ws"]);

/** The package or built-in module that an import names. */
export function packageOf(specifier: string): string {
  const parts = specifier.replace(/^node:/, "").split("/");
  return parts.slice(0, specifier.startsWith("@") ? 2 : 1).join("/");
}
