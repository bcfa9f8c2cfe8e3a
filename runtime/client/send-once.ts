/**
 * Sends requests that must not run twice. Such a request moves to another node only if it has certainly not run. If its
 * response is lost, it is sent again only to the same node, because no other knows its idempotency key.
 */
import type { Connection } from "./connection.ts";
import { PatinaError, withOutcome } from "./patina-error.ts";
import { delayMs, isTransient, pause, repeat } from "./repeat.ts";

/** A node that answered this recently is not probed again, so that a run of writes pays for one probe. */
const freshMs = 100;
/** How long an address is treated as a load balancer after it has led to a different node. */
const balancedMs = 60_000;

export interface Once<T> {
  readonly retries: number;
  /** Whether the request has an idempotency key. Without one it is never sent again. */
  readonly hasKey: boolean;
  readonly attempt: (node: URL, headers: Readonly<Record<string, string>>) => Promise<T>;
}

interface Target {
  readonly node: URL;
  /** The actor (writer id) of the only node that may run the request; null if the node has not reported it. */
  readonly actor: string | null;
  readonly isBalanced: boolean;
}

export class OnceSender {
  readonly #connection: Connection;
  readonly #actors = new Map<URL, string | null>();
  readonly #balancedUntilMs = new Map<URL, number>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** @throws PatinaError */
  async send<T>(once: Once<T>): Promise<T> {
    const sent = await repeat(this.#connection, {
      retries: once.retries,
      attempt: async (node) => await this.#first(once, await this.#greet(node, once.hasKey)),
    });
    return "answer" in sent ? sent.answer : await this.#again(once, sent.target, sent.lost);
  }

  /** Probes the node first, to fail over safely: a failed request often does not reveal whether it ran. @throws PatinaError */
  async #greet(node: URL, hasKey: boolean): Promise<Target> {
    const connection = this.#connection;
    const isBalanced = performance.now() < (this.#balancedUntilMs.get(node) ?? 0);
    // A browser cannot even distinguish a refused connection from a lost response.
    const mayBeDown = connection.isPage || connection.silentMs(node) > freshMs;
    if ((connection.count > 1 && mayBeDown) || (hasKey && !isBalanced && !this.#actors.has(node))) {
      try {
        this.#actors.set(node, await connection.probe(node));
      } catch (error) {
        throw error instanceof PatinaError ? withOutcome(error, false) : error;
      }
    }
    const actor = hasKey && !isBalanced ? (this.#actors.get(node) ?? null) : null;
    return { node, actor, isBalanced };
  }

  /** @throws PatinaError only if the request has not run, or the node has reported its outcome. */
  async #first<T>(
    once: Once<T>,
    target: Target,
  ): Promise<{ readonly answer: T } | { readonly lost: PatinaError; readonly target: Target }> {
    const { node, actor } = target;
    try {
      return { answer: await once.attempt(node, headersOf(target)) };
    } catch (error) {
      // 404 alone proves nothing: nginx answers it for a lost response if its error page is missing.
      if (isTransient(error) && error.status === 404 && this.#connection.lacksLivez(node))
        throw withOutcome(error, false);
      if (isTransient(error) && error.mayHaveRun) return { lost: error, target };
      if (actor === null || (error as PatinaError).code !== "misdirected") throw error;
      this.#actors.delete(node);
      this.#balancedUntilMs.set(node, performance.now() + balancedMs);
      return await this.#first(once, { node, actor: null, isBalanced: true });
    }
  }

  async #again<T>(
    { retries, hasKey, attempt }: Once<T>,
    target: Target,
    lost: PatinaError,
  ): Promise<T> {
    const connection = this.#connection;
    connection.leave(target.node);
    // A proxy that reports the loss may have several nodes behind it. Only the actor header keeps the others from running a retry.
    const isSafe = hasKey && !target.isBalanced && (target.actor !== null || lost.status === 0);
    if (!isSafe) throw lost;
    for (let tries = 0; tries < retries && !connection.closed; tries++) {
      await pause(delayMs(tries));
      try {
        return await attempt(target.node, headersOf(target));
      } catch (error) {
        if (!(error instanceof PatinaError)) throw error;
        // The statements were run again and failed, so the key was still free.
        if (error.code === "sql" || error.code === "nothing_changed") throw error;
        if (error.code !== "misdirected" && !isTransient(error)) throw withOutcome(error, true);
      }
    }
    throw lost;
  }
}

function headersOf({ actor }: Target): Record<string, string> {
  return actor === null ? {} : { "x-patina-actor": actor };
}
