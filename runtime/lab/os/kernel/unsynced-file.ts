/** Simulates what a power loss does to the content of a file that has changed since its last sync. */
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { Rng } from "../../../../core/base/rng.ts";

export interface Unsynced {
  /** The smallest size that the file has had since its last sync. */
  leastBytes: number;
  /** The synced content. Null while the file has only grown, which is the usual case and costs no copy. */
  synced: Buffer | null;
}

/** A disk writes a sector whole or not at all. */
const sectorBytes = 512;

/** Of ten power losses, five take all that was not synced, one takes nothing, and four take a part. */
export function drawLoss(rng: Rng): "all" | "nothing" | "part" {
  const draw = rng.below(10);
  return draw < 5 ? "all" : draw < 6 ? "nothing" : "part";
}

export function loseContent(path: string, { leastBytes, synced }: Unsynced, rng: Rng): void {
  const loss = drawLoss(rng);
  if (loss === "nothing") return;
  const { mode } = statSync(path);
  // The file may have been made read-only since.
  chmodSync(path, 0o600);
  const written = readFileSync(path);
  const before = synced ?? written.subarray(0, leastBytes);
  writeFileSync(path, loss === "all" ? before : torn(written, before, leastBytes, rng));
  chmodSync(path, mode);
}

/** The file has one of the sizes that it went through. Each sector is old or new, and an old one beyond `leastBytes` reads as zeros. */
function torn(written: Buffer, before: Buffer, leastBytes: number, rng: Rng): Buffer {
  const grownBytes = Math.max(0, written.length - leastBytes);
  const keptBytes = rng.below(4) === 0 ? 0 : rng.below(grownBytes + 1);
  const result = Buffer.from(written.subarray(0, leastBytes + keptBytes));
  const old = Buffer.alloc(result.length);
  before.copy(old, 0, 0, leastBytes);
  const hasHoles = rng.below(3) === 0;
  for (let at = 0; at < (hasHoles ? result.length : leastBytes); at += sectorBytes)
    if (rng.below(2) === 0 && at < old.length) old.copy(result, at, at, at + sectorBytes);
  return result;
}
