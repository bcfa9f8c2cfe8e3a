/**
 * Nodes claim ranges of sequence numbers by a vote, which `cluster-numbers.ts` runs in the writer process. This file relays its
 * messages, and gives it a timer and the member list. It is idle if the schema has no sequences.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import type { AllocatorInput } from "../../../../../core/sequence/allocator.ts";
import type { AllocatorView } from "../../../../../core/sequence/peers.ts";
import type { RangeMessage } from "../../../../../core/wire/range-messages.ts";
import type { NodeParts } from "../net-requests.ts";
import { handOverMs } from "../../../../../core/sequence/succession.ts";
import { keepsMandate, type Mandate, standIn } from "../../../../../core/sequence/stand-in.ts";
import { SystemRng } from "../../../../base/process/random.ts";

/** Overflow policy: further messages are dropped, as if the network had lost them. */
const maxHeard = 16_384;
/** Changes of members come in bursts, and share a step. */
const gatherMs = 100;
const retryMs = 500;

export class RangeRelay {
  /** Null until the node has begun to join. */
  view: (away: readonly Address[]) => AllocatorView | null = () => null;
  /** What this thread needs to vote in place of a stalled writer process, as the writer last reported it. */
  mandate: Mandate | null = null;
  readonly #parts: NodeParts;
  readonly #send: (to: Address, message: RangeMessage) => void;
  readonly #heard: AllocatorInput["heard"][number][] = [];
  #away: readonly Address[] = [];
  #timer: NodeJS.Timeout | undefined;
  #dueMs = Infinity;
  #isRunning = false;
  /** Set once the node is stopping. */
  #left: (() => void) | null = null;
  #hasLeft = false;

  constructor(parts: NodeParts, send: (to: Address, message: RangeMessage) => void) {
    this.#send = send;
    this.#parts = parts;
  }

  heard(from: Address, message: RangeMessage): void {
    if (this.#heard.length >= maxHeard) return;
    this.#heard.push([from, message]);
    if (message.kind === "claim") this.#standIn(from, message);
    this.wake();
  }

  /** Votes on a peer's claim from this thread if the writer process, which normally votes, is stalled. */
  #standIn(from: Address, claim: RangeMessage<"claim">): void {
    const view = this.mandate && this.view(this.#away);
    if (!this.mandate || !view || !this.#parts.host?.replica.stallOf(view.self)) return;
    const answer = standIn(this.mandate, view, new SystemRng(), [from, claim]);
    if (answer === null) return;
    this.#heard.push([from, answer.reminder]);
    this.#send(from, answer.vote);
  }

  membersChanged(): void {
    if (this.#timer !== undefined) this.wake(gatherMs);
  }

  /** Hands this node's part in claims to the others. Call it before the leave is announced. */
  async leave(): Promise<void> {
    if (this.#timer !== undefined && this.view([]) !== null)
      await new Promise<void>((resolve) => {
        this.#left = resolve;
        setTimeout(resolve, handOverMs + retryMs).unref();
        this.wake();
      });
    this.#hasLeft = true;
  }

  wake(delayMs = 0): void {
    const dueMs = performance.now() + delayMs;
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#step(), delayMs).unref();
  }

  async #step(): Promise<void> {
    if (this.#isRunning || this.#hasLeft) return;
    const { store } = this.#parts;
    const view = this.view(this.#away);
    this.#dueMs = Infinity;
    if (view === null || store === null) return this.wake(gatherMs);
    this.#isRunning = true;
    if (!keepsMandate(view)) this.mandate = null;
    const answer = await store.call({
      type: "ranges",
      view: { ...view, isLeaving: this.#left !== null },
      heard: this.#heard.splice(0),
    });
    this.#isRunning = false;
    // The timer may have fired meanwhile.
    if (this.#dueMs < Infinity) this.#timer?.refresh();
    if (answer.type === "failed" && answer.code === "disk")
      this.#parts.storeFailures.note(performance.now(), answer.why);
    if (answer.type !== "ranges") return this.wake(retryMs);
    this.mandate = answer.mandate;
    this.#away = answer.away;
    for (const { chunks, summary } of answer.versions) this.#parts.host?.committed(chunks, summary);
    for (const [to, message] of answer.sends) this.#send(to, message);
    if (answer.hasLeft) this.#left?.();
    this.wake(answer.delayMs ?? Infinity);
  }
}
