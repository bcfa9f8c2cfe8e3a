/**
 * The arguments with which a simulated host calls its program's handler. All nodes share them, and they are refilled for each
 * call. That is safe because only one handler runs at a time, and it leaves `out` and `answers` empty.
 */
import { emptyList } from "../../core/base/arrays.ts";
import { assert } from "../../core/base/assert.ts";
import { type Address, address } from "../../core/base/ids.ts";
import type { Effect, Event, Now, Plane } from "../../core/node/event.ts";
import type { WallClock } from "./wall-clock.ts";

interface MessageEvent {
  type: "message";
  from: Address;
  plane: Plane;
  bytes: Uint8Array;
  more: boolean;
}

interface TimerEvent {
  type: "timer";
  token: number;
}

/** The time of a handler call. The wall clock is read lazily, since few handlers need it. */
class HandlerNow implements Now {
  monoMs = 0;
  #nowUs = 0;
  #clock: WallClock | null = null;

  set(nowUs: number, clock: WallClock): void {
    this.monoMs = clock.monotonicMs(nowUs);
    this.#nowUs = nowUs;
    this.#clock = clock;
  }

  get wallMs(): number {
    assert(this.#clock !== null, "a handler has a clock");
    return this.#clock.read(this.#nowUs);
  }
}

export const out: Effect[] = [];
export const answers: Event[] = [];
export const now = new HandlerNow();
export const message: MessageEvent = {
  type: "message",
  from: address(""),
  plane: "swim",
  bytes: new Uint8Array(0),
  more: false,
};
export const timer: TimerEvent = { type: "timer", token: 0 };

/** Discards the effects left by a handler that threw or was aborted. */
export function discardEffects(): void {
  emptyList(out);
  emptyList(answers);
}
