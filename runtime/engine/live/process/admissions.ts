/** Admits a client to a live query: finds or creates its subscription, brings that up to date, and adds the client as a listener. */
import type { LiveRequest, LiveStart } from "../../service/live.ts";
import { ServiceError } from "../../service/node-service.ts";
import { TaskQueue } from "../../../base/process/time-slice.ts";
import type { EngineParts } from "./engine-parts.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { checkStart } from "./delivery/engine-subscribers.ts";
import { notWanted } from "./queries/live-query.ts";
import type { Following } from "../messages.ts";
import type { Runs } from "./runs.ts";
import { isOpenTo, type Subscription } from "./subscription.ts";
import { hints } from "../../service/hints.ts";

interface Follow {
  readonly listener: number;
  readonly asked: LiveRequest | string;
  readonly start: LiveStart;
  readonly resolve: (following: Following) => void;
  readonly reject: (error: unknown) => void;
}

const otherTables =
  "under an earlier schema, the subscription read a table that the token may not read";

export class Admissions {
  readonly #parts: EngineParts;
  readonly #lifecycle: Lifecycle;
  readonly #runs: Runs;
  /** Thousands of new subscriptions must not keep the reports of writes waiting behind them. */
  readonly #newSubscriptions = new TaskQueue({ onePerTurn: true });
  /** The clients that wait for their answer, each with the subscription whose first run it waits for, if any. */
  readonly #waiting = new Map<number, Subscription | null>();
  #stopped = false;

  constructor(parts: EngineParts, lifecycle: Lifecycle, runs: Runs) {
    this.#parts = parts;
    this.#lifecycle = lifecycle;
    this.#runs = runs;
  }

  stop(): void {
    this.#stopped = true;
    this.#newSubscriptions.clear();
  }

  follow(command: Follow): void {
    const { listener, asked, start } = command;
    this.#waiting.set(listener, null);
    const isNew = typeof asked !== "string" && this.#shared(asked, start) === undefined;
    if (isNew)
      this.#newSubscriptions.run(() => void this.#answer(command), asked.reads?.join() ?? "");
    else void this.#answer(command);
  }

  /** Call when a client leaves. If its `follow` has not been answered yet, the answer will be an error. */
  leave(listener: number): void {
    this.#waiting.get(listener)?.listeners.delete(listener);
    this.#waiting.delete(listener);
  }

  async #answer(command: Follow): Promise<void> {
    const { listener, start, resolve, reject } = command;
    const { background, listeners, subscriptions } = this.#parts;
    let live: Subscription | null = null;
    try {
      if (!this.#waiting.has(listener)) throw notWanted;
      live = await this.#subscriptionFor(command);
      await live.opening;
      // Wait for the current run: a subscription's rows and its change number match only between runs.
      while (background.has(live)) await background.done(live);
      if (!this.#waiting.delete(listener)) throw notWanted;
      if (!subscriptions.has(live)) throw notFound(live.id);
      checkStart(live, start);
      if (this.#stopped) return;
      listeners.add(listener, live, start);
      const { n: subscription, id, hash, lastChange: change } = live;
      resolve({ subscription, id, hash, change });
    } catch (error) {
      live?.listeners.delete(listener);
      // This client arrived just as the first run was cancelled.
      if (error === notWanted && this.#waiting.has(listener)) {
        this.follow(command);
        return;
      }
      this.#waiting.delete(listener);
      reject(error);
    }
  }

  /** @returns a subscription that counts the client among its listeners. Its first run may still be under way. */
  async #subscriptionFor({ listener, asked, start }: Follow): Promise<Subscription> {
    const isId = typeof asked === "string";
    const live = isId ? this.#parts.subscriptions.withId(asked) : this.#find(asked, start);
    if (live === undefined) throw notFound(asked as string);
    if (isId && !isOpenTo(live, start)) throw notFound(asked, otherTables);
    const why = await this.#catchUp(live, listener);
    if (why === null) return live;
    if (isId) throw notFound(asked, why);
    const created = this.#find(asked, start);
    created.listeners.add(listener);
    return created;
  }

  /**
   * Catches up a subscription that was not re-run while it had no listeners.
   * @returns why it cannot continue (the schema may have changed), or null.
   */
  async #catchUp(live: Subscription, listener: number): Promise<string | null> {
    const isAsleep = live.listeners.size === 0 && live.opening === null && live.staleMs !== null;
    live.listeners.add(listener);
    live.isAwaited = false;
    if (live.opening !== null) {
      this.#waiting.set(listener, live);
      // A write that came while it had no listeners has scheduled no run.
      if (live.staleMs !== null) this.#parts.scheduler.mark(live);
    }
    if (!isAsleep && live.waiting.length === 0) return null;
    this.#parts.scheduler.hurry(live);
    return await new Promise<string | null>((resolve) => live.waiting.push(resolve));
  }

  /** The subscription for an equal request, unless it has read tables, through a view, that this client may not read. */
  #shared(request: LiveRequest, start: LiveStart): Subscription | undefined {
    const known = this.#parts.subscriptions.asking(request);
    return known !== undefined && isOpenTo(known, start) ? known : undefined;
  }

  #find(request: LiveRequest, start: LiveStart): Subscription {
    const known = this.#shared(request, start);
    if (known !== undefined) return known;
    if (start.from !== null) {
      throw new ServiceError(
        "bad_parameter",
        "a `from` query param was supplied, but no existing subscription found",
        { hint: hints.startOver },
      );
    }
    const live = this.#lifecycle.create(request);
    live.opening = this.#runs.first(live);
    this.#lifecycle.reportTables();
    return live;
  }
}

function notFound(id: string, why = ""): ServiceError {
  const because = why === "" ? "" : `: ${why}`;
  return new ServiceError("not_found", `could not find subscription with id ${id}${because}`, {
    hint: hints.subscribeAgain,
  });
}
