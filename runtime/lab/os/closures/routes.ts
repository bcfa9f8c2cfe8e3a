/** Redirects the real globals and built-in modules to simulated ones, but only for a program that a test gave as a function. */
import { syncBuiltinESMExports } from "node:module";
import { words } from "../builtins/modules.ts";
import { refusal } from "../kernel/errors.ts";
import { replacedGlobals } from "../user/globals.ts";
import type { NodeJs } from "../user/node-js.ts";
import { isOfSimulatedSystem } from "../user/stacks.ts";
import type { Call, Members } from "../user/surface.ts";
import { callerOf, isSystem } from "./callers.ts";
import { hasEscaped, runningClosure } from "./closure.ts";
import { escapeRemedy, guardRealCalls } from "./guards.ts";

const routedModules = words(
  "child_process cluster crypto dgram dns dns/promises fs fs/promises http http2 https inspector net os perf_hooks",
  "sqlite timers timers/promises tls worker_threads zlib",
);

/** Globals that are not redirected: the simulator uses them all the time, or only code evaluated from strings would notice. */
const keptGlobals = words("Function Math eval global globalThis process");

const processMembers = words(
  "abort argv argv0 chdir cpuUsage cwd env execArgv execve exit getBuiltinModule hrtime kill loadEnvFile",
  "memoryUsage pid ppid send stderr stdin stdout uptime addListener listenerCount listeners off on once prependListener",
  "prependOnceListener removeAllListeners removeListener",
);

/** Members of `process` that are also redirected for Patina's client and a test's transactions, which run as part of the program. */
const ofClient = words("getBuiltinModule exit");

const realHttp = process.getBuiltinModule("node:http");

let isRouting = false;
/** Set while a member of the simulated Node.js is made, which takes the real one. */
let isLookingUp = false;

/** Installs the redirections for the life of the real thread, since a program may have been left waiting for something real. */
export function routeNodeJs(): void {
  if (isRouting) return;
  isRouting = true;
  guardRealCalls();
  for (const name of routedModules) {
    const real = process.getBuiltinModule(`node:${name}`) as Members;
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(real)))
      if (!key.startsWith("_") && typeof value === "function") routeFunction(real, name, key);
  }
  for (const key of ["resolve", "relative"])
    routeFunction(process.getBuiltinModule("node:path"), "path", key);
  routeFunction(process.getBuiltinModule("node:util"), "util", "parseArgs");
  for (const name of replacedGlobals)
    if (!keptGlobals.includes(name)) routeMember(globalThis, name, ({ globals }) => globals[name]);
  routeMember(Math, "random", ({ globals }) => globals["Math"].random);
  for (const key of processMembers) routeProcessMember(key);
  syncBuiltinESMExports();
}

function lookUp<T>(nodeJs: NodeJs, find: (nodeJs: NodeJs) => T): T {
  isLookingUp = true;
  try {
    return find(nodeJs);
  } finally {
    isLookingUp = false;
  }
}

/** @param isReal whether the code of a file gets the real member even while a simulated program runs */
function routeMember(
  owner: object,
  key: string,
  find: (nodeJs: NodeJs) => unknown,
  isReal?: (file: string) => boolean,
): void {
  const before = Object.getOwnPropertyDescriptor(owner, key);
  if (before?.configurable === false) return;
  const { value, get: getReal } = (before ?? { value: Reflect.get(owner, key) }) as Members;
  let real = (): unknown => (getReal === undefined ? value : getReal.call(owner));
  function get(): unknown {
    const nodeJs = isLookingUp ? undefined : runningClosure();
    return nodeJs === undefined || isReal?.(callerOf(get)) === true ? real() : lookUp(nodeJs, find);
  }
  const set = (given: unknown): void => void (real = () => given);
  Object.defineProperty(owner, key, {
    get,
    set,
    configurable: true,
    enumerable: before?.enumerable,
  });
}

function routeProcessMember(key: string): void {
  const find = ({ globals }: NodeJs): unknown => {
    const own = globals["process"] as Members;
    const member: unknown = own[key];
    // A method is called on the real object.
    return typeof member === "function" ? Object.assign(member.bind(own), member) : member;
  };
  const isReal = (file: string): boolean =>
    isSystem(file) &&
    (!ofClient.includes(key) || file.startsWith("node:") || isOfSimulatedSystem(file));
  routeMember(process, key, find, isReal);
}

/** Replaces a function with a proxy. Unlike a getter, a proxy also redirects code that has imported the function by name. */
function routeFunction(owner: Members, module: string, key: string): void {
  const real = owner[key] as Call;
  const what = `${module}.${key}`;
  const choose = (callee: Call): Call => {
    const nodeJs = isLookingUp ? undefined : runningClosure();
    if ((nodeJs === undefined && !hasEscaped()) || isSystem(callerOf(callee))) return real;
    if (nodeJs === undefined) throw refusal(what, escapeRemedy);
    const own = lookUp(nodeJs, ({ builtin }) => builtin(module)[key] as Call);
    return own === routed ? real : own;
  };
  function apply(_real: Call, self: unknown, args: unknown[]): unknown {
    const chosen = choose(apply);
    return Reflect.apply(chosen, self, chosen === real ? args : args.map(withoutRealAgent));
  }
  function construct(_real: Call, args: unknown[], target: object): object {
    const chosen = choose(construct);
    if (target === routed) return Reflect.construct(chosen, args);
    if (chosen === real) return Reflect.construct(real, args, target as Call);
    throw refusal(`a subclass of ${what}`, "make the program a file");
  }
  const isInstance = (value: unknown): boolean =>
    [real, runningClosure()?.builtin(module)[key]].some(
      (one) => one !== undefined && Function.prototype[Symbol.hasInstance].call(one, value),
    );
  const routed: Call = new Proxy(real, {
    apply,
    construct,
    get: (_real, name, self) =>
      name === Symbol.hasInstance && self === routed ? isInstance : Reflect.get(real, name, self),
  });
  Reflect.set(owner, key, routed);
}

/** Without an agent, a request takes the simulated `http.globalAgent`. */
function withoutRealAgent(argument: unknown): unknown {
  const isPlain = (argument as Members | null | undefined)?.constructor === Object;
  const hasReal = isPlain && (argument as Members)["agent"] === realHttp.globalAgent;
  return hasReal ? { ...(argument as object), agent: undefined } : argument;
}
