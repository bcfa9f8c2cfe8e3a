/** Drives `Waits` for a real or a simulated node: carries out its effects, and tells each caller how its wait has ended. */
import { assert } from "../base/assert.ts";
import type { ActorId, Address } from "../base/ids.ts";
import type { MajorityCheck } from "./majority-checks.ts";
import type { WaitEffect, WaitMessage, WaitResult } from "./port.ts";
import { type WaitRequest, Waits, type WaitsOptions } from "./waits.ts";

export interface WaitHost extends WaitsOptions {
  nowMs(): number;
  send(to: Address, message: WaitMessage): void;
  /** The host must call `timer` with the token when the delay is over. */
  setTimer(token: number, delayMs: number): void;
  hurry(): void;
}

type Done = (result: WaitResult) => void;

export class WaitDriver {
  readonly machine: Waits;
  readonly #host: WaitHost;
  readonly #done = new Map<number, Done>();

  constructor(host: WaitHost) {
    this.machine = new Waits(host);
    this.#host = host;
  }

  wait(request: WaitRequest, done: Done): void {
    this.#run((nowMs, out) => this.#done.set(this.machine.begin(nowMs, request, out), done));
  }

  checkMajority(check: MajorityCheck, done: Done): void {
    this.#run((nowMs, out) => this.#done.set(this.machine.checkMajority(nowMs, check, out), done));
  }

  heard(from: Address, message: WaitMessage): void {
    this.#run((nowMs, out) => this.machine.message(nowMs, from, message, out));
  }

  moved(actor: ActorId | null): void {
    this.#run((nowMs, out) => this.machine.moved(nowMs, actor, out));
  }

  stalled(): void {
    this.#run((nowMs, out) => this.machine.stalled(nowMs, out));
  }

  timer(token: number): void {
    this.#run((nowMs, out) => this.machine.timer(nowMs, token, out));
  }

  #run(work: (nowMs: number, out: WaitEffect[]) => void): void {
    const out: WaitEffect[] = [];
    work(this.#host.nowMs(), out);
    for (const effect of out) {
      if (effect.type === "send") this.#host.send(effect.to, effect.message);
      else if (effect.type === "timer") this.#host.setTimer(effect.token, effect.delayMs);
      else if (effect.type === "hurry") this.#host.hurry();
      else {
        const done = this.#done.get(effect.id);
        assert(done !== undefined, "a wait ends once");
        this.#done.delete(effect.id);
        done(effect.result);
      }
    }
  }
}
