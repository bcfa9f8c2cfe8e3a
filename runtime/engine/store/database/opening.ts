/**
 * Decides, on opening a file, which actor and node ids to write under, and whether other nodes may be running from copies of it.
 * Two nodes that wrote as one actor would give different transactions the same version number.
 */
import { markCopied } from "./complete.ts";
import type { Engine } from "./engine.ts";
import { mayBeImage, type Renewal, type RenewalOptions, renew, renewalOf } from "./renewal.ts";
import { type StoredOpening, type StoredState, writeOpening } from "./stored-state.ts";

export class Opening {
  readonly #engine: Engine;
  /** Which id the store replaced, and why; null if it kept the file's ids. */
  readonly renewal: Renewal | null;
  /** How the file was last opened; null if it had another identity then. */
  readonly #before: StoredOpening | null;
  #now: StoredOpening;

  /**
   * Records the opening in the file, so an unwritable file fails at once.
   * @throws StoreOpenError
   */
  constructor(
    engine: Engine,
    state: StoredState,
    options: RenewalOptions & Pick<StoredOpening, "durable">,
  ) {
    this.#engine = engine;
    const { bootId, place, durable } = options;
    const renewal = renewalOf(state, options);
    if (renewal?.why === "copy") markCopied(engine);
    if (renewal !== null) renew(engine, renewal, { ...options, renew: renewal.what });
    this.renewal = renewal;
    this.#before = renewal === null ? state.opened : null;
    this.#now = { backup: false, bootId, place, address: state.opened.address, durable };
    // If the file may be a disk image, the old record is kept until `settle`, so that the check is repeated after a
    // restart.
    this.#write(this.mayBeImage ? { ...state.opened, durable } : this.#now);
  }

  #write(opening: StoredOpening): void {
    writeOpening(this.#engine.statements, opening);
  }

  /** Whether the file may be one of several disk images, so that another node may write as the same actor. */
  get mayBeImage(): boolean {
    return this.#before !== null && mayBeImage(this.#before, this.#now);
  }

  /** The node's address before this opening; "" if unknown. */
  get addressBefore(): string {
    return this.#before?.address ?? "";
  }

  /** Records that no other node uses this actor id, and that peers reach this node at `address`. */
  settle(address: string): void {
    this.#now = { ...this.#now, address };
    this.#write(this.#now);
  }
}
