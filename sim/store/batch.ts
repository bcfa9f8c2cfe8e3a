/** Builds the result of one call of a memory store's `receive`: what became of each version that arrived. */
import type { ActorId } from "../../core/base/ids.ts";
import { emptySummary } from "../../core/crdt/state-summary.ts";
import type { ReceiveOutcome, StoreSummary, VersionOutcome } from "../../core/node/store.ts";
import type { BufferedVersion } from "./version-log.ts";

export class Batch implements ReceiveOutcome {
  versions: VersionOutcome[] = [];
  late?: readonly VersionOutcome[];
  farFuture = 0;
  summary: StoreSummary = emptySummary;
  // Private, because this object is returned as the outcome and must show only that interface's fields.
  #touched: BufferedVersion[] | null = null;

  /** The partial versions that received chunks, in order of their first chunk. */
  get touched(): readonly BufferedVersion[] {
    return this.#touched ?? [];
  }

  touch(partial: BufferedVersion): void {
    (this.#touched ??= []).push(partial);
  }

  /** Adds an outcome. Usually there is only one, and an array literal takes a third of the memory that `push` would. */
  say(outcome: VersionOutcome): void {
    if (this.versions.length === 0) this.versions = [outcome];
    else this.versions.push(outcome);
  }

  /** Reports versions released from quarantine: updates those that came in this batch, and lists the rest in `late`. */
  released(versions: readonly VersionOutcome[]): void {
    const late = new Set(versions);
    this.versions = this.versions.map((one) => {
      if (one.type !== "quarantined") return one;
      const isSame = ({ actor, version }: VersionOutcome): boolean =>
        actor === one.actor && version === one.version;
      const now = versions.find(isSame) ?? one;
      late.delete(now);
      return now;
    });
    if (late.size > 0) this.late = [...late];
  }

  /** Reports a version as already held, once for a run of its chunks. */
  known(actor: ActorId, version: number): void {
    const last = this.versions.at(-1);
    if (last?.actor === actor && last.version === version) return;
    this.versions.push({ type: "known", actor, version });
  }

  finish(summary: StoreSummary): ReceiveOutcome {
    this.summary = summary;
    return this;
  }
}
