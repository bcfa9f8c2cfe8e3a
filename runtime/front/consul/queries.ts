/** Serves Consul's blocking queries: a read that gives an `index` is held until its answer changes. */
import { isDeepStrictEqual } from "node:util";
import type { CatalogState } from "../../engine/catalog/state/catalog-state.ts";
import { may } from "../../engine/catalog/rights.ts";
import type { ClientService } from "../../engine/service/client-service.ts";
import type { Query } from "./answers/watched-answer.ts";
import { Answers, type Kept, type Waiter } from "./answers/answer-cache.ts";
import type { Consistency } from "./consistency.ts";
import type { Exchange } from "./exchange.ts";
import { type Blocking, blockingOf, spread } from "./parameters.ts";
import { indented, Refusal, type Reply } from "./reply.ts";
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

/** What a request's token may see. Requests share an answer only if this is equal. */
interface Rights {
  readonly canRead: boolean;
  readonly scope: readonly string[] | undefined;
}

interface Held extends Request {
  readonly rights: Rights;
  release(): void;
}

export class Queries {
  readonly answers: Answers;
  readonly #state: CatalogState;
  readonly #service: ClientService;
  readonly #consistency: Consistency;
  readonly #held = new Set<Held>();

  constructor(
    state: CatalogState,
    service: ClientService,
    consistency: Consistency,
    maxBytes: number,
  ) {
    this.answers = new Answers(state, maxBytes);
    this.#state = state;
    this.#service = service;
    this.#consistency = consistency;
  }

  /** @throws Refusal or ServiceError */
  answer(request: Request, blocking = blockingOf(request.asked.parameters)): void {
    const { route, asked } = request;
    const rights = rightsOf(request);
    const { name, parameters } = asked;
    const values = route.parameters?.map((parameter) => parameters.getAll(parameter));
    const key = JSON.stringify([route.path, name, rights, parameters.has("pretty"), values]);
    const kept = this.answers.find(key, () => queryOf(request, rights));
    const { answer } = kept;
    if (answer.isCurrent && answer.index > blocking.index)
      this.#send(request, this.answers.reply(kept));
    else this.#hold(request, rights, kept, blocking);
  }

  /** Call when the tokens have changed. Ends the held requests whose token is gone or has other rights now. */
  review(): void {
    for (const held of Array.from(this.#held)) {
      try {
        if (isDeepStrictEqual(rightsOf(held), held.rights)) continue;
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
    this.refuseHeld(why);
  }

  refuseHeld(why: Error): void {
    for (const held of this.#held) {
      held.release();
      held.exchange.fail(why);
    }
  }

  #send({ exchange, asked }: Request, reply: Reply): void {
    const marked = this.#consistency.marked(reply, asked.parameters);
    if (marked instanceof Refusal) exchange.fail(marked);
    else exchange.send(marked);
  }

  #hold(request: Request, rights: Rights, kept: Kept, { index, waitMs }: Blocking): void {
    const { exchange } = request;
    // Other requests wait only until a large answer is built.
    const blocks = index >= kept.answer.index;
    const limit = blocks ? this.#service.streams : this.#service.slots.of.catalog;
    limit.enter();
    const release = (): boolean => {
      if (!this.#held.delete(held)) return false;
      clearTimeout(timer);
      this.answers.leave(kept, waiter);
      limit.leave();
      if (blocks) exchange.restartClock();
      return true;
    };
    const held: Held = { ...request, rights, release };
    const waiter: Waiter = {
      arrivedAt: this.#state.index,
      above: Math.min(index, kept.answer.index),
      send: (reply) => release() && !request.forward() && this.#send(request, reply),
      fail: (error) => release() && exchange.fail(error),
    };
    const ms = index > kept.answer.index ? Math.min(waitMs, foreignWaitMs) : waitMs;
    const timer = setTimeout(() => this.answers.expire(kept, waiter), spread(ms));
    this.#held.add(held);
    this.answers.wait(kept, waiter);
    exchange.onAbandoned(release);
  }
}

/** @throws ServiceError */
function rightsOf({ exchange, route, asked }: Request): Rights {
  const principal = exchange.principal();
  const canRead = route.reads.every((table) => may(principal, "read", table));
  return { canRead, scope: route.scope?.(principal, asked) };
}

function queryOf({ route, asked }: Request, { canRead, scope }: Rights): Query {
  const query = route.query(asked, scope);
  const isPretty = asked.parameters.has("pretty");
  const reply: Query["reply"] = (items) =>
    isPretty ? indented(query.reply(items)) : query.reply(items);
  return canRead ? { ...query, reply } : { topics: [], rows: () => [], items: () => [], reply };
}
