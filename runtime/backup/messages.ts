/** What the node asks of the process that makes its backups, and what that answers: one answer, and it is done. */
import type { Head } from "./manifest.ts";

export interface BackupCommand {
  /** The database. */
  readonly path: string;
  /** Where it is kept, as `backup.target` says it. */
  readonly target: string;
  readonly credentialsFile: string | null;
  readonly about: Pick<Head, "version" | "node" | "cluster" | "keepDays">;
  /** Only where the last one of this node is older than this. */
  readonly minAgeMs: number;
}

export type BackupAnswer =
  | {
      readonly type: "made";
      readonly name: string;
      readonly madeMs: number;
      readonly bytes: number;
      readonly readBytes: number;
      readonly storedBytes: number;
      readonly damagedPacks: readonly string[];
      /** Why older ones could not be removed; null: they were, or there was nothing to do. */
      readonly notCollected: string | null;
    }
  /** There is one that is young enough. */
  | { readonly type: "there"; readonly madeMs: number }
  /** @param why in one line, with what to do. */
  | { readonly type: "failed"; readonly why: string };
