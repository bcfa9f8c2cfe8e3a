/** Answers the reads that can block, and holds them until their answer changes. */
import type { CatalogState } from "../../engine/catalog/state/catalog-state.ts";
import { may, requireRead } from "../../engine/catalog/rights.ts";
import type { Principal } from "../../engine/rights/authenticator.ts";
import type { ClientService } from "../../engine/service/client-service.ts";
import type { Query } from "./answers/watched-answer.ts";
import { Answers, type Kept, type Waiter } from "./answers/answer-cache.ts";
import type { Exchange } from "./exchange.ts";
import { type Blocking, blockingOf, spread } from "./parameters.ts";
import { indented } from "./reply.ts";
import type { Asked, QueryRoute } from "./route.ts";

/**
 * How long a request is held whose index is above its answer's. That index is another node's, so the client may hold
 * an outdated answer. It is not answered at once, or clients behind a load balancer would ask without pause.
 */
const foreignWaitMs = 2000;

interface Request {
  readonly exchange: Exchange;
  readonly route: QueryRoute;
  readonly asked: Asked;
  /** Takes the request to the leader if its keys have become agreed. @returns whether it did */
  forward(): boolean;
}

interface Held extends Request {
  readonly couldRead: boolean;
  release(): void;
}

export class Queries {
  readonly answers: Answers;
  readonly #state: CatalogState;
  readonly #service: ClientService;
  readonly #held = new Set<Held>();

  constructor(state: CatalogState, service: ClientService, maxBytes: number) {
    this.answers = new Answers(state, maxBytes);
    this.#state = state;
    this.#service = service;
  }

  /** @throws Refusal or ServiceError */
  answer(request: Request, blocking = blockingOf(request.asked.parameters)): void {
    const { exchange, route, asked } = request;
    const principal = exchange.principal();
    const canRead = mayRead(principal, route);
    if (!canRead && route.isRefused?.(asked) === true) requireRead(principal, ...route.reads);
    const { name, parameters } = asked;
    const values = route.parameters?.map((parameter) => parameters.getAll(parameter));
    const key = JSON.stringify([route.path, name, canRead, parameters.has("pretty"), values]);
    const kept = this.answers.find(key, () => queryOf(request, canRead));
    const { answer } = kept;
    if (answer.isCurrent && answer.index > blocking.index) exchange.send(this.answers.reply(kept));
    else this.#hold(request, canRead, kept, blocking);
  }

  /** Call when the tokens have changed. Ends the held requests whose token is gone or has other rights now. */
  review(): void {
    for (const held of Array.from(this.#held)) {
      try {
        if (mayRead(held.exchange.principal(), held.route) === held.couldRead) continue;
        held.release();
        if (!held.forward()) this.answer(held, { index: 0, waitMs: 0 });
      } catch (error) {
        held.release();
        held.exchange.fail(error);
      }
    }
  }

  close(why: Error): void {
    this.answers.close();
    for (const held of this.#held) {
      held.release();
      held.exchange.fail(why);
    }
  }

  #hold(request: Request, couldRead: boolean, kept: Kept, { index, waitMs }: Blocking): void {
    const { exchange } = request;
    // Other requests wait only until a large answer is built.
    const blocks = index >= kept.answer.index;
    const limit = blocks ? this.#service.streams : this.#service.running;
    limit.enter();
    const release = (): boolean => {
      if (!this.#held.delete(held)) return false;
      clearTimeout(timer);
      this.answers.leave(kept, waiter);
      limit.leave();
      if (blocks) exchange.restartClock();
      return true;
    };
    const held: Held = { ...request, couldRead, release };
    const waiter: Waiter = {
      arrivedAt: this.#state.index,
      above: Math.min(index, kept.answer.index),
      send: (reply) => release() && !request.forward() && exchange.send(reply),
      fail: (error) => release() && exchange.fail(error),
    };
    const ms = index > kept.answer.index ? Math.min(waitMs, foreignWaitMs) : waitMs;
    const timer = setTimeout(() => this.answers.expire(kept, waiter), spread(ms));
    this.#held.add(held);
    this.answers.wait(kept, waiter);
    exchange.onAbandoned(release);
  }
}

function mayRead(principal: Principal, { reads }: QueryRoute): boolean {
  return reads.every((table) => may(principal, "read", table));
}

function queryOf({ route, asked }: Request, canRead: boolean): Query {
  const query = route.query(asked);
  const isPretty = asked.parameters.has("pretty");
  const reply: Query["reply"] = (items) =>
    isPretty ? indented(query.reply(items)) : query.reply(items);
  return canRead ? { ...query, reply } : { topics: [], rows: () => [], items: () => [], reply };
}
