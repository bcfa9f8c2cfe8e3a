/** Clients that write rows at any host that accepts them. */
import type { Rng } from "../../core/base/rng.ts";
import type { Chunk, Op, Store } from "../../core/node/store.ts";
import { targetChunkBytes } from "../../core/wire/limits.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { pick } from "../kernel/rng.ts";
import type { Fleet, Script } from "./fleet.ts";
import type { Request, WriteHistory } from "./write-history.ts";

/** Clients move on to new keys, since a later write of a row would hide the loss of an earlier one. */
const [writesPerKey, keysInUse] = [3, 12];

export class Writers implements Check {
  readonly #fleet: Fleet;
  readonly #history: WriteHistory;
  readonly #rng: Rng;
  #lastId = 0;
  /** The request whose transaction is running. */
  #request: Request | null = null;

  constructor(fleet: Fleet, history: WriteHistory, rng: Rng) {
    this.#fleet = fleet;
    this.#history = history;
    this.#rng = rng;
  }

  *script(ratePerSec: number): Script {
    while (this.#fleet.nowMs < this.#fleet.world.scenario.durationMs) {
      const { running } = this.#fleet;
      if (running.length > 0) this.write(pick(this.#rng, running));
      yield (2000 / ratePerSec) * this.#rng.unit();
    }
  }

  /** @param isLarge whether the transaction is to take several messages */
  write(node: SimNode, isLarge = false): void {
    const id = ++this.#lastId;
    const key = `fleet/k${Math.floor(id / writesPerKey) + this.#rng.below(keysInUse)}`;
    const wish = pick(this.#rng, ["upsert", "update", "delete", "delete"] as const);
    const ops = (): Op[] => {
      if (node.waits?.isReady !== true) return [];
      const read =
        [...(node.store as Store).rows("kv")]
          .find(([k]) => k === key)
          ?.slice(1)
          .map(Number) ?? [];
      this.#request = { id, key, kind: read.length === 0 ? "upsert" : wish, read };
      return [opOf(this.#request), ...(isLarge ? padding(id) : [])];
    };
    node.submit({ type: "work", ops, done: () => (this.#request = null) });
  }

  committed(node: SimNode, chunks: readonly Chunk[], again?: boolean): void {
    const { actor, version } = chunks[0] as Chunk;
    if (this.#request !== null && again !== true)
      this.#history.acknowledged(node, this.#request, { actor, from: version, to: version });
  }
}

function opOf({ id, key: k, kind }: Request): Op {
  if (kind === "delete") return [kind, "kv", { k }];
  return kind === "update"
    ? [kind, "kv", { k }, { v: `${id}` }]
    : [kind, "kv", { k, v: `${id}`, n: id }];
}

function padding(id: number): Op[] {
  return ["pad/a", "pad/b", "pad/c"].map((k) => [
    "upsert",
    "kv",
    { k, v: `${id}`.padEnd(targetChunkBytes, "x") },
  ]);
}
