/** `node:fs/promises`. Each operation is done synchronously, in a later turn. */
import type { Any } from "../../../../sim/protocol/api.ts";
import { costs } from "../kernel/costs.ts";
import { running } from "../kernel/thread.ts";
import { fs } from "./fs.ts";

type Call = (...args: Any[]) => unknown;

function later(call: Call, us: number = costs.fileUs): (...args: unknown[]) => Promise<unknown> {
  return (...args) =>
    new Promise((resolve) => {
      const thread = running();
      thread.post(() => resolve(Promise.try(call, ...args)), us * thread.machine.disk.slowFactor);
    });
}

function handleOf(fd: number): object {
  let isOpen = true;
  const close = later(() => {
    if (isOpen) fs.closeSync(fd);
    isOpen = false;
  });
  const sync = later(() => {}, costs.syncUs);
  return {
    fd,
    close,
    [Symbol.asyncDispose]: close,
    sync,
    datasync: sync,
    read: later((buffer, ...rest) => ({ buffer, bytesRead: fs.readSync(fd, buffer, ...rest) })),
    stat: later((options) => fs.fstatSync(fd, options)),
    truncate: later((length) => fs.ftruncateSync(fd, length)),
    write: later((data, ...rest) => ({ bytesWritten: fs.writeSync(fd, data, ...rest) })),
    writeFile: later((data) => fs.writeFileSync(fd, data)),
  };
}

export const fsPromises: object = {
  ...Object.fromEntries(
    Object.entries(fs)
      .filter(([name]) => name.endsWith("Sync"))
      .map(([name, call]) => [name.replace(/Sync$/, ""), later(call as Call)]),
  ),
  open: later((path, flags = "r", mode) => handleOf(fs.openSync(path, flags, mode))),
};
