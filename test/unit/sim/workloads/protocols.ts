/** Small protocols for every workload. Each is correct unless it is given a bug. */
import type { ModuleDefinition } from "../../../../sim/module/api.ts";
import type { Any } from "../../../../sim/protocol/api.ts";
import { refusal } from "../../../../sim/protocol/replies.ts";

export type Make = NonNullable<ModuleDefinition["protocol"]>;

/** Node 0 applies each request once, and stores it. The others forward requests as datagrams. */
export function central(bug = ""): Make {
  return (node) => {
    const state = { log: [], keys: {}, count: 0, locks: {} };
    const results = new Map<string, unknown>();
    const waiting = new Map<string, (value: unknown) => void>();
    const cache = new Map<unknown, unknown>();
    const journal = node.disk.keys().map((_, i) => node.disk.get(String(i)));
    for (const { id, data, atMs } of journal) results.set(id, apply(state, data, atMs, bug));
    const hasRestarted = journal.length > 0;
    const serve = (id: string, data: Any): unknown => {
      if (data.op === "read") return apply(state, data, node.nowMs, bug);
      if (results.has(id) && bug !== "applies duplicates") return results.get(id);
      if (bug !== "stores nothing") {
        node.disk.set(String(journal.push(id) - 1), { id, data, atMs: node.nowMs });
        node.disk.sync();
      }
      results.set(id, apply(state, data, node.nowMs, bug));
      return results.get(id);
    };
    return {
      request(data, reply) {
        const id = String(node.rng.unit());
        const isRead = data.op === "read";
        if (bug === "caches reads" && isRead && cache.has(data.key) && node.rng.chance(0.5)) {
          reply(cache.get(data.key));
          return;
        }
        waiting.set(id, (value) => {
          if (isRead) cache.set(data.key, value);
          reply(bug === "refuses what it did" && node.rng.chance(0.1) ? refusal("busy") : value);
        });
        node.send(0, { kind: "ask", id, data });
        if (bug === "acknowledges at once" && !isRead) reply();
      },
      message(from, { kind, id, data, value }) {
        if (kind === "done") waiting.get(id)?.(value);
        else if (bug !== "hangs after a restart" || !hasRestarted)
          node.send(from, { kind: "done", id, value: serve(id, data) });
      },
    };
  };
}

function apply(state: Any, data: Any, nowMs: number, bug: string): unknown {
  const { op, key, value, from, to, owner, leaseMs = Infinity } = data;
  const held = state.locks[key];
  switch (op) {
    case "generate":
      return state.count++;
    case "append":
      return state.log.push(value) - 1;
    case "write":
      state.keys[key] = value;
      return null;
    case "cas":
      if (state.keys[key] !== from && bug !== "compares nothing") return false;
      state.keys[key] = to;
      return true;
    case "acquire": {
      const factor = { "expires early": 0.7, "never expires": Infinity }[bug] ?? 1;
      if (held !== undefined && nowMs < held.sinceMs + leaseMs * factor) return false;
      state.locks[key] = { owner, sinceMs: nowMs };
      return held !== undefined && bug === "reuses a token" ? state.count : ++state.count;
    }
    case "release":
      if (held?.owner === owner || bug === "releases for anyone") state.locks[key] = undefined;
      return null;
    default:
      return key === undefined ? state.log : (state.keys[key] ?? null);
  }
}

/** Every node stores the changes that it knows of, and tells a random peer now and then. */
export function gossip(isCounter: boolean, bug = ""): Make {
  return (node) => {
    const changes = new Map<string, Any>(node.disk.keys().map((id) => [id, node.disk.get(id)]));
    const learn = (id: string, change: Any): void => {
      if (changes.has(id)) return;
      changes.set(id, change);
      if (bug !== "stores nothing") node.disk.set(id, change);
    };
    const values = (): number[] => {
      const all = [...changes.values()];
      const gone = new Set(all.filter(({ op }) => op === "remove").map(({ value }) => value));
      return all.map(({ value }) => value).filter((value) => !gone.has(value));
    };
    const tell = (to: number | readonly number[], some: [string, Any][]): void => {
      const told = some.filter(([, { op }]) => op !== "remove" || bug !== "keeps removals local");
      node.send(to, { kind: "changes", told });
    };
    return {
      start: () => node.setTimer("tell", 500),
      timer() {
        if (bug !== "sends once") tell(node.rng.sample(node.peers, 1), [...changes]);
        node.setTimer("tell", 500);
      },
      message(_from, { told }) {
        const isNew = bug === "applies duplicates" && told.length === 1;
        for (const [id, change] of told) learn(isNew ? String(node.rng.unit()) : id, change);
      },
      request(data, reply) {
        if (data.op === "read") reply(isCounter ? values().reduce((a, b) => a + b, 0) : values());
        else if (data.op === "remove" && !values().includes(data.value)) reply(false);
        else {
          const id = String(node.rng.unit());
          learn(id, data);
          node.disk.sync();
          tell(node.peers, [[id, data]]);
          reply(true);
        }
      },
    };
  };
}
