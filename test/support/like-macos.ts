/**
 * Loaded with --import, takes from a process what macOS lacks: Linux's virtual files, and loopback addresses other than
 * 127.0.0.1. Patina's own code also sees that platform's name; libraries see the real one, to find their native code.
 */
import { Socket } from "node:dgram";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Server } from "node:net";
import { tmpdir } from "node:os";
import { inspect } from "node:util";

function intercept(owner: object, name: string, change: (args: unknown[]) => unknown[]): void {
  const real = Reflect.get(owner, name) as (() => unknown) | undefined;
  if (real === undefined) return;
  const proxy = new Proxy(real, {
    apply: (_, self, args): unknown => Reflect.apply(real, self, change(args)),
  });
  Reflect.set(owner, name, proxy);
}

function hideFiles([path, ...rest]: unknown[]): unknown[] {
  const isLinux = typeof path === "string" && /^\/(proc|sys|dev\/shm)\b/.test(path);
  // The temporary folder, which holds the built program, may itself be in /dev/shm.
  return [isLinux && !path.startsWith(tmpdir()) ? `/nonexistent${path}` : path, ...rest];
}

function refuseAddresses(args: unknown[]): unknown[] {
  if (/'(127\.(?!0\.0\.1')|\\x00)/.test(inspect(args)))
    throw new Error(`cannot bind ${inspect(args)}`);
  return args;
}

for (const name of ["access", "exists", "open", "readFile", "readdir", "readlink", "stat"]) {
  intercept(fs, `${name}Sync`, hideFiles);
  intercept(fs.promises, name, hideFiles);
}
intercept(Server.prototype, "listen", refuseAddresses);
intercept(Socket.prototype, "bind", refuseAddresses);
syncBuiltinESMExports();

const { platform } = process;
Object.defineProperty(process, "platform", {
  get() {
    const caller = new Error("caller").stack?.split("\n")[2] ?? "node:";
    return /node:|node_modules/.test(caller) ? platform : "darwin";
  },
});
