/** Caches the answers to Consul's blocking queries, and wakes the requests that wait on them. Equal queries share one answer. */
import type { CatalogChange, CatalogState } from "../../../engine/catalog/state/catalog-state.ts";
import { TaskQueue } from "../../../base/process/time-slice.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import { answerTooLarge, type Reply } from "../reply.ts";
import {
  Answer,
  checkRows,
  instanceRow,
  keyRow,
  nodeRow,
  type Query,
  type Row,
  type Topic,
} from "./watched-answer.ts";

/** How long an unused answer is kept. If it were discarded between a client's queries, that client would be woken needlessly. */
const keptMs = 15 * 60_000;
/** The memory of an answer without any item. A filter with a regular expression adds `patternBytes` for its compiled form. */
const baseBytes = 2048;
const patternBytes = 256 * 1024;
/** An answer up to this size may grow even if all answers together are over their limit. */
const smallBytes = 1024 * 1024;

export interface Waiter {
  /** The catalog's index when the request arrived. Its reply has all changes up to there. */
  readonly arrivedAt: number;
  /** The request waits for an answer whose index (Consul's change counter) is higher than this. 0 accepts any answer. */
  above: number;
  send(reply: Reply): void;
  fail(error: unknown): void;
}

export interface Kept {
  readonly key: string;
  readonly answer: Answer;
  readonly waiters: Set<Waiter>;
  readonly baseBytes: number;
  /** The memory that this entry was last counted with in the cache's total. */
  bytes: number;
  usedAtMs: number;
  isQueued: boolean;
}

export class Answers {
  readonly #state: CatalogState;
  readonly #maxBytes: number;
  readonly #kept = new Map<string, Kept>();
  /** The answers without waiters, which may be discarded; the least recently used first. */
  readonly #idle = new Set<Kept>();
  readonly #byTopic = new Map<Topic, Set<Kept>>();
  /** How many prefixes of each length are topics, so that a changed key is looked up at those lengths only. */
  readonly #prefixLengths = new Map<number, number>();
  readonly #tasks = new TaskQueue();
  readonly #unsubscribe: () => void;
  #bytes = 0;

