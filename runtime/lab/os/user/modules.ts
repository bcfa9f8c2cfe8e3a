/**
 * The built-in modules of a user's simulated program. Each process has its own module objects. An export that is not given here
 * throws when it is used, and a module that is not named here cannot be imported.
 */
import { builtinModules, isBuiltin } from "node:module";
import { pathToFileURL } from "node:url";
import { UdpSocket } from "../builtins/dgram.ts";
import { real, replacedModules, words } from "../builtins/modules.ts";
import { Server, Socket } from "../builtins/net.ts";
import { timerPromises, timers } from "../builtins/timers.ts";
import { refusal } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { cryptoModule } from "./crypto.ts";
import { dnsModule } from "./dns.ts";
import { fsModule } from "./fs.ts";
import { httpModule, httpsModule, httpsRemedy, TLSSocket } from "./http.ts";
import type { Loader } from "./loader.ts";
import { sqlitePackage } from "./resolve.ts";
import { type Call, callable, type Members, refuseOthers } from "./surface.ts";
import { compressionStreams, zlibModule } from "./zlib.ts";

/** What the modules of one process need of it. */
export interface ModuleContext {
  readonly globals: Members;
  readonly loader: Loader;
  readonly builtin: (name: string) => Members;
}

/** These only compute, so all processes share the real ones. */
export const pureModules: ReadonlySet<string> = new Set(
  words(
    "assert assert/strict constants events path/win32 punycode querystring readline readline/promises",
    "stream stream/consumers stream/promises string_decoder util/types",
  ),
);

const anotherProgram = "name the other program under `programs`";

const remedies: Readonly<Record<string, string>> = {
  child_process: anotherProgram,
  cluster: anotherProgram,
  http2: "use HTTP/1.1",
  https: httpsRemedy,
  tls: httpsRemedy,
  worker_threads: anotherProgram,
};

function ofNodes(name: string): Members {
  return { ...replacedModules[name] };
}

function osModule(): Members {
  const own = ofNodes("os");
  const times = { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 };
  return {
    ...own,
    ...real("os", "arch machine platform type"),
    cpus: () => own["cpus"]().map(() => ({ model: "simulated", speed: 0, times })),
    freemem: () => own["totalmem"]() / 2,
    loadavg: () => [0, 0, 0],
    release: () => "6.0.0",
    version: () => "simulated",
    uptime: () => running().machine.clock.monotonicMs(running().nowUs) / 1000,
    userInfo: () => ({ uid: 0, gid: 0, username: "root", homedir: "/root", shell: "/bin/sh" }),
  };
}

function utilModule({ globals }: ModuleContext): Members {
  const { parseArgs, styleText } = real("util", "parseArgs styleText") as Record<string, Call>;
  const debuglog = (): Call => Object.assign(() => {}, { enabled: false });
  return {
    ...real(
      "util",
      "MIMEParams MIMEType TextDecoder TextEncoder _extend aborted callbackify convertProcessSignalToExitCode deprecate",
      "diff format formatWithOptions getCallSites getSystemErrorMap getSystemErrorMessage getSystemErrorName inherits",
      "inspect isArray isDeepStrictEqual markPromiseAsHandled parseEnv promisify stripVTControlCharacters toUSVString types",
    ),
    debug: debuglog,
    debuglog,
    parseArgs: (config?: object) =>
      parseArgs?.({ args: globals["process"].argv.slice(2), ...config }),
    styleText: (style: unknown, text: string, options?: Members) =>
      options?.["validateStream"] === false ? styleText?.(style, text, options) : text,
  };
}

/** Channel names are global to the real process, so each simulated process gets its own prefix. */
function channelsModule(): Members {
  const all = process.getBuiltinModule("node:diagnostics_channel") as Members;
  const prefix = `simulated-${++processesWithChannels}:`;
  const own: Members = { Channel: all["Channel"] };
  for (const name of ["channel", "hasSubscribers", "subscribe", "tracingChannel", "unsubscribe"])
    own[name] = (channel: unknown, ...rest: unknown[]) =>
      all[name](typeof channel === "string" ? prefix + channel : channel, ...rest);
  return own;
}

let processesWithChannels = 0;

function moduleModule({ loader }: ModuleContext): Members {
  const urlOf = (from: string | URL): string =>
    String(from).startsWith("file:") ? String(from) : pathToFileURL(String(from)).href;
  return {
    builtinModules,
    isBuiltin,
    createRequire: (from: string | URL) => loader.requireFrom(urlOf(from)),
    enableCompileCache: () => ({ status: 0 }),
    flushCompileCache() {},
    // Imports of built-in modules are always up to date.
    syncBuiltinESMExports() {},
  };
}

