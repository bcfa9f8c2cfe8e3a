/** Indexes by actor the requests that wait for a version to arrive on this node, to find them quickly when versions are applied. */
import type { ActorId } from "../base/ids.ts";

export interface Awaited {
  readonly actor: ActorId;
  readonly version: number;
}

/** The limit on concurrent waits; more are refused. */
export const maxWaits = 65_536;

export class VersionWaits<Wait extends Awaited> {
  readonly #holds: (actor: ActorId, version: number) => boolean;
  readonly #waits = new Map<ActorId, Set<Wait>>();
  #size = 0;

  constructor(holds: (actor: ActorId, version: number) => boolean) {
    this.#holds = holds;
  }

  get size(): number {
    return this.#size;
  }

  /** Adds the wait, unless its version is already here or there are too many waits. */
  add(wait: Wait): "here" | "waits" | "full" {
    if (this.#holds(wait.actor, wait.version)) return "here";
    if (this.#size >= maxWaits) return "full";
    this.#waits.set(wait.actor, (this.#waits.get(wait.actor) ?? new Set<Wait>()).add(wait));
    this.#size++;
    return "waits";
  }

  remove(wait: Wait): void {
    const waits = this.#waits.get(wait.actor);
    if (waits?.delete(wait) !== true) return;
    this.#size--;
    if (waits.size === 0) this.#waits.delete(wait.actor);
  }

  /**
   * Removes and returns the waits whose version has arrived.
   * @param actor the actor to check; null for all actors
   */
  takeMet(actor: ActorId | null): Wait[] {
    return this.take(actor, (wait) => this.#holds(wait.actor, wait.version));
  }

  take(actor: ActorId | null, which: (wait: Wait) => boolean): Wait[] {
    const taken: Wait[] = [];
    for (const waits of actor === null ? this.#waits.values() : [this.#waits.get(actor)]) {
      for (const wait of waits ?? []) if (which(wait)) taken.push(wait);
    }
    for (const wait of taken) this.remove(wait);
    return taken;
  }
}
