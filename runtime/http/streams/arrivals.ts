/**
 * Tells whether connections keep coming. Node.js accepts one in each turn of the event loop, so a client behind a crowd
 * waits as many turns as the crowd is large. Work that can wait keeps those turns short.
 */
export class Arrivals {
  #count = 0;

  /** Call for each connection that is accepted. */
  note(): void {
    this.#count++;
  }

  /** @returns a function that tells whether one has come since its last call. */
  watch(): () => boolean {
    let seen = this.#count;
    return () => {
      const before = seen;
      seen = this.#count;
      return seen > before;
    };
  }
}
