/** A host that runs the membership protocol alone. Its work takes no virtual time. */
import { assert } from "../../../core/base/assert.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { Effect, Event, Notice, Now } from "../../../core/node/event.ts";
import { timerOf, timerPeriod, timerProbe, timerSuspicion } from "../../../core/swim/context.ts";
import type { Identity } from "../../../core/swim/identity.ts";
import type { Membership } from "../../../core/swim/membership.ts";
import { Host } from "../../host/host.ts";
import { epochWallMs, WallClock } from "../../host/wall-clock.ts";
import type { HostWorld } from "../../host/world-port.ts";

export interface LabWorld extends HostWorld {
  noticed(node: LabNode, notice: Notice): void;
}

/** A clock that returns the time since the run began. */
const trueClock = new WallClock(-epochWallMs, 0);

/**
 * The activity bit of a timer. The protocol period and its probe timeout share one; every other timer has its own. A
 * suspicion timeout has none: it only marks the member down locally, and other activities spread the news.
 */
function activityOf(token: number): number {
  const timer = timerOf(token);
  if (timer === timerSuspicion) return 0;
  return 1 << (timer === timerProbe ? timerPeriod : timer);
}

export class LabNode extends Host {
  identity: Identity;
  membership: Membership | null = null;
  /** The members that it remembers from an earlier process when it boots. */
  remembered: readonly Address[] = [];
  override slowFactor = 0;
  readonly #world: LabWorld;
  /** Whether, while blocked, an activity that sends stalls until its message has left. */
  #stalls = false;
  /** A bit mask of the activities stalled on a send, and their timers that are due. */
  #stuck = 0;
  readonly #lateTimers: number[] = [];

  constructor(world: LabWorld, n: number, identity: Identity) {
    super(world, n, trueClock);
    this.#world = world;
    this.identity = identity;
  }

  get paused(): boolean {
    return this.runState === "paused";
  }

  run(membership: Membership): void {
    this.boot++;
    this.membership = membership;
    this.launch({ handle: (now, event, out) => this.#handle(membership, now, event, out) });
  }

  /** Calls the membership at once, as an operator or a test would. */
  call(action: (now: Now, out: Effect[], membership: Membership) => void): void {
    const { membership } = this;
    assert(membership !== null, "only a running node acts");
    this.act((now, out) => action(now, out, membership));
  }

  stop(): void {
    this.runState = "crashed";
    this.membership?.dispose();
    this.membership = null;
    this.#unstall();
    this.halt();
  }

  override block(stalls = false): void {
    super.block();
    this.#stalls = stalls;
  }

  override unblock(lateFirst = false): void {
    const late = this.#unstall();
    if (lateFirst && !this.paused) {
      this.sender.unblock(this.#world.kernel.nowUs);
      for (const token of late.splice(0)) this.handle({ type: "timer", token }, 0);
    }
    super.unblock();
    for (const token of late) if (this.up) this.timerDue(token);
  }

  protected carryOut(effect: Effect): void {
    assert(effect.type === "notify", "membership emits only messages, timers and notices");
    this.#world.noticed(this, effect.notice);
  }

  protected broke(error: unknown): void {
    throw error;
  }

  /** @returns the timers that have waited */
  #unstall(): number[] {
    this.#stalls = false;
    this.#stuck = 0;
    return this.#lateTimers.splice(0);
  }

  #handle(membership: Membership, now: Now, event: Event, out: Effect[]): void {
    if (event.type === "message") membership.message(now, event.from, event.bytes, out);
    else if (event.type === "unreachable") membership.unreachable(now, event.to, out);
    else if (event.type === "timer") this.#timer(membership, now, event.token, out);
  }

  #timer(membership: Membership, now: Now, token: number, out: Effect[]): void {
    if (this.#stalls && (this.#stuck & activityOf(token)) !== 0) {
      this.#lateTimers.push(token);
      return;
    }
    membership.timer(now, token, out);
    if (this.#stalls && out.some(({ type }) => type === "send")) this.#stuck |= activityOf(token);
  }
}
