/** `node:fs`, on the disk of the running thread's machine. */
import real from "node:fs";
import { notSimulated } from "../kernel/errors.ts";
import { callbackFunctions, createReadStream, createWriteStream } from "./fs-callbacks.ts";
import { fsPromises } from "./fs-promises.ts";
import { syncFunctions } from "./fs-sync.ts";

export const fs: typeof syncFunctions & Record<string, unknown> = {
  ...syncFunctions,
  ...callbackFunctions,
  constants: real.constants,
  createReadStream,
  createWriteStream,
  Dirent: real.Dirent,
  openAsBlob: notSimulated("fs.openAsBlob"),
  promises: fsPromises,
  Stats: real.Stats,
};
