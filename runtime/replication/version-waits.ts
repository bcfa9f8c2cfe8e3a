/** Waits for versions to be applied here, for this node's clients and for peers on behalf of theirs. */
import type { ActorId } from "../../core/base/ids.ts";

interface Wait {
  readonly version: number;
  readonly applied: () => void;
  readonly untilMs: number;
}

/** Most concurrent waits; more are refused. */
const maxWaits = 65_536;

export class VersionWaits {
  readonly #holds: (actor: ActorId, version: number) => boolean;
  readonly #waits = new Map<ActorId, Wait[]>();
  #size = 0;

  constructor(holds: (actor: ActorId, version: number) => boolean) {
    this.#holds = holds;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Calls `applied` when the version is here, perhaps at once. `sweep` drops the wait after `untilMs`. False if too
   * many wait.
   */
  add(actor: ActorId, version: number, untilMs: number, applied: () => void): boolean {
    if (this.#holds(actor, version)) {
      applied();
      return true;
    }
    if (this.#size >= maxWaits) return false;
    const waits = this.#waits.get(actor);
    if (waits === undefined) this.#waits.set(actor, [{ version, applied, untilMs }]);
    else waits.push({ version, applied, untilMs });
    this.#size++;
    return true;
  }

  /** Call when versions of this author were applied. */
  moved(actor: ActorId): void {
    const waits = this.#waits.get(actor);
    if (waits === undefined) return;
    const ready = waits.filter(({ version }) => this.#holds(actor, version));
    if (ready.length === 0) return;
    this.#keep(
      actor,
      waits.filter((wait) => !ready.includes(wait)),
      waits.length,
    );
    for (const { applied } of ready) applied();
  }

  /** Drops expired waits. */
  sweep(nowMs: number): void {
    for (const [actor, waits] of this.#waits) {
      const left = waits.filter(({ untilMs }) => untilMs > nowMs);
      if (left.length < waits.length) this.#keep(actor, left, waits.length);
    }
  }

  #keep(actor: ActorId, left: Wait[], before: number): void {
    this.#size -= before - left.length;
    if (left.length === 0) this.#waits.delete(actor);
    else this.#waits.set(actor, left);
  }
}
