/**
 * The last check before suspects are declared down. All members that have been suspect for a while are pinged together,
 * many times in quick succession. If one of them answers, the partition that cut them off is over, and the others get
 * more time too. Because all are declared down at the same moment, a partition hardly ever ends when only some of them
 * have been.
 */
import type { Now } from "../node/event.ts";
import type { Context } from "./context.ts";

/** Minimum time between two rounds of pings: a host's timers are no finer. */
const shortestGapMs = 10;
const questionsEach = 3;
/** Minimum pings in total, so that a lone suspect gets more of them: pings sent just before a partition ends are lost. */
const fewestQuestions = 15;

/** About how many members of a large cluster ping each of a few suspects. An answer to one reaches the others by gossip. */
const askers = 16;

export class FinalProbes {
  readonly #context: Context;
  /** The suspects being pinged. */
  readonly #slots: number[] = [];
  #decisionMs = Infinity;
  #nextMs = Infinity;
  #gapMs = 0;
  #perRound = 0;
  #turn = 0;
  #begunMs = 0;
  #begunShedding = false;

  constructor(context: Context) {
    this.#context = context;
  }

  get open(): boolean {
    return this.#slots.length > 0;
  }

  /** When the next pings or the decision are due. */
  get dueMs(): number {
    return Math.min(this.#nextMs, this.#decisionMs);
  }

  /** A copy of the list, for callers that release members while they go through it. */
  asked(): readonly number[] {
    return [...this.#slots];
  }

  has(slot: number): boolean {
    return this.#slots.includes(slot);
  }

  begin(now: Now, slots: readonly number[]): void {
    const { config, pace, sparesSilent } = this.#context;
    // A node that sheds work because of overload (`pace.ts`) pings once, and waits as long as for a probe.
    const lastWordMs = pace.sheds ? config.periodMs * pace.factor : config.lastWordMs;
    const rounds = pace.sheds || sparesSilent ? 1 : Math.floor(lastWordMs / shortestGapMs);
    this.#begunMs = now.monoMs;
    this.#begunShedding = pace.sheds;
    const questions = Math.max(fewestQuestions, slots.length * questionsEach);
    this.#slots.push(...slots);
    this.#decisionMs = now.monoMs + lastWordMs;
    this.#nextMs = now.monoMs;
    this.#gapMs = lastWordMs / Math.min(questions, rounds);
    this.#perRound = Math.min(slots.length, Math.ceil(questions / rounds));
    this.#turn = 0;
  }

  /** Whether missing answers prove nothing, because this node has become overloaded since the pings began, or hears nobody. */
  isVoid(now: Now): boolean {
    const { pace } = this.#context;
    if (this.isOver(now) && pace.seemsBlocked(now)) return true;
    return pace.lateMs >= this.#begunMs || (pace.sheds && !this.#begunShedding);
  }

  /** Whether the time is up. Suspects still on the list have not answered. */
  isOver(now: Now): boolean {
    return now.monoMs >= this.#decisionMs - 0.001;
  }

  /** Appends the slots to ping now to `out`. */
  questions(now: Now, out: number[]): void {
    if (now.monoMs < this.#nextMs - 0.001) return;
    const { isLarge, sparesSilent, memberList, probeRng } = this.#context;
    for (let i = 0; i < this.#perRound && this.open; i++) {
      const slot = this.#slots[this.#turn++ % this.#slots.length] as number;
      if (!(isLarge && sparesSilent) || probeRng.below(memberList.size) < askers) out.push(slot);
    }
    this.#nextMs = now.monoMs + this.#gapMs;
  }

  release(slot: number): void {
    const at = this.#slots.indexOf(slot);
    if (at >= 0) this.#slots.splice(at, 1);
  }
}
