/** Builds the object that code on a simulated thread sees as the global `process`. */
import { EventEmitter } from "node:events";
import { resolve } from "node:path";
import { Readable, Writable } from "node:stream";
import { systemError } from "../kernel/errors.ts";
import { halted, type Thread } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { execPath } from "./children.ts";
import { machineMs, performance } from "./clocks.ts";
import { fs } from "./fs.ts";

/** Memory is not simulated, so every process reports the same. */
export const residentBytes: number = 64 * 2 ** 20;

function hrtime(): [number, number] {
  const ms = machineMs();
  return [Math.floor(ms / 1000), Math.floor((ms % 1000) * 1e6)];
}

function usage(workedUs: number, before?: NodeJS.CpuUsage): NodeJS.CpuUsage {
  return { user: workedUs - (before?.user ?? 0), system: 0 };
}

function outputStream(fd: number): Writable {
  const stream = new Writable({
    write(bytes: Buffer, _encoding, done) {
      fs.writeSync(fd, bytes);
      done();
    },
  });
  return Object.assign(stream, { fd, isTTY: false });
}

export function processOf(thread: Thread, getBuiltinModule: (name: string) => unknown): object {
  const { process: own, machine } = thread;
  const isMain = thread === own.main;
  const memory = { rss: residentBytes, heapTotal: 0, heapUsed: 0, external: 0, arrayBuffers: 0 };
  return Object.assign(isMain ? own.signals : new EventEmitter(), {
    // Native modules are chosen by these.
    arch: process.arch,
    platform: process.platform,
    version: process.version,
    versions: process.versions,
    pid: own.pid,
    argv: [execPath, ...own.options.args],
    execArgv: [],
    execPath,
    env: own.env,
    exitCode: undefined,
    // A Patina node works without these functions, so they are not simulated.
    execve: undefined,
    send: undefined,
    stdin: Readable.from([]),
    stdout: outputStream(1),
    stderr: outputStream(2),
    getBuiltinModule,
    nextTick,
    hrtime: Object.assign(hrtime, { bigint: () => BigInt(Math.floor(machineMs() * 1e6)) }),
    uptime: () => performance.now() / 1000,
    threadCpuUsage: (before?: NodeJS.CpuUsage) => usage(thread.workedUs, before),
    cpuUsage(before?: NodeJS.CpuUsage) {
      const workedUs = own.threads.reduce((us, one) => us + one.workedUs, 0);
      return usage(workedUs, before);
    },
    memoryUsage: Object.assign(() => memory, { rss: () => residentBytes }),
    constrainedMemory: () => 0,
    getuid: () => 0,
    geteuid: () => 0,
    getgid: () => 0,
    umask: () => 0o022,
    emitWarning: (warning: unknown) => fs.writeSync(2, `${String(warning)}\n`),
    cwd: () => own.cwd,
    chdir(path: string): void {
      fs.accessSync(path);
      own.cwd = resolve(own.cwd, path);
    },
    kill(pid: number, signal: NodeJS.Signals | 0 = "SIGTERM"): true {
      const target = machine.processes.get(pid);
      if (target === undefined) throw systemError("ESRCH", "kill");
      if (signal !== 0) thread.output(() => target.kill(signal));
      return true;
    },
    exit(code = 0): never {
      if (thread.hasHalted) throw halted;
      if (isMain) own.exit({ code, signal: null });
      else thread.end();
      throw halted;
    },
  });
}
