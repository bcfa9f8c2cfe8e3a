/**
 * Keeps one version from stopping all merges. Merging is deterministic, so a version that meets a bug here meets it on
 * every node. A batch that throws is halved until one version is left, and the versions of a batch that ended the process
 * are merged one by one. The culprit goes into quarantine. Errors of the disk are nobody's fault, and are passed on.
 */
import packageJson from "../../../../package.json" with { type: "json" };
import type { VersionName } from "../../../../core/wire/changes.ts";
import { StoreError } from "../../../base/sqlite/store-error.ts";

export interface Merging {
  /** The keys of its versions; empty if they are too many to list. */
  readonly versions: readonly string[];
  /** How many processes have ended during a merge of these versions. */
  readonly exits: number;
}

/** A record of the merge in progress that outlives the process. */
export interface MergeJournal {
  /** The merge during which the last process ended. */
  readonly interrupted: Merging | null;
  merging(merging: Merging | null): void;
}

/** A version is quarantined after this many exits. Fewer may be chance: processes are killed for other reasons too. */
export const maxExits = 3;
const maxListed = 2048;

/** The prefix of the quarantine reason of a version whose merge failed. `failedHere` adds this release's number. */
export const failedPrefix = "merge failed in Patina ";
const failedHere = `${failedPrefix}${packageJson.version}: `;
export const exitReason = `${failedHere}the writer process exited ${maxExits} times`;
/** The quarantine reason of versions that wait for an earlier one whose merge failed. They have not failed themselves. */
export const behindFailure = "an earlier version that failed to merge";

export function versionKey({ actor, version }: VersionName): string {
  return `${actor}/${version}`;
}

export class Isolation {
  readonly #journal: MergeJournal;
  readonly #guard: (work: () => void) => void;
  /** The versions of the interrupted merge that have not been stored since. */
  readonly #suspects: Set<string>;

  /** @param guard runs a merge, and reports errors of the file as `StoreError` */
  constructor(journal: MergeJournal, guard: (work: () => void) => void) {
    this.#journal = journal;
    this.#guard = guard;
    this.#suspects = new Set(journal.interrupted?.versions);
  }

  /**
   * Merges the versions in order, in one transaction unless that fails.
   * @param merge one transaction. Given a reason, it quarantines its one version without reading it.
   */
  run(
    versions: readonly string[],
    merge: (versions: readonly string[], failure: string | null) => void,
  ): void {
    const { interrupted } = this.#journal;
    const isListed = versions.length <= maxListed;
    const isSuspect = !isListed || versions.some((key) => this.#suspects.has(key));
    const exits = interrupted !== null && isSuspect ? interrupted.exits + 1 : 0;
    const attempt = (failure: string | null): void => {
      this.#journal.merging({ versions: isListed ? versions : [], exits });
      try {
        this.#guard(() => merge(versions, failure));
      } finally {
        this.#journal.merging(null);
      }
      if (exits > 0) this.#suspects.delete(versions[0] as string);
    };
    let failure = exitReason;
    if (exits < (versions.length > 1 ? 1 : maxExits)) {
      try {
        attempt(null);
        return;
      } catch (error) {
        if (error instanceof StoreError) throw error;
        failure = failedHere + String(error).replace(/\s+/g, " ").slice(0, 300);
      }
    }
    if (versions.length <= 1) {
      attempt(failure);
      return;
    }
    this.run(versions.slice(0, versions.length >> 1), merge);
    this.run(versions.slice(versions.length >> 1), merge);
  }
}
