/** Generated sessions, locks and transactions on a real Consul and a real node. For more: `npm run search:consul`. */
import { expect, test } from "vitest";
import { verbs } from "../../../core/agreement/commands.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";
import { deep } from "../../depth.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { needs } from "../../support/needs.ts";
import { type Answered, consulAt } from "../../support/small-consul.ts";
import { realConsul } from "./programs.ts";

const names = ["a", "a/b", "\uFF01", "\u{1F600}"];
const uuid = /[\da-f]{8}-[\da-f-]{27}/g;
/** Consul 1.7 lacks it. */
const sharedVerbs = verbs.filter((verb) => verb !== "get-or-empty");

/** Two clients with one seed send the same requests, each with the ids and indexes that its own server gave. */
class Client {
  readonly #api: ReturnType<typeof consulAt>;
  readonly #draw: Draw;
  readonly #prefix: string;
  /**
   * Consul 1.7 resets LockIndex at a plain write, and so changes a key that is written again as it is. A history has
   * either no plain writes, or no locks, or no repeated values and no LockIndex.
   */
  readonly #kind: "locks" | "plain" | "mixed";
  readonly #sessions = ["00000000-0000-0000-0000-000000000000"];
  readonly #indexes = new Map<string, number>();
  readonly #ranks: string[] = [];
  log = "";

  constructor(api: ReturnType<typeof consulAt>, seed: string) {
    this.#api = api;
    this.#draw = new Draw(createRng(seed));
    this.#prefix = `locks/${seed}/`;
    this.#kind = this.#draw.one(["locks", "plain", "mixed", "mixed"]);
  }

  /** @returns the answer to one request, and all keys after it */
  async step(): Promise<unknown[]> {
    const [method, path, body] = this.#request();
    const text =
      typeof body === "string"
        ? body
        : JSON.stringify(body)?.replaceAll(/(?<="Flags":)"(\d+)"/g, "$1");
    this.log += `\n${method} ${path} ${text ?? ""}`;
    const answer = await this.#api.send(method, path, text);
    if (answer.json?.ID) this.#sessions.push(answer.json.ID);
    const all = await this.#api.get(`kv/${this.#prefix}?recurse`);
    for (const { Key, ModifyIndex } of all.json ?? []) {
      expect(all.index).toBeGreaterThanOrEqual(ModifyIndex);
      // Some stay outdated.
      if (this.#draw.chance(60)) this.#indexes.set(Key, ModifyIndex);
    }
    return [
      answer.status,
      method === "GET" && answer.index > 0,
      this.#shown(answer),
      this.#shown(all),
    ];
  }

  #session(): string {
    return this.#draw.one(this.#sessions.slice(-2));
  }

