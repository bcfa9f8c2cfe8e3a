/**
 * Finds out whether this node's wall clock is wrong, by asking peers for their time (Cristian, Distributed Computing 3,
 * 1989). A peer has read its clock between the question and the answer, so a delay can hide a difference, but never
 * feign one.
 *
 * A round usually asks a few peers. If they differ from this node, the next asks many, and only such a round decides.
 */
import type { Address } from "../base/ids.ts";
import type { ClockMessage } from "../wire/clock-messages.ts";
import { defaultDriftMs } from "./hybrid-clock.ts";
import { JumpDetector } from "./jump-detector.ts";

/** A smaller difference between clocks is ignored: within the drift bound, timestamps follow the fastest clock. */
const farMs = defaultDriftMs + 1000;
const fewPeers = 3;
const manyPeers = 30;
const roundMs = 2000;
/** The longest time for a decision: two rounds in which a peer does not answer, each ended by a tick. */
export const maxDecidingMs = 2 * (roundMs + 1000);
/** The time between rounds while nothing is amiss. A jump of this node's clock begins one at once. */
const pauseMs = 60_000;

interface Clocks {
  readonly monoMs: number;
  readonly wallMs: number;
}

export interface PeerClocksHost {
  /** The other members that are alive. */
  peers(): readonly Address[];
  reachesMajority(): boolean;
  send(to: Address, message: ClockMessage): void;
}

export interface ClockOffset {
  /** How far this node's clock is ahead of its peers'; negative if it is behind. */
  readonly ms: number;
  /** Whether this clock is known to be the wrong one. Two nodes cannot tell, nor can a minority of the cluster. */
  readonly isOutvoted: boolean;
}

interface Round {
  readonly id: number;
  readonly beganMs: number;
  readonly asked: ReadonlySet<Address>;
  /** Whether it asks all peers, or as many as any round does. */
  readonly decides: boolean;
  /** By peer, a lower bound on the clocks' difference in ms: positive if this clock is ahead, 0 if they may be near each other. */
  readonly answers: Map<Address, number>;
}

export class PeerClocks {
  readonly #host: PeerClocksHost;
  readonly #jumps = new JumpDetector();
  #round: Round | null = null;
  #lastId = 0;
  #lastAsked = 0;
  #dueMs = 0;
  #isInDoubt = false;
  /** Whether a round has judged the clock since its last jump, and since more peers have appeared. */
  #isDecided = false;
  #offset: ClockOffset | null = null;

  constructor(host: PeerClocksHost) {
    this.#host = host;
  }

  /** Null unless most peers agree on another time. */
  get offset(): ClockOffset | null {
    return this.#offset;
  }

  /** Whether peers are being asked about a clock that none has judged yet. A node without peers asks nobody. */
  get isDeciding(): boolean {
    return (
      !this.#isDecided && (this.#round === null ? this.#isInDoubt : this.#round.asked.size > 0)
    );
  }

  /** Call about once a second. */
  tick(now: Clocks): void {
    this.#noticeJump(now);
    if (this.#round !== null && now.monoMs - this.#round.beganMs >= roundMs) this.#end(this.#round);
    if (this.#round === null && now.monoMs >= this.#dueMs) this.#begin(now);
  }

  /** Call when a member has come or gone. A node that starts should not write for long before it has asked. */
  membersChanged(now: Clocks): void {
    if (this.#lastAsked >= fewPeers || this.#host.peers().length <= this.#lastAsked) return;
    this.#noticeJump(now);
    this.#isDecided = false;
    this.#begin(now);
  }

  heard(now: Clocks, from: Address, message: ClockMessage): void {
    if (message.kind === "askTime") {
      const wallMs = Math.max(0, Math.floor(now.wallMs));
      return this.#host.send(from, { kind: "time", id: message.id, wallMs });
    }
    this.#noticeJump(now);
    const round = this.#round;
    if (round?.id !== message.id || !round.asked.has(from)) return;
    const mostMs = now.wallMs - message.wallMs;
    const leastMs = mostMs - (now.monoMs - round.beganMs);
    round.answers.set(from, leastMs > farMs ? leastMs : mostMs < -farMs ? mostMs : 0);
    if (round.answers.size < round.asked.size) return;
    this.#end(round);
    if (this.#isInDoubt && !round.decides) this.#begin(now);
  }

  /** What was measured against the clock before a jump says nothing about it now. */
  #noticeJump({ monoMs, wallMs }: Clocks): void {
    if (!this.#jumps.hasJumped(monoMs, wallMs)) return;
    this.#round = this.#offset = null;
    this.#isDecided = false;
    this.#dueMs = monoMs;
  }

  #begin({ monoMs, wallMs }: Clocks): void {
    const peers = this.#host.peers();
    const count = Math.min(peers.length, this.#isInDoubt ? manyPeers : fewPeers);
    // The clock's last digits spread the nodes' questions over the cluster.
    const first = Math.abs(Math.floor(wallMs));
    const asked = new Set(
      Array.from({ length: count }, (_, i) => peers[(first + i) % peers.length] as Address),
    );
    const decides = this.#isInDoubt || count === peers.length;
    const id = ++this.#lastId;
    this.#round = { id, beganMs: monoMs, asked, decides, answers: new Map() };
    this.#lastAsked = count;
    for (const peer of asked) this.#host.send(peer, { kind: "askTime", id });
  }

  #end({ beganMs, asked, decides, answers }: Round): void {
    this.#round = null;
    const agreed = largestAgreement([...answers.values()].filter((ms) => ms !== 0));
    // A peer that does not answer, as those of earlier releases do not, counts for this node's clock.
    this.#isInDoubt = agreed.length > asked.size / 2;
    this.#dueMs = beganMs + (this.#isInDoubt ? roundMs : pauseMs);
    this.#isDecided ||= decides || !this.#isInDoubt;
    if (!this.#isInDoubt) this.#offset = null;
    else if (decides) {
      const isOutvoted = agreed.length > (asked.size + 1) / 2 && this.#host.reachesMajority();
      this.#offset = { ms: agreed[agreed.length >> 1] as number, isOutvoted };
    }
  }
}

/** The largest group of offsets that are near each other, ascending. */
function largestAgreement(offsets: readonly number[]): readonly number[] {
  const sorted = offsets.toSorted((a, b) => a - b);
  const groups = sorted.map((least) => sorted.filter((ms) => ms >= least && ms - least <= farMs));
  return groups.reduce((largest, group) => (group.length > largest.length ? group : largest), []);
}
