/** The main process's end of an API worker's `RemoteNode`: answers the worker's calls for as long as it runs. */
import { type NodeService, ServiceError, Withdrawal } from "../service/node-service.ts";
import { plainError, type PlainResult } from "../service/result.ts";
import { LiveEndpoint } from "./live-endpoint.ts";
import {
  type Ask,
  type Asks,
  factsOf,
  type SinkNumber,
  type ToMain,
  type ToWorker,
} from "./messages.ts";

type Answers = {
  readonly [What in keyof Asks]: (
    given: Asks[What]["given"],
    call: number,
  ) => Asks[What]["got"] | Promise<Asks[What]["got"]>;
};

export interface NodeEndpointOptions {
  readonly node: NodeService;
  /** The metrics of the whole node, in Prometheus' text format. */
  readonly metrics: () => Promise<string>;
  readonly send: (message: ToWorker) => void;
}

export class NodeEndpoint {
  readonly #node: NodeService;
  readonly #send: (message: ToWorker) => void;
  readonly #live: LiveEndpoint;
  readonly #answers: Answers;
  /** Running transactions, by call id. */
  readonly #withdrawals = new Map<number, Withdrawal>();
  /** Active trace subscriptions, each with the function that stops it. */
  readonly #traces = new Map<SinkNumber, () => void>();
  readonly #forget: readonly (() => void)[];

  constructor({ node, metrics, send }: NodeEndpointOptions) {
    this.#node = node;
    this.#send = send;
    const live = new LiveEndpoint(send);
    this.#live = live;
    this.#answers = {
      transact: async (given, call) => {
        const withdrawal = new Withdrawal();
        this.#withdrawals.set(call, withdrawal);
        const result = await node.transact({ ...given, withdrawal });
        const plain: PlainResult =
          result.type === "failed" ? { ...result, error: plainError(result.error) } : result;
        return { result: plain, actorId: node.actorId };
      },
      waitApplied: (given) => node.waitApplied(...given),
      waitPeers: (given) => node.waitPeers(...given),
      facts: () => factsOf(node),
      status: () => node.status(),
      metrics,
      planSchema: (schema) => node.planSchema(schema),
      changeSchema: (given) => node.changeSchema(...given),
      undoSchema: (options) => node.undoSchema(options),
      adoptRows: () => node.adoptRows(),
      orderCanary: (order) => node.orderCanary(order),
      backup: async (path) => {
        await node.backup(path);
        return null;
      },
      reload: () => node.reload(),
      subscribe: ({ request, start, sink }) =>
        live.follow(sink, (to, left) => node.live.subscribe(request, start, to, left)),
      resume: ({ id, start, sink }) => live.follow(sink, (to) => node.live.resume(id, start, to)),
      watch: ({ table, from, sink }) => live.follow(sink, (to) => node.live.watch(table, from, to)),
      find: (id) => node.live.find(id),
      list: () => node.live.list(),
    };
    send({ type: "schema", schema: node.schema() });
    send({ type: "facts", facts: factsOf(node) });
    this.#forget = [
      node.onSchema(() => send({ type: "schema", schema: node.schema() })),
      node.onMember((member) => send({ type: "member", member })),
    ];
  }

  /** @returns false if the message is not for this endpoint. */
  take(message: ToMain): boolean {
    switch (message.type) {
      case "ask":
        void this.#answer(message);
        return true;
      case "withdraw": {
        const why = new ServiceError("refused", "the request was cancelled");
        this.#withdrawals.get(message.call)?.withdraw(why);
        return true;
      }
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
      case "told":
        this.#live.taken(message.frame);
        return true;
      default:
        return false;
    }
  }

  async #answer({ call, what, given }: Ask): Promise<void> {
    try {
      const answer = this.#answers[what] as (
        given: Ask["given"],
        call: number,
      ) => Promise<Asks[keyof Asks]["got"]>;
      this.#send({ type: "got", call, got: await answer(given, call) });
    } catch (error) {
      this.#send({ type: "failed", call, error: plainError(error) });
    } finally {
      this.#withdrawals.delete(call);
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
    for (const forget of this.#forget) forget();
    for (const stop of this.#traces.values()) stop();
    this.#traces.clear();
    this.#live.close();
  }
}
