/**
 * When a version is signed with an unknown key, asks the sender for the key's credential (the proof of its owner) and waits. A
 * slow link or a busy peer can delay the answer for long, and a broken connection loses it, so the question is repeated. A missing
 * answer proves nothing about the peer.
 */
import type { Address } from "../../../../../core/base/ids.ts";

/** The question is repeated after this long, doubled each time. */
const askAgainMs = 2000;
/** The total wait for a credential. For as long again it is not awaited, so that it does not delay the peer's other versions. */
export const proofWaitMs = 30_000;
/** The limit on remembered keys that peers did not prove. On overflow all are discarded, and are requested again. */
const maxUnprovenKeys = 4096;

export interface CredentialWaitOptions {
  /** A monotonic clock, in ms. */
  readonly nowMs: () => number;
  readonly isKnown: (keyId: string) => boolean;
  /** Asks a peer for the credentials of these keys. Call `learnt` when they arrive. */
  readonly ask: (peer: Address, keyIds: readonly string[]) => void;
}

export class CredentialWaits {
  readonly #options: CredentialWaitOptions;
  /** Until when a peer is not asked again for a key that it did not prove. */
  readonly #unproven = new Map<string, number>();
  readonly #wakeUps = new Set<() => void>();

  constructor(options: CredentialWaitOptions) {
    this.#options = options;
  }

  /** Resolves when all keys are known, or after `proofWaitMs`. */
  async fetch(peer: Address, keyIds: Iterable<string>): Promise<void> {
    const { nowMs, isKnown, ask } = this.#options;
    let wanted = [...keyIds].filter((id) => (this.#unproven.get(`${peer} ${id}`) ?? 0) <= nowMs());
    for (let ms = askAgainMs; wanted.length > 0 && ms < proofWaitMs; ms *= 2) {
      ask(peer, wanted);
      await this.#untilKnown(wanted, ms);
      wanted = wanted.filter((id) => !isKnown(id));
    }
    if (this.#unproven.size > maxUnprovenKeys) this.#unproven.clear();
    for (const id of wanted) this.#unproven.set(`${peer} ${id}`, nowMs() + proofWaitMs);
  }

  /** Call when new keys are known. */
  learnt(): void {
    for (const wakeUp of this.#wakeUps) wakeUp();
  }

  #untilKnown(keyIds: readonly string[], ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#wakeUps.delete(wakeUp);
        resolve();
      };
      const wakeUp = (): void => {
        if (keyIds.every(this.#options.isKnown)) end();
      };
      const timer = setTimeout(end, ms).unref();
      this.#wakeUps.add(wakeUp);
    });
  }
}
