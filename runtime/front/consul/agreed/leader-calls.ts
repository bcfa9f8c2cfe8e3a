/** Forwards Consul requests for agreed keys and sessions to the consensus leader. To stay linearizable, it caches no answer. */
import type {
  Bounded,
  Failure,
  LeaderCommand,
  Read,
  Result,
} from "../../../../core/agreement/commands.ts";
import { agreementConfig, limits } from "../../../../core/agreement/config.ts";
import { isAgreed } from "../../../../core/agreement/state.ts";
import { RunSlots } from "../../../base/process/run-slots.ts";
import { turn } from "../../../base/process/time-slice.ts";
import type { Catalog } from "../../../engine/catalog/catalog.ts";
import { requireRead } from "../../../engine/catalog/rights.ts";
import type { AgreementApi } from "../../../engine/service/agreement-service.ts";
import type { ClientService } from "../../../engine/service/client-service.ts";
import { abandoned, type Exchange } from "../exchange.ts";
import { blockingOf, spread } from "../parameters.ts";
import { Refusal } from "../reply.ts";
import { isLimited, requireKeyRight, requireListing } from "../../../engine/catalog/key-rights.ts";

type Of<Is> = Extract<Result, { is: Is }>;
type Found<C> = C extends { op: "get" | "list" } ? Of<"keys"> : Of<"sessions">;
/** A lock was not granted, because this node lacks the writes of its last holder. */
type Behind = { readonly is: "behind"; readonly why: string };
type Answer<C> = C extends { op: "txn" } ? Of<"keys" | "conflict"> | Behind : Found<C>;

export const groupOf = (catalog: Catalog) => catalog.node.agreement.group;

export function isAgreedKey(catalog: Catalog, key: string): boolean {
  const group = groupOf(catalog);
  return group !== null && isAgreed(group, key);
}

const addPrefix = "patina agreement prefix add PREFIX";

/** Short, because the npm client shows a reason only if it has fewer than 80 characters. */
export function needsConsensus(catalog: Catalog, what: string): Refusal {
  // The node may not have heard of the group yet.
  if (catalog.unready !== null) return new Refusal(500, `not ready: ${catalog.unready}`);
  const command =
    groupOf(catalog) === null ? "patina agreement init A B C --prefix PREFIX" : addPrefix;
  return new Refusal(501, `${what} needs consensus; run ${command}`);
}

/** Clients try again after 500, which Consul answers without a leader. */
const statuses: Partial<Record<Failure["code"], number>> = {
  invalid: 400,
  tooLarge: 413,
  busy: 503,
  full: 507,
};

function refusalOf({ code, why }: Failure): Refusal {
  if (code === "notAgreed") return new Refusal(501, `${why}; run ${addPrefix}`);
  if (code === "unknown")
    return new Refusal(500, `outcome unknown: ${why}; the request may still take effect`);
  return new Refusal(statuses[code] ?? 500, why);
}

/** Refuses a read that the token may not make: an empty answer would claim that no lock is held. @throws ServiceError */
function requireRight(exchange: Exchange, read: Read): void {
  const principal = exchange.principal();
  if (read.op === "get") requireKeyRight(principal, "read", read.key);
  else if (read.op === "list") requireListing(principal, read.key);
  else if (!isLimited(principal)) requireRead(principal, "catalog_keys");
}

interface Held {
  readonly read: Read;
  readonly exchange: Exchange;
  /** If set, a change of an ordinary (not agreed) key with this prefix also ends the blocking read. */
  readonly prefix: string | undefined;
  readonly ended: AbortController;
}

/** The abort reason that ends a blocking read's wait without an error. The request then reads the current state. */
const woken = new Error("woken");

const smallBytes = 32 * 1024;
const busy = new Refusal(503, "too many requests are waiting for large answers; try again later");