  constructor(state: CatalogState, maxBytes: number) {
    this.#state = state;
    this.#maxBytes = maxBytes;
    this.#unsubscribe = state.onChange((change) => this.#changed(change), {
      wantsInstancesOn: (node) =>
        this.#byTopic.has("instances") || this.#byTopic.has(`node:${node}`),
      needsService: (name) =>
        this.#byTopic
          .get(`service:${name}`)
          ?.values()
          .some(({ waiters }) => waiters.size > 0) === true,
      dropped: (name) => this.#markAll(this.#byTopic.get(`service:${name}`) ?? []),
    });
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns the cache entry for a query, creating it if necessary. Brings it up to date if one time slice is enough.
   * @param key is equal for equal queries
   * @throws Refusal or ServiceError
   */
  find(key: string, query: () => Query): Kept {
    const kept = this.#kept.get(key) ?? this.#add(key, query);
    this.#used(kept);
    if (!kept.answer.isCurrent && !kept.isQueued) this.#advance(kept);
    return kept;
  }

  /** Returns the HTTP reply. Call only after `Answer.advance` has completed a round of updates. */
  reply(kept: Kept): Reply {
    const reply = kept.answer.reply();
    this.#weigh(kept);
    return reply;
  }

  /** Follow with `leave`, whether or not the waiter was answered. */
  wait(kept: Kept, waiter: Waiter): void {
    kept.waiters.add(waiter);
    this.#idle.delete(kept);
    this.#queue(kept);
  }

  /** Answers a waiter although nothing has changed. */
  expire(kept: Kept, waiter: Waiter): void {
    waiter.above = 0;
    if (kept.answer.isCurrent && kept.waiters.has(waiter)) this.#wake(kept, waiter);
  }

  leave(kept: Kept, waiter: Waiter): void {
    if (kept.waiters.delete(waiter)) this.#used(kept);
  }

  /** Discards answers without waiters: those that are old, and more until the rest fits. */
  trim(maxBytes = this.#maxBytes): void {
    const oldMs = performance.now() - keptMs;
    for (const kept of this.#idle) {
      if (this.#bytes <= maxBytes && kept.usedAtMs > oldMs) return;
      this.#discard(kept);
    }
  }

  close(): void {
    this.#unsubscribe();
    this.#tasks.clear();
  }

  #add(key: string, query: () => Query): Kept {
    this.trim();
    if (this.#bytes > this.#maxBytes) {
      throw new ServiceError("overloaded", "the answers of waiting requests take too much memory", {
        hint: "watch fewer different queries, or raise limits.memory",
      });
    }
    const kept: Kept = {
      key,
      answer: new Answer(query(), this.#state),
      waiters: new Set(),
      baseBytes: baseBytes + 16 * key.length + (key.includes("matches") ? patternBytes : 0),
      bytes: 0,
      usedAtMs: 0,
      isQueued: false,
    };
    this.#kept.set(key, kept);
    for (const topic of kept.answer.query.topics) {
      this.#byTopic.set(topic, (this.#byTopic.get(topic) ?? new Set<Kept>()).add(kept));
      this.#countPrefix(topic, 1);
    }
    return kept;
  }

  #discard(kept: Kept): void {
    this.#kept.delete(kept.key);
    this.#idle.delete(kept);
    this.#bytes -= kept.bytes;
    for (const topic of kept.answer.query.topics) {
      const others = this.#byTopic.get(topic);
      if (others?.delete(kept) === true && others.size === 0) this.#byTopic.delete(topic);
      this.#countPrefix(topic, -1);
    }
  }

  #countPrefix(topic: Topic, by: number): void {
    if (!topic.startsWith("prefix:")) return;
    const length = topic.length - "prefix:".length;
    const count = (this.#prefixLengths.get(length) ?? 0) + by;
    if (count === 0) this.#prefixLengths.delete(length);
    else this.#prefixLengths.set(length, count);
  }

  #used(kept: Kept): void {
    kept.usedAtMs = performance.now();
    this.#idle.delete(kept);
    if (kept.waiters.size === 0) this.#idle.add(kept);
  }

  #weigh(kept: Kept): void {
    const bytes = kept.baseBytes + kept.answer.bytes;
    this.#bytes += bytes - kept.bytes;
    kept.bytes = bytes;
  }

  /** Discards other answers if this one has grown. @throws ServiceError if that is not enough */
  #makeRoom(kept: Kept): void {
    const before = kept.bytes;
    this.#weigh(kept);
    if (kept.bytes <= Math.max(before, smallBytes)) return;
    this.#idle.delete(kept);
    if (kept.bytes <= this.#maxBytes) this.trim();
    if (this.#bytes > this.#maxBytes) throw answerTooLarge();
    this.#used(kept);
  }

  #changed({ isWhole, services, read, checks, nodes, keys }: CatalogChange): void {
    if (this.#kept.size === 0) return;
    if (isWhole) return this.#markAll(this.#kept.values());
    for (const [service, updates] of services)
      for (const update of updates) this.#mark(instanceRow(update), `service:${service}`);
    // Checks that still belong to an instance are marked again below, with their values.
    for (const [name, ids] of checks) {
      for (const id of ids) this.#mark({ kind: "check", name, id }, `checks:${name}`, "checks");
    }
    for (const update of read) {
      this.#mark(instanceRow(update), `node:${update.node}`, "instances");
      for (const row of checkRows(update)) this.#mark(row, `checks:${update.node}`, "checks");
    }
    for (const node of nodes) this.#mark(nodeRow(node), `node:${node}`, "nodes");
    for (const [key, record] of keys) {
      const row = keyRow(key, record);
      this.#mark(row, `key:${key}`);
      for (const length of this.#prefixLengths.keys()) {
        if (length <= key.length) this.#mark(row, `prefix:${key.slice(0, length)}`);
      }
    }
    this.trim();
  }

  #markAll(all: Iterable<Kept>): void {
    for (const kept of all) {
      kept.answer.markAll();
      this.#weigh(kept);
      this.#queue(kept);
    }
  }

  #mark(row: Row, ...topics: readonly Topic[]): void {
    for (const topic of topics) {
      for (const kept of this.#byTopic.get(topic) ?? []) {
        kept.answer.mark(row);
        this.#weigh(kept);
        this.#queue(kept);
      }
    }
  }

  /** Nothing is rendered for an answer that nobody waits for. */
  #queue(kept: Kept): void {
    if (kept.isQueued || kept.waiters.size === 0 || kept.answer.isCurrent) return;
    kept.isQueued = true;
    this.#tasks.defer(() => {
      kept.isQueued = false;
      if (kept.waiters.size > 0) this.#advance(kept);
    });
  }

  #advance(kept: Kept): void {
    const { answer, waiters } = kept;
    let isComplete: boolean;
    try {
      isComplete = answer.advance();
      this.#makeRoom(kept);
    } catch (error) {
      // A filter refused a row, the answer is too large, or the file cannot be read. Without waiters, the caller is `find`.
      const failed = [...waiters];
      waiters.clear();
      this.#discard(kept);
      if (failed.length === 0) throw error;
      return failed.forEach((waiter) => waiter.fail(error));
    }
    for (const waiter of isComplete ? waiters : []) {
      const isFresh = answer.isCurrent || answer.completeTo >= waiter.arrivedAt;
      if (isFresh && answer.index > waiter.above) this.#wake(kept, waiter);
    }
    this.#queue(kept);
  }

  #wake(kept: Kept, waiter: Waiter): void {
    this.leave(kept, waiter);
    try {
      const reply = this.reply(kept);
      this.#tasks.run(() => waiter.send(reply), "replies");
    } catch (error) {
      waiter.fail(error);
    }
  }
}
