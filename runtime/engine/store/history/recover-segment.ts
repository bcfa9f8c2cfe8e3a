/** Recovers the history file (segment) that a writer was appending to when it stopped, perhaps in the middle of a commit. */
import { statSync } from "node:fs";
import type { ActorId } from "../../../../core/base/ids.ts";
import { closing } from "../../../base/closing.ts";
import { headerBytes } from "./format.ts";
import { headerOf, SegmentReader } from "./segment-reader.ts";
import { SegmentWriter } from "./segment-writer.ts";

/**
 * Keeps the unconfirmed transactions that the database has, and drops the others.
 * @returns for each actor, the version up to which the segment accounts for its versions
 */
export function recoverSegment(
  path: string,
  headOf: (actor: ActorId) => number,
): Map<ActorId, number> {
  const heads = new Map<ActorId, number>();
  const header = headerOf(path);
  if (header === null) return heads;
  let [firstMs, lastMs, end] = [0, 0, headerBytes];
  for (const entry of new SegmentReader(path, statSync(path).size).entries()) {
    if (entry.type !== "gap") {
      const { actor, version } = entry.type === "head" ? entry : entry.transaction;
      if (entry.end > header.end && version > headOf(actor)) break;
      heads.set(actor, version);
    }
    end = entry.end;
    if (entry.type === "head") continue;
    const ms = entry.type === "gap" ? entry.gap.toMs : entry.transaction.ms;
    firstMs = Math.min(firstMs || ms, ms);
    lastMs = Math.max(lastMs, ms);
  }
  using segment = closing(new SegmentWriter(path, { ...header, firstMs, lastMs, end }, "r+"));
  segment.confirm();
  return heads;
}
