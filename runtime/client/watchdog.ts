/** Times out the client's wait for a response, because a node can hang, and a connection can die, without any error. */

export interface Patience {
  /** How long both the response and `probe` may stay without an answer. 0 turns the watchdog off. */
  readonly stallMs: number;
  /** How long the response may be silent although the node answers probes. */
  readonly limitMs: number;
  /** Distinguishes a slow request from a hung node. Null if only `limitMs` applies. */
  readonly probe: (() => Promise<unknown>) | null;
}

/** Ticks are counted instead of time, so that a blocked or suspended program does not blame the node. */
const ticksOfStall = 10;
const ticksBeforeProbe = 3;

/** Settles as `waiting` does, unless a timeout expires first. @param stalled returns the error to throw then. */
export function watched<T>(
  waiting: Promise<T>,
  { stallMs, limitMs, probe }: Patience,
  stalled: () => unknown,
): Promise<T> {
  if (stallMs === 0) return waiting;
  const tickMs = stallMs / ticksOfStall;
  let silent = 0;
  let unheard = 0;
  let isProbing = false;
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      if (++silent * tickMs >= limitMs || (probe !== null && ++unheard >= ticksOfStall)) {
        clearInterval(timer);
        reject(stalled());
      } else if (probe !== null && unheard >= ticksBeforeProbe && !isProbing) {
        isProbing = true;
        void probe()
          .then(() => (unheard = 0), ignore)
          .then(() => (isProbing = false));
      }
    }, tickMs);
    void waiting.then(resolve, reject).then(() => clearInterval(timer));
  });
}

function ignore(): void {}
