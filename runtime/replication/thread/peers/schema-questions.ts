/** Asks peers how their tables are declared, and answers such questions. Older releases ignore them. */
import type { Address } from "../../../../core/base/ids.ts";
import { type HostMessage, fitsInMessage } from "../../../../core/wire/host-messages.ts";
import { sharedStatements } from "../../unique-differences.ts";

const answerWithinMs = 10_000;
/** A limit for all peers together: a whole cluster may be asking the one node that differs. */
const maxAnswersPerSecond = 20;
/** Marks a hint: no question has this id. */
const hintId = 0;

export class SchemaQuestions {
  /** The statements of this node's replicated tables and their UNIQUE indexes; null if too large to send. */
  #statements: readonly string[] | null = null;
  readonly #send: (to: Address, message: HostMessage) => void;
  readonly #hinted: (peer: Address) => void;
  readonly #open = new Map<
    number,
    { readonly peer: Address; answered(all: readonly string[] | null): void }
  >();
  #nextId = 1;
  #second = 0;
  #answers = 0;

  /** @param hinted called when a peer reports that it has found a difference */
  constructor(
    send: (to: Address, message: HostMessage) => void,
    hinted: (peer: Address) => void = () => {},
  ) {
    this.#send = send;
    this.#hinted = hinted;
  }

  /** `CREATE` statements of this node. */
  set statements(all: readonly string[]) {
    const shared = sharedStatements(all);
    this.#statements = fitsInMessage(shared) ? shared : null;
  }

  /** Tells a peer that its schema differs from this node's. It can then ask for the details. */
  hint(peer: Address): void {
    this.#send(peer, { kind: "schema", id: hintId, statements: [] });
  }

  /** A peer's `sharedStatements`; null if it does not answer. */
  ask(peer: Address): Promise<readonly string[] | null> {
    const id = this.#nextId++;
    return new Promise((resolve) => {
      const answered = (all: readonly string[] | null): void => {
        clearTimeout(timer);
        this.#open.delete(id);
        resolve(all);
      };
      const timer = setTimeout(() => answered(null), answerWithinMs);
      timer.unref();
      this.#open.set(id, { peer, answered });
      this.#send(peer, { kind: "askSchema", id });
    });
  }

  /** @returns whether the message was about schemas */
  heard(nowMs: number, from: Address, message: HostMessage): boolean {
    if (message.kind === "askSchema") {
      if (this.#statements === null || !this.#mayAnswer(nowMs)) return true;
      this.#send(from, { kind: "schema", id: message.id, statements: this.#statements });
      return true;
    }
    if (message.kind !== "schema") return false;
    if (message.id === hintId) {
      if (this.#mayAnswer(nowMs)) this.#hinted(from);
      return true;
    }
    const question = this.#open.get(message.id);
    const { statements } = message;
    if (question?.peer === from) question.answered(statements);
    return true;
  }

  #mayAnswer(nowMs: number): boolean {
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) this.#answers = 0;
    this.#second = second;
    return ++this.#answers <= maxAnswersPerSecond;
  }
}
