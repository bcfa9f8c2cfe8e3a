/** Messages between the node and its backup process, which answers one command and is then done. */
import type { Made } from "./make-backup.ts";
import type { Head } from "./manifest.ts";

export interface BackupCalls {
  backUp(command: BackupCommand): Promise<BackupAnswer>;
}

export interface BackupCommand {
  readonly path: string;
  /** Where backups are kept, as in `backup.target`. */
  readonly target: string;
  readonly credentialsFile: string | null;
  readonly about: Pick<Head, "version" | "node" | "cluster" | "keepDays">;
  /** Backs up only if this node's last backup is older than this. */
  readonly minAgeMs: number;
}

export type BackupAnswer =
  | (Omit<Made, "base"> & {
      readonly type: "made";
      /** Why old backups could not be removed; null if they were, or there was nothing to do. */
      readonly notCollected: string | null;
      /** An earlier backup of the cluster that shares no writes with this one; null if there is none. */
      readonly unrelated: string | null;
    })
  /** A recent enough backup already exists. */
  | { readonly type: "there"; readonly madeMs: number }
  /** @param why one line, including advice on what to do. */
  | { readonly type: "failed"; readonly why: string };
