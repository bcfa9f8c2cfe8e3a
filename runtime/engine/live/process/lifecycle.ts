/** Adds, restores and ends subscriptions to live queries, and tells the main thread their number and the tables they read. */
import { randomUUID } from "node:crypto";
import type { LiveRequest } from "../../service/live.ts";
import { plainError } from "../../service/result.ts";
import type { EngineParts } from "./engine-parts.ts";
import { LiveMemory, type Stage } from "./live-memory.ts";
import { SubscribedQuery } from "./queries/live-query.ts";
import type { LiveOptions } from "../messages.ts";
import { ResultList } from "../../../client/wire/result-list.ts";
import { resultTooLarge } from "./results/run-memory.ts";
import { finish, type Steps } from "../../../client/wire/steps.ts";
import { type Subscription, wake } from "./subscription.ts";

export class Lifecycle {
  readonly memory: LiveMemory;
  readonly #parts: EngineParts;
  readonly #slow: LiveOptions["slow"];
  /** The tables that were reported last, as JSON. */
  #watched = "";

  constructor(parts: EngineParts, { room, slow }: LiveOptions) {
    this.#slow = slow;
    this.#parts = parts;
    this.memory = new LiveMemory({
      room,
      subscriptions: parts.subscriptions,
      drop: (live) => this.remove(live),
      end: (live, why) => this.end(live, why),
    });
  }

  /** Adds the subscriptions that a previous process left in the log. */
  restore({ room, wasTooLarge, awaited: ids }: LiveOptions): void {
    const { log, publisher, subscriptions, scheduler } = this.#parts;
    const awaited = new Set(ids);
    const loaded = log.load(({ id, request }, bytes) => {
      if (wasTooLarge && !awaited.has(id)) return false;
      // The estimate is rough, so it only rules out what was logged under a much higher limit.
      if (bytes <= 2 * room.oneBytes) return true;
      this.#reportOver(id, request, resultTooLarge(room.oneBytes));
      return false;
    });
    for (const kept of loaded) {
      const { n, id, request, columns, rows, lastRow, lastChange, heardMs } = kept;
      const live = this.#add(request, { n, id, heardMs }, new ResultList(rows, lastRow));
      live.query.columns = columns;
      live.shown = kept.shown ?? live.shown;
      live.lastChange = lastChange;
      live.keptChange = kept.keptChange;
      live.isAwaited = awaited.has(id);
      if (!this.fits(live)) continue;
      if (lastChange > live.keptChange) finish(publisher.keepRows(live));
      scheduler.mark(live);
    }
    if (wasTooLarge) this.memory.halve();
    publisher.flush();
    if (subscriptions.size > 0) scheduler.checkSchema();
    this.#reportCount();
    this.reportTables();
  }

  /** Creates a subscription that has not run yet. @throws ServiceError if there is no memory for it. */
  create(request: LiveRequest): Subscription {
    const n = this.#parts.subscriptions.nextNumber;
    const live = this.#add(request, { n, id: randomUUID(), heardMs: Date.now() });
    // The subscription may wait a long time for its first run, along with thousands of others.
    this.admit(live, "waiting");
    this.#reportCount();
    return live;
  }

  /** Finds memory for a new subscription, or else removes the subscription. @throws ServiceError */
  admit(live: Subscription, stage: Stage): void {
    const why = this.memory.fit(live, stage);
    if (why === null) return;
    this.remove(live);
    throw why;
  }

  #add(
    request: LiveRequest,
    known: Pick<Subscription, "n" | "id" | "heardMs">,
    list?: ResultList,
  ): Subscription {
    const { runner, subscriptions, scheduler } = this.#parts;
    const query = new SubscribedQuery(runner, request, list);
    const live = subscriptions.add(query, known);
    query.isSlow = this.#slow === "all" || this.#slow.includes(live.hash);
    query.isWanted = () => live.listeners.size > 0;
    query.analyzed = () => {
      if (!subscriptions.has(live)) return;
      scheduler.relevance.add(query);
      this.reportTables();
    };
    scheduler.relevance.add(query);
    return live;
  }

  /** Finds memory for the subscription's rows, or else ends the subscription. */
  fits(live: Subscription): boolean {
    const why = this.memory.fit(live, "known");
    if (why !== null) this.end(live, why);
    return why === null;
  }

  /** Removes a subscription, and sends its clients the reason. */
  end(live: Subscription, error: unknown): void {
    wake(live, plainError(error).message);
    this.#parts.listeners.discard(live);
    this.remove(live);
    this.#reportOver(live.id, live.query.request, error);
    this.#parts.publisher.flush();
  }

  remove(live: Subscription): void {
    const { background, log, subscriptions, scheduler } = this.#parts;
    subscriptions.remove(live);
    scheduler.remove(live);
    background.drop(live);
    background.start({}, this.#discard(live));
    log.flush();
    this.reportTables();
    this.#reportCount();
  }

  *#discard({ n, query }: Subscription): Steps {
    yield* this.#parts.log.discard(n);
    yield* query.close();
  }

  /** Call when the tables that a query reads may have changed. */
  reportTables(): void {
    const { relevance } = this.#parts.scheduler;
    const watched = {
      tables: relevance.tables?.toSorted() ?? null,
      former: relevance.formerColumns,
    };
    const text = JSON.stringify(watched);
    if (text === this.#watched) return;
    this.#watched = text;
    this.#parts.send({ type: "tables", ...watched });
  }

  #reportCount(): void {
    this.#parts.send({ type: "count", subscriptions: this.#parts.subscriptions.size });
  }

  #reportOver(id: string, { statement }: LiveRequest, error: unknown): void {
    this.#parts.publisher.later({ type: "over", id, sql: statement.sql, error: plainError(error) });
  }
}
