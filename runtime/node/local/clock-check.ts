/** Holds clients' writes while the peers are first asked for their time, after a start or a jump of this host's clock (HL14). */
import { JumpDetector } from "../../../core/clock/jump-detector.ts";
import { maxDecidingMs } from "../../../core/clock/peer-clocks.ts";
import { endsWithin } from "../../base/process/ends-within.ts";

export class ClockCheck {
  readonly #decided: () => Promise<void>;
  /** The network thread looks for jumps only once a second, and a write may come sooner. */
  readonly #jumps = new JumpDetector();
  #pending: Promise<void> | null = null;

  /** @param decided resolves when the network thread has reported what the peers have said */
  constructor(decided: () => Promise<void>) {
    this.#decided = decided;
    this.#hasJumped();
  }

  /** What a write must wait for now; null if nothing. It never rejects. */
  pending(): Promise<void> | null {
    if (this.#hasJumped()) this.begin();
    return this.#pending;
  }

  begin(): void {
    const end = (): void => {
      if (this.#pending === pending) this.#pending = null;
    };
    const pending: Promise<void> = endsWithin(this.#decided(), maxDecidingMs).then(end, end);
    this.#pending = pending;
  }

  #hasJumped(): boolean {
    return this.#jumps.hasJumped(performance.now(), Date.now());
  }
}
