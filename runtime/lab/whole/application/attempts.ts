/** Something that a client does again and again, and how it is going. */
import { sleep } from "../../os/builtins/timers.ts";
import { running } from "../../os/kernel/thread.ts";

const patienceUs = 2_000_000;

export class Attempts {
  #error: string | null = null;
  #beganUs = Infinity;

  /** That the present attempt takes long, or else why the last one failed; null if all is well. */
  get trouble(): string | null {
    return running().nowUs - this.#beganUs > patienceUs ? "no answer" : this.#error;
  }

  /** @param attempt fails by throwing */
  async repeat(everyMs: number, signal: AbortSignal, attempt: () => Promise<void>): Promise<void> {
    const { rng } = running();
    await sleep(rng.below(everyMs));
    while (!signal.aborted) {
      this.#beganUs = running().nowUs;
      this.#error = await attempt().then(
        () => null,
        (error: Error) => error.message,
      );
      this.#beganUs = Infinity;
      await sleep(everyMs * (0.75 + rng.unit() / 2));
    }
  }
}
