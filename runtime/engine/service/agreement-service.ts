/** The interface through which front ends reach the voters, who decide locks and agreed keys by consensus. It checks no rights. */
import type { Command, Result } from "../../../core/agreement/commands.ts";
import type { Head } from "../../../core/wire/migration-messages.ts";
import type { AgreementEffect, AgreementEvent } from "../../../core/agreement/messages.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";
import { onAbortDuring } from "./on-abort.ts";

export interface AskOptions {
  /** Cancels the request, which then rejects with the signal's reason. A write may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** The node of a `NodeCommand`; by default this one. */
  readonly to?: Address | undefined;
  /** For a client that holds or wants a lock: what it has written at other nodes, and how long a grant may wait for writes. */
  readonly holder?: { readonly wrote: readonly Head[]; readonly waitMs?: number } | undefined;
}

export interface AgreementApi {
  /** The newest group of voters that this node knows. In an API worker it may be a second old. */
  readonly group: Group | null;
  /** Indexes and times must be safe whole numbers, not negative. */
  ask(command: Command, options?: AskOptions): Promise<Result>;
}

export type Question = Extract<AgreementEvent, { type: "request" | "cancel" }> &
  Pick<AskOptions, "holder">;
export type Answer = Extract<AgreementEffect, { type: "answer" }>;

/** Implements `AgreementApi` by sending each request to another thread or process. */
export class AgreementCaller implements AgreementApi {
  group: Group | null = null;
  readonly #send: (question: Question) => void;
  readonly #waiting = new Map<number, (result: Result) => void>();
  #lastId = 0;

  constructor(send: (question: Question) => void) {
    this.#send = send;
  }

  async ask(command: Command, { signal, to, holder }: AskOptions = {}): Promise<Result> {
    signal?.throwIfAborted();
    const id = ++this.#lastId;
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    this.#waiting.set(id, resolve);
    this.#send({ type: "request", id, command, ...(to && { to }), ...(holder && { holder }) });
    return await onAbortDuring(promise, signal, () => {
      if (this.#waiting.delete(id)) this.#send({ type: "cancel", id });
      reject(signal?.reason);
    });
  }

  answered({ id, result }: Answer): void {
    this.#waiting.get(id)?.(result);
    this.#waiting.delete(id);
  }
}

/** The body of `POST /v1/agreement`. Nodes are given by name or gossip address. */
export type AgreementOrder = Readonly<
  | { order: "init"; voters: string[]; prefixes: string[]; force: boolean }
  | { order: "replace"; old: string; new: string }
  | { order: "retire"; old: string }
  | { order: "voters"; voters: string[] }
  | { order: "add_prefix"; prefix: string; force: boolean }
  | { order: "remove_prefix"; prefix: string }
  | {
      order: "recover";
      voters: string[];
      old_voters_are_gone: true;
      delay_ms?: number | undefined;
      keys_from?: "voter" | "mirror" | undefined;
    }
>;
