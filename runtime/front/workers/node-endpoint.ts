/** The main process's end of an API worker's `RemoteNode`: answers the worker's calls for as long as it runs. */
import { type NodeService, ServiceError, Withdrawal } from "../../engine/service/node-service.ts";
import { plainError, type PlainResult } from "../../engine/service/result.ts";
import { LiveEndpoint } from "./live-endpoint.ts";
import {
  type AdaptedCalls,
  factsOf,
  type MainCalls,
  type SinkNumber,
  type ToMain,
  type ToWorker,
} from "./messages.ts";
import { answerCall } from "../../base/process/rpc.ts";
import type { CurrentOverlay } from "../../engine/readers/overlay.ts";

export interface NodeEndpointOptions {
  readonly node: NodeService & { readonly overlay?: CurrentOverlay };
  /** The metrics of the whole node, in Prometheus' text format. */
  readonly metrics: () => Promise<string>;
  readonly send: (message: ToWorker) => void;
}

export class NodeEndpoint {
  readonly #node: NodeService;
  readonly #send: (message: ToWorker) => void;
  readonly #live: LiveEndpoint;
  readonly #adapted: AdaptedCalls;
  /** Running transactions, by ticket. */
  readonly #withdrawals = new Map<number, Withdrawal>();
  /** Active trace subscriptions, each with the function that stops it. */
  readonly #traces = new Map<SinkNumber, () => void>();
  /** Requests that wait for agreement, by id. */
  readonly #questions = new Map<number, AbortController>();
  readonly #stopListening: readonly (() => void)[];

  constructor({ node, metrics, send }: NodeEndpointOptions) {
    this.#node = node;
    this.#send = send;
    const live = new LiveEndpoint(send);
    this.#live = live;
    this.#adapted = {
      transact: async (request, ticket) => {
        const withdrawal = new Withdrawal();
        this.#withdrawals.set(ticket, withdrawal);
        try {
          const result = await node.transact({ ...request, withdrawal });
          const plain: PlainResult =
            result.type === "failed" ? { ...result, error: plainError(result.error) } : result;
          return { result: plain, actorId: node.actorId };
        } finally {
          this.#withdrawals.delete(ticket);
        }
      },
      facts: () => factsOf(node),
      metrics,
      subscribe: (request, start, sink) =>
        live.follow(sink, (to, left) => node.live.subscribe(request, start, to, left)),
      resume: (id, start, sink) => live.follow(sink, (to) => node.live.resume(id, start, to)),
      watch: (table, from, sink) => live.follow(sink, (to) => node.live.watch(table, from, to)),
      find: (id) => node.live.find(id),
      list: () => node.live.list(),
    };
    send({ type: "schema", schema: node.schema() });
    send({ type: "facts", facts: factsOf(node) });
    this.#stopListening = [
      node.onSchema(() => send({ type: "schema", schema: node.schema() })),
      node.onReadable?.(() => send({ type: "facts", facts: factsOf(node) })) ?? (() => {}),
      node.onMember((member) => send({ type: "member", member })),
      node.overlay?.follow((overlay) => send({ type: "overlay", overlay })) ?? (() => {}),
    ];
  }

  /** @returns false if the message is not for this endpoint. */
  take(message: ToMain): boolean {
    switch (message.type) {
      case "call": {
        const target = message.name in this.#adapted ? this.#adapted : this.#node;
        answerCall(target as MainCalls, message, this.#send, plainError);
        return true;
      }
      case "withdraw": {
        const why = new ServiceError("refused", "the request was cancelled");
        this.#withdrawals.get(message.ticket)?.withdraw(why, message.interrupts);
        return true;
      }
      case "request": {
        const { id, command, to, holder } = message;
        const cancel = new AbortController();
        this.#questions.set(id, cancel);
        void this.#node.agreement
          ?.ask(command, { to, holder, signal: cancel.signal })
          .then(
            (result) => this.#send({ type: "answer", id, result }),
            () => {},
          )
          .finally(() => this.#questions.delete(id));
        return true;
      }
      case "cancel":
        this.#questions.get(message.id)?.abort();
        return true;
      case "trace":
        this.#trace(message);
        return true;
      case "stop":
        this.#live.stop(message.sink);
        this.#traces.get(message.sink)?.();
        this.#traces.delete(message.sink);
        return true;
      case "pace":
        for (const [sink, isBehind] of message.behind) this.#live.pace(sink, isBehind);
        return true;
      case "delivered":
        this.#live.taken(message.frame);
        return true;
      default:
        return false;
    }
  }

  /** Sends the lines of one turn of the event loop in one message. */
  #trace({ sink, planes }: Extract<ToMain, { readonly type: "trace" }>): void {
    let lines: string[] = [];
    const stop = this.#node.onTrace((line) => {
      if (lines.push(line) > 1) return;
      queueMicrotask(() => {
        this.#send({ type: "lines", sink, lines });
        lines = [];
      });
    }, planes);
    this.#traces.set(sink, stop);
  }

  /** Call when the worker has exited. Work that its clients started continues, as it does when they disconnect. */
  close(): void {
    for (const stop of this.#stopListening) stop();
    for (const stop of this.#traces.values()) stop();
    this.#traces.clear();
    for (const question of this.#questions.values()) question.abort();
    this.#live.close();
  }
}
