/**
 * Asks peers for their schema or their live queries, and answers such questions. A peer limits its answers, so every
 * question has a timeout.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import {
  fitsInMessage,
  type HostMessage,
  type LiveQuery,
  maxLiveQueries,
  maxLiveSqlChars,
} from "../../../../../core/wire/host-messages.ts";
import { sharedStatements } from "../../unique-differences.ts";

/** `perSecond` limits the answers to all peers together. */
const limits = {
  /** A whole cluster may be asking the one node that differs. */
  schema: { timeoutMs: 10_000, perSecond: 20 },
  /** Only operator commands send this request, once per command. */
  live: { timeoutMs: 2000, perSecond: 5 },
};
/** Marks a hint: no question has this id. */
const hintId = 0;

type Topic = keyof typeof limits;
type Answer<T extends Topic = Topic> = Extract<HostMessage, { kind: T }>;

export interface LiveAnswers {
  readonly queries: readonly (LiveQuery & { readonly peer: Address })[];
  /** Peers that did not answer. */
  readonly silent: readonly Address[];
}

export interface PeerQuestionsOptions {
  send(to: Address, message: HostMessage): void;
  /** A peer reports that its schema differs from this node's. */
  hinted(peer: Address): void;
  /** A peer asks which live queries read these tables and views; reply with `answerLive`. */
  liveAsked(peer: Address, id: number, names: readonly string[]): void;
}

export class PeerQuestions {
  readonly #options: PeerQuestionsOptions;
  /** The statements of this node's replicated tables and their UNIQUE indexes; null if too large to send. */
  #statements: readonly string[] | null = null;
  readonly #open = new Map<number, (from: Address, answer: Answer) => void>();
  #lastId = hintId;
  #second = 0;
  #answered = { schema: 0, live: 0 };

  constructor(options: PeerQuestionsOptions) {
    this.#options = options;
  }

  /** What this node answers when it is asked for its schema. */
  get shared(): readonly string[] | null {
    return this.#statements;
  }

  /** `CREATE` statements of this node. */
  set statements(all: readonly string[]) {
    const shared = sharedStatements(all);
    this.#statements = fitsInMessage(shared) ? shared : null;
  }

  /** Notifies a peer that its schema differs from this node's. It can then ask for the details. */
  hint(peer: Address): void {
    this.#options.send(peer, { kind: "schema", id: hintId, statements: [] });
  }

  /** A peer's `sharedStatements`; null if it does not answer. */
  async askSchema(peer: Address): Promise<readonly string[] | null> {
    const answers = await this.#ask("schema", [peer], (id) => ({ kind: "askSchema", id }));
    return answers.get(peer)?.statements ?? null;
  }

  /** @param names lower-case names of tables and views */
  async askLive(peers: readonly Address[], names: readonly string[]): Promise<LiveAnswers> {
    if (peers.length === 0 || names.length === 0) return { queries: [], silent: [] };
    const answers = await this.#ask("live", peers, (id) => ({ kind: "askLive", id, names }));
    return {
      queries: [...answers].flatMap(([peer, live]) =>
        live.queries.map((one) => ({ ...one, peer })),
      ),
      silent: peers.filter((peer) => !answers.has(peer)),
    };
  }

  answerLive(peer: Address, id: number, all: readonly LiveQuery[]): void {
    const queries = all
      .slice(0, maxLiveQueries)
      .map((query) => ({ id: query.id, sql: query.sql.slice(0, maxLiveSqlChars) }));
    this.#options.send(peer, { kind: "live", id, queries });
  }

  /** @returns whether the message was one of these questions or answers */
  heard(nowMs: number, from: Address, message: HostMessage): boolean {
    const statements = this.#statements;
    if (message.kind === "askSchema") {
      if (statements !== null && this.#mayAnswer(nowMs, "schema"))
        this.#options.send(from, { kind: "schema", id: message.id, statements });
    } else if (message.kind === "askLive") {
      if (this.#mayAnswer(nowMs, "live")) this.#options.liveAsked(from, message.id, message.names);
    } else if (message.kind === "schema" && message.id === hintId) {
      if (this.#mayAnswer(nowMs, "schema")) this.#options.hinted(from);
    } else if (message.kind === "schema" || message.kind === "live") {
      this.#open.get(message.id)?.(from, message);
    } else return false;
    return true;
  }

  /** Resolves with the first answer of each peer, once all have answered or the timeout has passed. */
  #ask<T extends Topic>(
    topic: T,
    peers: readonly Address[],
    question: (id: number) => HostMessage,
  ): Promise<ReadonlyMap<Address, Answer<T>>> {
    const id = ++this.#lastId;
    const waiting = new Set(peers);
    const answers = new Map<Address, Answer<T>>();
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#open.delete(id);
        resolve(answers);
      };
      const timer = setTimeout(done, limits[topic].timeoutMs).unref();
      this.#open.set(id, (from, answer) => {
        if (answer.kind === topic && waiting.delete(from)) answers.set(from, answer as Answer<T>);
        if (waiting.size === 0) done();
      });
      for (const peer of peers) this.#options.send(peer, question(id));
    });
  }

  #mayAnswer(nowMs: number, topic: Topic): boolean {
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) this.#answered = { schema: 0, live: 0 };
    this.#second = second;
    return ++this.#answered[topic] <= limits[topic].perSecond;
  }
}
