/**
 * Tells which transactions of a node's history its database lacks. The history outlives a restore or a reseed, which may have
 * discarded them. A revert that replayed such a transaction would bring its values back.
 */
import { nodePrefixOf } from "../../../core/node/region.ts";
import type { VersionName } from "../../../core/wire/changes.ts";
import { ServiceError } from "../service/node-service.ts";

export interface VersionHolder {
  /** The actor under which the node writes now. */
  readonly actor: () => string;
  /** Why the node has no complete copy of the data; null if it has one. */
  readonly unreadable: () => string | null;
  waitApplied(actor: string, version: number, timeoutMs: number): Promise<boolean>;
}

/** Use one for each search, and give it each actor's transactions with the newest first. */
export class DiscardedWrites {
  readonly #node: VersionHolder;
  readonly #present: string;
  /** For each former actor, the last of its recorded versions that the database has. */
  readonly #heads = new Map<string, number>();

  constructor(node: VersionHolder) {
    this.#node = node;
    this.#present = nodePrefixOf(node.actor());
  }

  /** @throws ServiceError if the node may yet get the transaction back from its peers */
  async has({ actor, version }: VersionName): Promise<boolean> {
    // A node whose database is replaced takes a new actor, so it has all versions of the present one.
    if (nodePrefixOf(actor) === this.#present) return false;
    const head = this.#heads.get(actor) ?? (await this.#lastHeld(actor, version));
    this.#heads.set(actor, head);
    return version > head;
  }

  /** Searches by bisection, since a node applies an actor's versions in order. */
  async #lastHeld(actor: string, newest: number): Promise<number> {
    const unreadable = this.#node.unreadable();
    let [held, lacking] = [0, newest + 1];
    for (let version = newest; version > held; version = Math.floor((held + lacking) / 2)) {
      if (await this.#node.waitApplied(actor, version, 0)) held = version;
      else lacking = version;
    }
    if (held < newest && unreadable !== null) throw new ServiceError("shutting_down", unreadable);
    return held;
  }
}
