/**
 * Asks peers which of their live queries read certain tables, and answers such questions. Older releases ignore them.
 */
import type { Address } from "../../../../core/base/ids.ts";
import {
  type HostMessage,
  type LiveQuery,
  maxLiveQueries,
  maxLiveSqlChars,
} from "../../../../core/wire/host-messages.ts";

const answerWithinMs = 2000;
/** Only operators' commands ask, once each, so a low limit is enough. */
const maxAnswersPerSecond = 5;

export interface LiveAnswers {
  readonly told: readonly (LiveQuery & { readonly peer: Address })[];
  /** Peers that did not answer. */
  readonly silent: readonly Address[];
}

interface Question {
  readonly waiting: Set<Address>;
  readonly told: (LiveQuery & { readonly peer: Address })[];
  done(): void;
}

export class LiveQuestions {
  readonly #send: (to: Address, message: HostMessage) => void;
  readonly #asked: (peer: Address, id: number, names: readonly string[]) => void;
  readonly #open = new Map<number, Question>();
  #nextId = 1;
  #second = 0;
  #answers = 0;

  /** @param asked receives a peer's question; answer it with `tell` */
  constructor(
    send: (to: Address, message: HostMessage) => void,
    asked: (peer: Address, id: number, names: readonly string[]) => void,
  ) {
    this.#send = send;
    this.#asked = asked;
  }

  /** @param names of tables and views, in lower case */
  ask(peers: readonly Address[], names: readonly string[]): Promise<LiveAnswers> {
    if (peers.length === 0 || names.length === 0) return Promise.resolve({ told: [], silent: [] });
    const id = this.#nextId++;
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#open.delete(id);
        resolve({ told: question.told, silent: [...question.waiting] });
      };
      const question: Question = { waiting: new Set(peers), told: [], done };
      const timer = setTimeout(done, answerWithinMs);
      this.#open.set(id, question);
      for (const peer of peers) this.#send(peer, { kind: "askLive", id, names });
    });
  }

  tell(peer: Address, id: number, all: readonly LiveQuery[]): void {
    const queries = all
      .slice(0, maxLiveQueries)
      .map((query) => ({ id: query.id, sql: query.sql.slice(0, maxLiveSqlChars) }));
    this.#send(peer, { kind: "live", id, queries });
  }

  /** @returns whether the message was about live queries */
  heard(nowMs: number, from: Address, message: HostMessage): boolean {
    if (message.kind === "askLive") {
      if (this.#mayAnswer(nowMs)) this.#asked(from, message.id, message.names);
      return true;
    }
    if (message.kind !== "live") return false;
    const question = this.#open.get(message.id);
    if (question?.waiting.delete(from) !== true) return true;
    for (const query of message.queries) question.told.push({ ...query, peer: from });
    if (question.waiting.size === 0) question.done();
    return true;
  }

  #mayAnswer(nowMs: number): boolean {
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) this.#answers = 0;
    this.#second = second;
    return ++this.#answers <= maxAnswersPerSecond;
  }
}
