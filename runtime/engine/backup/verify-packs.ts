/**
 * Reads back some of the packs (files of compressed blocks) that a new backup would reuse, so that damage is not inherited for
 * ever. The packs that have gone unverified longest come first. Once one is damaged, all the others are read too.
 */
import { isInFuture } from "../../../core/clock/stored-time.ts";
import { contentOf } from "./fetch-backup.ts";
import type { Head, Manifest } from "./manifest.ts";
import { BackupError, type Target, timeOf } from "./target.ts";
import { thresholds } from "../../base/process/thresholds.ts";

export type Pack = Head["packs"][number];

/** Each backup reads this share of what it reuses, or `backupVerifyBytes` if that is more. */
const minShare = 0.01;

export interface VerifiedPacks {
  /** The packs that may be reused, by name. */
  readonly usable: ReadonlyMap<string, Pack>;
  /** The names of the packs that are damaged or unreadable. */
  readonly damaged: readonly string[];
}

export async function verifyPacks(
  target: Target,
  manifest: Manifest,
  packs: readonly Pack[],
  nowMs: number,
  budgetBytes = thresholds.backupVerifyBytes,
): Promise<VerifiedPacks> {
  const lastMs = ({ name, verifiedMs }: Pack): number => {
    const atMs = verifiedMs ?? timeOf(name);
    return isInFuture(atMs, nowMs) ? 0 : atMs;
  };
  const usable = new Map<string, Pack>();
  const damaged: string[] = [];
  let left = Math.max(budgetBytes, minShare * packs.reduce((sum, { bytes }) => sum + bytes, 0));
  for (const pack of packs.toSorted((a, b) => lastMs(a) - lastMs(b))) {
    if (left <= 0) {
      usable.set(pack.name, pack);
      continue;
    }
    const state = await stateOf(target, manifest, pack);
    if (state === "intact") usable.set(pack.name, { ...pack, verifiedMs: Math.floor(nowMs) });
    else damaged.push(pack.name);
    left -= pack.bytes;
    if (state === "corrupt") left = Infinity;
    // The store may be down: do not wait for every pack in turn.
    if (state === "unreadable") left = 0;
  }
  return { usable, damaged };
}

async function stateOf(
  target: Target,
  { head, blocks }: Manifest,
  { name, bytes }: Pack,
): Promise<"intact" | "corrupt" | "unreadable"> {
  let stored: Buffer;
  try {
    stored = await target.read("packs", name, 0, bytes);
  } catch (error) {
    if (error instanceof BackupError) return "unreadable";
    throw error;
  }
  const index = head.packs.findIndex((pack) => pack.name === name);
  for (const block of blocks) {
    if (block.pack !== index) continue;
    const piece = stored.subarray(block.at, block.at + block.bytes);
    if (contentOf(piece, block, head.blockBytes) === null) return "corrupt";
  }
  return "intact";
}
