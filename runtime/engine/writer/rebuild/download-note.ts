/** A small file beside a snapshot that is being received, from which the transfer resumes after a restart (TR04). */
import { readFileSync, rmSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import type { Address } from "../../../../core/base/ids.ts";

/** An older snapshot would leave too much to catch up with. */
const keptMs = 86_400_000;

export interface DownloadNote {
  /** What the snapshot was fetched for. It is of no use to another database, or after another purge round. */
  readonly purpose: string;
  readonly from: Address;
  readonly id: number;
  /** The sender's checksum in hex, once the file is complete. */
  readonly digest?: string;
  /** The name in the sender's certificate, once the file is complete. */
  readonly name?: string;
  /** Whether the file had that checksum. Opening it has changed it since. */
  readonly isChecked?: boolean;
}

/** @param path the node's database, as everywhere in this file */
export function noteOf(path: string): string {
  return `${path}.snapshot-note`;
}

/** Null if there is none, or it is too old, or a crash has left it incomplete. */
export function readDownloadNote(path: string): DownloadNote | null {
  try {
    if (Date.now() - statSync(noteOf(path)).mtimeMs > keptMs) return null;
    return JSON.parse(readFileSync(noteOf(path), "utf8")) as DownloadNote;
  } catch {
    return null;
  }
}

export function writeDownloadNote(path: string, note: DownloadNote): Promise<void> {
  return writeFile(noteOf(path), JSON.stringify(note), { mode: 0o600 });
}

export function removeDownloadNote(path: string): void {
  rmSync(noteOf(path), { force: true });
}