function dgramModule(): Members {
  const { prototype } = process.getBuiltinModule("node:dgram").Socket;
  refuseOthers(UdpSocket.prototype, prototype, "dgram.Socket");
  return { ...ofNodes("dgram"), Socket: UdpSocket };
}

function netModule(): Members {
  return {
    ...ofNodes("net"),
    Server: callable(Server),
    Socket: callable(Socket),
    Stream: callable(Socket),
    // Machines have only IPv4 addresses, so there is nothing to select.
    getDefaultAutoSelectFamily: () => true,
    getDefaultAutoSelectFamilyAttemptTimeout: () => 250,
    setDefaultAutoSelectFamily() {},
    setDefaultAutoSelectFamilyAttemptTimeout() {},
  };
}

function urlModule({ builtin }: ModuleContext): Members {
  return {
    ...real(
      "url",
      "URL URLPattern URLSearchParams Url domainToASCII domainToUnicode fileURLToPath fileURLToPathBuffer format parse",
      "resolve resolveObject urlToHttpOptions",
    ),
    pathToFileURL: (path: string) =>
      pathToFileURL(builtin("path")["resolve"](path) + (path.endsWith("/") ? "/" : "")),
  };
}

function pathModule(): Members {
  const path = ofNodes("path");
  return Object.assign(path, { posix: path });
}

/** For each partly supported module, makes the members that are simulated or only compute. */
const partial: Readonly<Record<string, (context: ModuleContext) => Members>> = {
  async_hooks: () => real("async_hooks", "AsyncLocalStorage AsyncResource"),
  buffer: ({ globals }) => ({ ...process.getBuiltinModule("node:buffer"), File: globals["File"] }),
  child_process: () => ({}),
  cluster: () => ({ isPrimary: true, isMaster: true, isWorker: false }),
  crypto: cryptoModule,
  dgram: dgramModule,
  diagnostics_channel: channelsModule,
  dns: dnsModule,
  fs: ({ loader }) => fsModule((path) => loader.isOwn(path)),
  http: ({ globals }) => httpModule(globals),
  http2: () => real("http2", "constants Http2ServerRequest Http2ServerResponse"),
  https: httpsModule,
  inspector: () => ({ url: () => undefined }),
  module: moduleModule,
  net: netModule,
  os: osModule,
  path: pathModule,
  perf_hooks: ({ globals }) => ({
    ...ofNodes("perf_hooks"),
    ...real("perf_hooks", "constants"),
    performance: globals["performance"],
    eventLoopUtilization: globals["performance"].eventLoopUtilization,
  }),
  sqlite: () => ofNodes("sqlite"),
  "stream/web": () => ({ ...process.getBuiltinModule("node:stream/web"), ...compressionStreams }),
  timers: ({ builtin }) => ({ ...timers, promises: builtin("timers/promises") }),
  "timers/promises": () => ({ ...timerPromises }),
  tls: () => ({ rootCertificates: [], TLSSocket }),
  tty: () => ({ isatty: () => false }),
  url: urlModule,
  util: utilModule,
  v8: () => ({
    ...ofNodes("v8"),
    ...real("v8", "DefaultDeserializer DefaultSerializer Deserializer Serializer"),
  }),
  vm: () => ({}),
  worker_threads: () => ({
    ...real("worker_threads", "isMarkedAsUntransferable markAsUncloneable markAsUntransferable"),
    isMainThread: true,
    parentPort: null,
    threadId: 0,
    workerData: null,
  }),
  zlib: zlibModule,
};

/** Finds the modules that are also known under another name. */
const aliases: Readonly<Record<string, (context: ModuleContext) => unknown>> = {
  [sqlitePackage]: () => replacedModules[sqlitePackage],
  console: ({ globals }) => globals["console"],
  "dns/promises": ({ builtin }) => builtin("dns")["promises"],
  "fs/promises": ({ builtin }) => builtin("fs")["promises"],
  "path/posix": ({ builtin }) => builtin("path"),
  process: ({ globals }) => globals["process"],
};

/** @param name without `node:` */
export function makeModule(name: string, context: ModuleContext): unknown {
  if (pureModules.has(name)) return process.getBuiltinModule(`node:${name}`);
  if (name in aliases) return aliases[name]?.(context);
  const own = partial[name]?.(context);
  if (own === undefined) throw refusal(`node:${name}`);
  return refuseOthers(
    own,
    process.getBuiltinModule(`node:${name}`) as object,
    name,
    remedies[name],
  );
}
