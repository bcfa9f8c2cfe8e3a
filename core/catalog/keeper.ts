/**
 * The state machine that keeps the service catalog correct while nodes die, return and are replaced. It sends no messages: it
 * reads the replicated tables and the member list, and has its host write. The host starts it once the node is ready, and tells it
 * then of every node, and of every entry (instance or check) and removal (record of a deregistration) under its own name.
 */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { Owner, type OwnerOptions } from "./owner.ts";
import { Reaper } from "./reaper.ts";
import type { KeeperEffect } from "./view.ts";

/** An event says only where to look: the view already shows the change. */
export type KeeperEvent =
  /** Any row with this node's name has changed, in any of the tables. */
  | { readonly type: "node"; readonly node: string }
  /** A local registration has changed, or a row under this node's name. */
  | { readonly type: "entry"; readonly key: string }
  /** A removal under this node's name has come or gone. */
  | { readonly type: "removal"; readonly registration: string }
  | { readonly type: "member"; readonly address: Address }
  | { readonly type: "timer"; readonly token: number }
  | { readonly type: "written"; readonly id: number; readonly ok: boolean };

export interface KeeperOptions extends Omit<OwnerOptions, "nextId"> {
  readonly rng: Rng;
}

export class Keeper {
  readonly #owner: Owner;
  readonly #reaper: Reaper;
  #lastId = 0;

  constructor(options: KeeperOptions) {
    const shared = { ...options, nextId: () => ++this.#lastId };
    this.#owner = new Owner(shared);
    this.#reaper = new Reaper(shared, options.rng);
  }

  /** The living member that holds this node's name. While there is one, the host refuses registrations. */
  get rival(): Address | null {
    return this.#owner.rival;
  }

  /** Whether the host may write rows under this node's name. If not, the machine writes them when it may. */
  get hasName(): boolean {
    return this.#owner.hasName;
  }

  handle(event: KeeperEvent, out: KeeperEffect[]): void {
    switch (event.type) {
      case "node":
        this.#reaper.nodeChanged(event.node, out);
        break;
      case "entry":
        this.#owner.entryChanged(event.key);
        break;
      case "removal":
        this.#owner.removalChanged(event.registration, out);
        break;
      case "member":
        this.#reaper.memberChanged(event.address, out);
        break;
      case "timer":
        this.#owner.timer(event.token, out);
        this.#reaper.timer(event.token, out);
        break;
      case "written":
        this.#owner.written(event.id, event.ok, out);
        break;
      default:
        unreachable(event);
    }
    this.#owner.settle(out);
  }
}
