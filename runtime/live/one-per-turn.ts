/** Makes calls in order, one in each turn of the event loop, so that messages that come later need not wait for all. */
export class OnePerTurn {
  readonly #waiting = new Set<() => void>();
  #next: NodeJS.Immediate | null = null;

  add(call: () => void): void {
    this.#waiting.add(call);
    if (this.#next === null) this.#turn();
  }

  stop(): void {
    this.#waiting.clear();
  }

  #turn(): void {
    const [call] = this.#waiting;
    this.#next = call === undefined ? null : setImmediate(() => this.#turn());
    if (call === undefined) return;
    this.#waiting.delete(call);
    call();
  }
}
