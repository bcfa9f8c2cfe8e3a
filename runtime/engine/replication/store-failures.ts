/**
 * Logs that the store cannot write data from peers or clients, as with a full disk: when that starts, when the reason
 * changes, every minute while it lasts, and when it ends.
 */

const againMs = 60_000;

export interface FailureWords {
  readonly failing: string;
  readonly over: string;
}

export const ofPeers: FailureWords = {
  failing: "could not store changes from peers; retrying",
  over: "changes from peers can be stored again",
};

export const ofClients: FailureWords = {
  failing: "could not store a client transaction",
  over: "client transactions can be stored again",
};

export class StoreFailures {
  readonly #log: (level: "error" | "info", message: string, fields: object) => void;
  readonly #state: (why: string | null) => void;
  readonly #words: FailureWords;
  #why: string | null = null;
  #reportedMs = 0;

  /** @param state called with each failure, and with null when failures end */
  constructor(
    log: (level: "error" | "info", message: string, fields: object) => void,
    state: (why: string | null) => void,
    words: FailureWords,
  ) {
    this.#log = log;
    this.#state = state;
    this.#words = words;
  }

  /** @param why null if the write succeeded */
  note(nowMs: number, why: string | null): void {
    if (why === null) {
      if (this.#why !== null) this.#log("info", this.#words.over, {});
    } else if (this.#why !== why || nowMs - this.#reportedMs >= againMs) {
      this.#log("error", this.#words.failing, { why });
      this.#reportedMs = nowMs;
    }
    if (this.#why === null && why === null) return;
    this.#why = why;
    this.#state(why);
  }
}
