/** Implements `node.kv` for custom protocols: a linearizable store outside the cluster, with a node's latency and no faults. */
import type { Rng } from "../../core/base/rng.ts";
import { readString } from "../scenario/json-reader.ts";
import { exactJson, isPlain, parseExact, shortened } from "../scenario/json-values.ts";
import type { SimWorld } from "../world/world.ts";
import type { Any, KeyValueStore } from "./api.ts";

/** Has the service run `apply` after `thereUs`, and resumes the process with its result `backUs` later. */
type RoundTrip = (path: string, thereUs: number, backUs: number, apply: () => Any) => Promise<Any>;

export class KeyValueService {
  readonly #values = new Map<string, string | undefined>();
  readonly #world: SimWorld;
  readonly #rng: Rng;

  constructor(world: SimWorld, rng: Rng) {
    this.#world = world;
    this.#rng = rng;
  }

  clientOf(n: number, roundTrip: RoundTrip): KeyValueStore {
    const { kernel, network, trace } = this.#world;
    const values = this.#values;
    const ask = (op: string, key: string, given: string[], apply: () => string | undefined) => {
      const path = `kv.${op}`;
      const call = `${path}(${[JSON.stringify(readString(key, path)), ...given].join(", ")})`;
      const thereUs = network.latency.sampleUs(n, 0, this.#rng);
      return roundTrip(path, thereUs, network.latency.sampleUs(0, n, this.#rng), () => {
        const json = apply();
        const text = shortened(op === "write" ? call : `${call} gives ${json}`);
        trace.write({ t: kernel.nowUs, k: "note", n, text });
        return json === undefined ? undefined : parseExact(json);
      });
    };
    return {
      read: (key) => ask("read", key, [], () => values.get(key)),
      write(key, value) {
        const json = jsonOf(value, "kv.write");
        return ask("write", key, [`${json}`], () => void values.set(key, json));
      },
      cas(key, expected, value) {
        const from = jsonOf(expected, "kv.cas");
        const to = jsonOf(value, "kv.cas");
        return ask("cas", key, [`${from}`, `${to}`], () => {
          const matches = canonical(values.get(key)) === canonical(from);
          if (matches) values.set(key, to);
          return `${matches}`;
        });
      },
    };
  }
}

function jsonOf(value: unknown, path: string): string | undefined {
  return value === undefined ? undefined : exactJson(value, path);
}

/** Equal for equal values, whatever the order of their keys. */
function canonical(json: string | undefined): string | undefined {
  if (json === undefined) return undefined;
  return JSON.stringify(JSON.parse(json), (_key, part: unknown) =>
    typeof part === "object" && part !== null && isPlain(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
}
