/** Chooses the folder in which simulated nodes keep their short-lived files. */
import { accessSync, constants, statfsSync } from "node:fs";
import { tmpdir } from "node:os";

const inMemory = "/dev/shm";

/** A folder in memory, where a sync takes no time, if it has this much space. In containers it is often small. */
export function fastFolder(neededBytes: number): string {
  try {
    accessSync(inMemory, constants.W_OK);
    const { bavail, bsize } = statfsSync(inMemory);
    return bavail * bsize >= neededBytes ? inMemory : tmpdir();
  } catch {
    return tmpdir();
  }
}
