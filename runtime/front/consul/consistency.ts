/**
 * Consul's consistency modes, for what a node answers from its own database. A majority of the members stands for
 * Consul's leader. A read without `consistent` or `max_stale` is answered on every side of a partition.
 */
import type { Catalog } from "../../engine/catalog/catalog.ts";
import { parseDuration } from "../../engine/catalog/definitions/fields.ts";
import type { NodeService } from "../../engine/service/node-service.ts";
import { Refusal, type Reply, withoutLeader } from "./reply.ts";

/** How long a read waits to catch up. A Consul server without a leader holds a request for the same time. */
const timeoutMs = 7000;

/** Consul's clients recognise these words. */
const noLeader = "No cluster leader";

type Node = Pick<NodeService, "withoutMajorityMs" | "catchUpWithMajority">;

export class Consistency {
  readonly #node: Node;
  readonly #catalog: Pick<Catalog, "showStored">;
  /** The latest round of catching up with a majority of the members. It resolves even if the round fails. */
  #last: Promise<unknown> = Promise.resolve();
  /** The next round, shared by all waiting requests. A round that began before a request arrived could miss writes it must see. */
  #next: Promise<void> | null = null;

  constructor(node: Node, catalog: Pick<Catalog, "showStored">) {
    this.#node = node;
    this.#catalog = catalog;
  }

  /** Null if the read may be answered now. Otherwise resolves when it may. @throws Refusal */
  admit(parameters: URLSearchParams): Promise<void> | null {
    const limitMs = maxStaleMs(parameters);
    if (!parameters.has("consistent") && (this.#node.withoutMajorityMs ?? 0) <= limitMs)
      return null;
    if (this.#next === null) {
      this.#next = this.#last.then(() => this.#catchUp());
      this.#last = this.#next.catch(() => {});
    }
    return this.#next;
  }

  /** The reply with its leader headers corrected, or an error if the majority was lost while the request was held. */
  marked(reply: Reply, parameters: URLSearchParams): Reply | Refusal {
    const { withoutMajorityMs = 0 } = this.#node;
    if (withoutMajorityMs === 0) return reply;
    const limitMs = parameters.has("consistent") ? 0 : maxStaleMs(parameters);
    return withoutMajorityMs > limitMs ? minority() : withoutLeader(reply, withoutMajorityMs);
  }

  async #catchUp(): Promise<void> {
    this.#next = null;
    if ((await this.#node.catchUpWithMajority?.(timeoutMs)) === false) {
      if ((this.#node.withoutMajorityMs ?? 0) > 0) throw minority();
      throw new Refusal(
        500,
        `${noLeader}: this node could not get the latest writes of the running members; ask another node`,
      );
    }
    await this.#catalog.showStored(timeoutMs);
  }
}

function minority(): Refusal {
  return new Refusal(
    500,
    `${noLeader}: this node does not reach a majority of the members; ask another node, or accept a stale answer`,
  );
}

/** @throws Refusal */
function maxStaleMs(parameters: URLSearchParams): number {
  const text = parameters.get("max_stale");
  if (text === null || text === "") return Infinity;
  const ms = parseDuration(text);
  if (ms === null) throw new Refusal(400, `invalid max_stale "${text}": use a duration such as 5s`);
  // As in Consul, zero sets no limit.
  return ms > 0 ? ms : Infinity;
}
