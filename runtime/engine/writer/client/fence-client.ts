/** Sets the writer's *fence* (the tables that only a migration may write), and sets it again when the process restarts. */
import type { Fenced, TransactCommand } from "../messages.ts";

export class FenceClient {
  readonly #send: (command: TransactCommand) => void;
  #tables: readonly string[] = [];
  #id = 0;
  readonly #waiting: ((fenced: Fenced) => void)[] = [];

  /** @param send drops the command if no process is ready */
  constructor(send: (command: TransactCommand) => void) {
    this.#send = send;
  }

  get isAwaited(): boolean {
    return this.#waiting.length > 0;
  }

  /** Resolves when all transactions that were sent before have run. */
  set(tables: readonly string[]): Promise<Fenced> {
    this.#tables = tables;
    this.#id++;
    this.renew();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Call before a new process gets its first transaction. */
  renew(): void {
    if (this.#id > 0) this.#send({ type: "fence", id: this.#id, tables: this.#tables });
  }

  answered(id: number, fenced: Fenced): void {
    if (id === this.#id) for (const resolve of this.#waiting.splice(0)) resolve(fenced);
  }

  interruptMigration(): void {
    this.#send({ type: "interruptMigration" });
  }
}