  #operation(among: readonly string[]) {
    const draw = this.#draw;
    const without: string[] = { locks: ["set", "cas"], plain: ["lock"], mixed: [] }[this.#kind];
    const Key = this.#prefix + draw.one(names);
    return {
      Verb: draw.one(among.filter((verb) => !without.includes(verb))),
      Key,
      Value: btoa(this.#kind === "mixed" ? String(draw.between(0, 1e9)) : draw.one(["", "x"])),
      Flags: draw.one(["0", "0", "16210313421097356768"]),
      Index: draw.one([0, this.#indexes.get(Key) ?? 1, this.#indexes.get(Key) ?? 0]),
      Session: draw.chance(5) ? "" : this.#session(),
    };
  }

  #request(): [method: string, path: string, body?: unknown] {
    const draw = this.#draw;
    if (draw.chance(this.#sessions.length < 3 ? 50 : 6))
      return ["PUT", "session/create", this.#definition()];
    if (draw.chance(12)) {
      const verb = draw.one(["info", "renew", "destroy"]);
      return [verb === "info" ? "GET" : "PUT", `session/${verb}/${this.#session()}`];
    }
    if (draw.chance(35)) {
      const length = draw.between(1, 3);
      return ["PUT", "txn", Array.from({ length }, () => ({ KV: this.#operation(sharedVerbs) }))];
    }
    const among = "set cas cas lock lock lock unlock get get delete".split(" ");
    const { Verb, Key, Value, Flags, Index, Session } = this.#operation(among);
    if (Verb === "get")
      return [
        "GET",
        `kv/${Key}?${draw.one(["", "raw", "recurse", "recurse&raw", "keys", "keys&separator=/"])}`,
      ];
    if (Verb === "delete")
      return ["DELETE", `kv/${Key}?${draw.one(["", "recurse", `cas=${Index}`])}`];
    const mode = { cas: `cas=${Index}`, lock: `acquire=${Session}`, unlock: `release=${Session}` };
    return ["PUT", `kv/${Key}?flags=${Flags}&${mode[Verb as "cas"] ?? ""}`, atob(Value)];
  }

  /** No TTL and no lock delay ends within a history. */
  #definition(): object {
    const draw = this.#draw;
    const wrong = [
      { ttl: "9s" },
      { ttl: 10 },
      { Behavior: "x" },
      { Node: "x" },
      { Checks: ["x"], NodeChecks: undefined },
    ];
    return {
      Name: draw.one([undefined, "é"]),
      ttl: draw.one([undefined, "0s", "3600.0s"]),
      Behavior: draw.one([undefined, "release", "delete"]),
      LockDelay: draw.one(["0s", 0, "0s", "1m", 60, 60e9]),
      [draw.one(["Checks", "NodeChecks"])]: draw.one([undefined, [], ["serfHealth"]]),
      ...(draw.chance(15) && draw.one(wrong)),
    };
  }

  /** Ids and indexes are numbered as they first appear. Of errors, only what clients look at is kept. */
  #shown({ status, text, json }: Answered): unknown {
    if (status === 409) {
      // If a lock delay is running, Consul names no other failure.
      const errors: { OpIndex: number; What: string }[] = json.Errors;
      const delayed = errors.filter(({ What }) => What.includes("lock delay"));
      return (delayed.length > 0 ? delayed : errors).map(({ OpIndex }) => OpIndex);
    }
    if (status !== 200) return /^invalid session "\w/.test(text);
    if (json === undefined) return text;
    const rank = (name: string): string => {
      if (!this.#ranks.includes(name)) this.#ranks.push(name);
      return String(this.#ranks.indexOf(name));
    };
    // For a write that changes nothing, Consul 1.7 answers with an index that it does not store.
    const mayRepeat = this.#kind !== "mixed" && json.Results !== undefined;
    const kept = mayRepeat ? text.replaceAll(/,"ModifyIndex":\d+/g, "") : text;
    const plain = JSON.parse(
      kept
        .replaceAll(uuid, rank)
        .replaceAll(/(?<=(Create|Modify)Index":)\d+/g, rank)
        .replaceAll(/(?<="Flags":)\d+/g, '"$&"'),
      (key, value: unknown) => (key === "LockIndex" && this.#kind === "mixed" ? 0 : value),
    );
    return plain.Results ?? plain;
  }
}

const { PATINA_TEST_SEED: given, PATINA_TEST_DEPTH: depth } = process.env;
const seeds = given
  ? [given]
  : Array.from({ length: deep(8) }, (_, i) => `${depth ? Date.now() : "l"}.${i}`);

test("Consul and Patina give the same answers about sessions, locks and transactions", {
  ...needs("consul"),
  timeout: 1_200_000,
}, async () => {
  const [consul, patina] = await Promise.all([realConsul(), agreementCluster({ nodes: 1 })]);
  const node = consulAt(new URL(patina.consul(0)).host);
  for (const seed of seeds) {
    const theirs = new Client(consul, seed);
    const ours = new Client(node, seed);
    for (let i = 0; i < 100; i++) {
      const [expected, seen] = await Promise.all([theirs.step(), ours.step()]);
      expect(seen, `PATINA_TEST_SEED=${seed}${ours.log}`).toEqual(expected);
    }
  }
});
