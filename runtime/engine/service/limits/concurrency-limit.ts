/**
 * Limits the number of concurrent requests. A request over the limit is refused at once, not queued. If a node has
 * several API processes, each also counts the requests that the others report (`front/common/shared-limits.ts`).
 */
import { ServiceError } from "../node-service.ts";

/** `isNear` is true from an eighth of the limit upward. */
const nearPart = 8;
/** The limit while memory is short. So few requests use too little memory to matter. */
const loweredMax = 100;

export class ConcurrencyLimit {
  readonly #max: number;
  readonly #what: string;
  #inside = 0;
  /** Requests running in the node's other processes. */
  elsewhere = 0;
  /** Set for live streams while the node is short of memory. */
  isLowered = false;
  /** Called whenever a request enters or leaves. */
  changed: () => void = () => {};

  /** @param what follows "too many" in the refusal */
  constructor(max: number, what: string) {
    this.#max = max;
    this.#what = what;
  }

  get inside(): number {
    return this.#inside;
  }

  get isFull(): boolean {
    return this.#inside + this.elsewhere >= this.#max;
  }

  /** Whether the count is high enough that the other processes must learn of changes at once. */
  get isNear(): boolean {
    return (this.#inside + this.elsewhere) * nearPart >= this.#max;
  }

  /** Each call must be followed by one `leave`. @throws ServiceError */
  enter(): void {
    if (this.isFull) {
      throw new ServiceError("overloaded", `too many ${this.#what}: the limit is ${this.#max}`, {
        hint: "try again in a moment",
      });
    }
    if (this.isLowered && this.#inside + this.elsewhere >= loweredMax) {
      const why = `the node is close to its memory limit (limits.memory) and accepts no more live streams`;
      throw new ServiceError("overloaded", why, {
        hint: "try again later, or raise limits.memory",
      });
    }
    this.#inside++;
    this.changed();
  }

  leave(): void {
    this.#inside--;
    this.changed();
  }
}
