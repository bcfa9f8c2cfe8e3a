/** Repeatedly asks the host for a snapshot once the node has missed a purge and must be rebuilt. */
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import type { PurgerOptions } from "./context.ts";

const everyMs = 1000;
/**
 * The members that are ahead may be gone, or may need a snapshot themselves. After this long, any member that is not
 * behind is accepted: its snapshot lets the node restart and check again.
 */
const anySenderMs = 15_000;
const maxSenders = 16;

export interface SnapshotSources {
  /** The members that are ahead, and the latest era (purge round) that a snapshot may have. */
  readonly ahead: () => { readonly peers: readonly Address[]; readonly era: number };
  /** Whether a member is known not to be behind this node. If not, it is asked. */
  readonly isLevel: (now: Now, member: Address, out: Effect[]) => boolean;
}

export class SnapshotRequest {
  readonly #options: PurgerOptions;
  readonly #sources: SnapshotSources;
  readonly #timer: TimerSlot;
  #sinceMs = Infinity;

  constructor(options: PurgerOptions, sources: SnapshotSources) {
    this.#options = options;
    this.#sources = sources;
    this.#timer = new TimerSlot(options.ids);
  }

  askAfter(now: Now, delayMs: number, out: Effect[]): void {
    this.#timer.arm(now.monoMs, delayMs, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#timer.take(token)) this.ask(now, out);
  }

  ask(now: Now, out: Effect[]): void {
    this.#sinceMs = Math.min(this.#sinceMs, now.monoMs);
    const { peers, era } = this.#sources.ahead();
    const all =
      now.monoMs - this.#sinceMs < anySenderMs ? peers : this.#withOthers(now, peers, out);
    out.push({ type: "outdated", peers: all, era });
    this.askAfter(now, everyMs, out);
  }

  /** The members that may send a snapshot, starting with a random one. */
  #withOthers(now: Now, ahead: readonly Address[], out: Effect[]): Address[] {
    const { members, rng } = this.#options;
    const others = members
      .alivePeers()
      .slice(0, maxSenders)
      .map(({ address }) => address)
      .filter((address) => this.#sources.isLevel(now, address, out));
    const all = [...new Set([...ahead, ...others])];
    return [...all.splice(rng.below(all.length)), ...all];
  }
}