export class LeaderCalls {
  readonly #catalog: Catalog;
  readonly #service: ClientService;
  readonly #held = new Set<Held>();
  readonly #larger = [16, 1].map((count) => ({
    maxBytes: limits.answerBytes / count,
    slots: new RunSlots(count),
  }));
  readonly #unsubscribe: () => void;
  /** The catalog's index at the last change of a key that is not agreed. */
  #ordinaryIndex: number;

  constructor(catalog: Catalog, service: ClientService) {
    this.#catalog = catalog;
    this.#service = service;
    this.#ordinaryIndex = catalog.state.index;
    this.#unsubscribe = catalog.state.onChange(({ isWhole, keys }) => {
      if (groupOf(catalog) === null) return;
      const changed = [...keys.keys()].filter((key) => !isAgreedKey(catalog, key));
      if (changed.length === 0 && !isWhole) return;
      this.#ordinaryIndex = catalog.state.index;
      for (const [prefix, all] of Map.groupBy(this.#held, (held) => held.prefix)) {
        if (prefix !== undefined && (isWhole || changed.some((key) => key.startsWith(prefix))))
          for (const { ended } of all) ended.abort(woken);
      }
    });
  }

  /**
   * Asks for a small answer first, and for a larger one only in one of a few slots. That bounds the memory of the answers
   * that are on their way.
   * @throws Refusal
   */
  async ask<C extends LeaderCommand>(command: C, signal?: AbortSignal): Promise<Answer<C>> {
    let result = await this.#send({ ...command, maxBytes: smallBytes }, signal);
    // The wait for a slot is limited, because a lock holder that is cut off learns of that only when its read fails.
    const untilMs = performance.now() + agreementConfig.requestMs;
    const givesUp = () => (performance.now() > untilMs ? busy : null);
    for (const { maxBytes, slots } of this.#larger) {
      if (result.is !== "failure" || result.code !== "tooLarge") break;
      const again = { ...command, maxBytes, after: undefined };
      result = await slots.run(() => this.#send(again), { group: "", givesUp });
    }
    // As during a lock delay, clients take this for a lock that is not free yet, and ask again.
    if (result.is === "failure" && result.code === "behind")
      return { is: "behind", why: result.why } as Answer<C>;
    if (result.is === "failure") throw refusalOf(result);
    return result as Answer<C>;
  }

  /**
   * Reads, and blocks if the request has an index.
   * @param prefix of the ordinary keys that the answer will have too. The index is then a sum, which rises with either part.
   * @throws Refusal or ServiceError
   */
  async read<C extends Read>(exchange: Exchange, read: C, prefix?: string): Promise<Found<C>> {
    requireRight(exchange, read);
    const { index, waitMs } = blockingOf(exchange.parameters);
    const added = (): number => (prefix === undefined ? 0 : this.#ordinaryIndex);
    const after = Number.isSafeInteger(index) ? index - added() : 0;
    const changed = after > 0 && (await this.#hold(exchange, prefix, { ...read, after }, waitMs));
    const found = changed || (await this.ask<Read>(read));
    requireRight(exchange, read);
    return { ...found, index: found.index + added() } as Found<C>;
  }

  /** Call when the tokens have changed. */
  review(): void {
    for (const { exchange, read, ended } of this.#held) {
      try {
        requireRight(exchange, read);
      } catch (error) {
        ended.abort(error);
      }
    }
  }

  close(why: Error): void {
    this.#unsubscribe();
    for (const { ended } of this.#held) ended.abort(why);
  }

  async #send(command: LeaderCommand & Bounded, signal?: AbortSignal): Promise<Result> {
    const result = await (this.#catalog.node.agreement as AgreementApi).ask(command, { signal });
    // Many answers may arrive together, and the caller serialises this one next.
    if (result.is === "keys" || command.op === "sessions") await turn();
    return result;
  }

  /** @returns null if the wait ended without an answer */
  async #hold(exchange: Exchange, prefix: string | undefined, read: Read, waitMs: number) {
    this.#service.streams.enter();
    const ended = new AbortController();
    const held = { exchange, read, prefix, ended };
    this.#held.add(held);
    const timer = setTimeout(() => ended.abort(woken), spread(waitMs));
    exchange.onAbandoned(() => ended.abort(abandoned));
    try {
      return await this.ask(read, ended.signal);
    } catch (error) {
      if (error === woken) return null;
      throw error;
    } finally {
      clearTimeout(timer);
      this.#held.delete(held);
      this.#service.streams.leave();
      exchange.restartClock();
    }
  }
}
