/** Assembles the `node:fs` that simulated programs import. It works on the disk of the caller's simulated machine. */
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
