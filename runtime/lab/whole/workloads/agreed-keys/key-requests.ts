/** Makes random Consul requests for agreed keys and sessions, and translates their answers for the linearizability checker. */
import type { Operation } from "../../../../../sim/history/operation.ts";
import type { Draw } from "../../../../../sim/random-schema/draw.ts";
import { type Input, type Key, keyText, type Step, versionOf } from "./model.ts";

export interface ConsulRequest {
  readonly method: "GET" | "PUT" | "DELETE";
  /** After `/v1/`. */
  readonly path: string;
  readonly body?: string;
}

export interface ConsulAnswer {
  readonly outcome: Operation["outcome"];
  /** 0 if there was no answer. */
  readonly status: number;
  readonly text: string;
}

export interface KeyRequest extends ConsulRequest {
  readonly sort: "read" | "write" | "transaction" | "session";
  /** What it may have done if its outcome is unknown; null if that cannot matter. */
  readonly input: Input | null;
  /** Call if its outcome is `ok`. @returns what the history is to have */
  answered(text: string): { readonly value: Input; readonly result: string | boolean };
}

/** A key as Consul's API shows it. */
export interface ShownKey {
  readonly Key: string;
  readonly Value: string | null;
  readonly Session?: string;
  readonly LockIndex: number;
  readonly ModifyIndex: number;
}

const keyOf = ({ Value, Session = "", LockIndex }: ShownKey): Key => ({
  value: atob(Value ?? ""),
  holder: Session,
  locks: LockIndex,
});
const blank = { value: "", session: "", version: "", isDelayed: false };

/** An error counts as without effect unless it says that the outcome is unknown, so that promise is checked too. */
export async function askConsul(
  url: string,
  { method, path, body }: ConsulRequest,
  headers: Record<string, string> = {},
): Promise<ConsulAnswer> {
  try {
    const response = await fetch(`${url}/v1/${path}`, { method, body: body ?? null, headers });
    const [{ status }, text] = [response, await response.text()];
    // Consul's clients give up at an error, so this refusal has the form of an answer.
    if (response.headers.has("x-patina-not-granted")) return { outcome: "fail", status, text };
    if ([200, 404, 409].includes(status) || text.startsWith("invalid session"))
      return { outcome: "ok", status, text };
    return { outcome: text.startsWith("outcome unknown") ? "unknown" : "fail", status, text };
  } catch (error) {
    const text = String((error as Error).cause ?? error);
    return { outcome: text.includes("ECONNREFUSED") ? "fail" : "unknown", status: 0, text };
  }
}

export class KeyRequests {
  readonly #draw: Draw;
  readonly #prefix: string;
  readonly #newValue: () => string;
  readonly #sessions: string[] = [];
  /** The keys as they were last read. */
  readonly #seen = new Map<string, ShownKey>();

  /** @param newValue gives a value that no other write has */
  constructor(draw: Draw, prefix: string, newValue: () => string) {
    this.#draw = draw;
    this.#prefix = prefix;
    this.#newValue = newValue;
  }

  next(): KeyRequest {
    const draw = this.#draw;
    if (this.#sessions.length < 2) return this.#create();
    if (draw.chance(40)) return draw.chance(50) ? this.list() : this.#get();
    return draw.chance(92) ? this.#write() : this.#destroy();
  }

  list(): KeyRequest {
    const names = ["a", "b"].map((name) => this.#prefix + name);
    const path = `kv/${this.#prefix}?recurse${this.#draw.one(["", "&stale", "&consistent"])}`;
    return this.#read(path, { ...blank, verb: "get-tree", key: this.#prefix }, names);
  }

  #get(): KeyRequest {
    const key = this.#key();
    const blocking = `?index=${this.#seen.get(key)?.ModifyIndex ?? 1}&wait=300ms`;
    const path = `kv/${key}${this.#draw.one(["", "?stale", "?consistent", blocking])}`;
    return this.#read(path, { ...blank, verb: "get-or-empty", key }, [key]);
  }

  /** @param names the keys that the answer covers */
  #read(path: string, step: Step, names: readonly string[]): KeyRequest {
    const answered = (text: string) => {
      const shown = JSON.parse(text || "[]") as ShownKey[];
      for (const name of names) this.#seen.delete(name);
      for (const one of shown) this.#seen.set(one.Key, one);
      const found = shown.map((one) => keyText(one.Key, keyOf(one))).join("");
      const missing = keyText(step.key, { value: "", holder: "", locks: 0 });
      const result = step.verb === "get-tree" ? found : found || missing;
      return { value: { op: "txn", steps: [step] } as const, result };
    };
    return { sort: "read", method: "GET", path, input: null, answered };
  }

  /** Without TTL and lock delay, since the model has no clock. */
  #create(): KeyRequest {
    const Behavior = this.#draw.one(["release", "delete"]);
    const body = JSON.stringify({ Checks: [], LockDelay: "0s", Behavior });
    const answered = (text: string) => {
      const { ID: id } = JSON.parse(text) as { ID: string };
      this.#sessions.push(id);
      const value = { op: "create", id, deletes: Behavior === "delete", delays: false } as const;
      return { value, result: id };
    };
    return { sort: "session", method: "PUT", path: "session/create", body, input: null, answered };
  }

  #destroy(): KeyRequest {
    const input = { op: "destroy", id: this.#sessions.shift() as string } as const;
    const path = `session/destroy/${input.id}`;
    const answered = () => ({ value: input, result: true });
    return { sort: "session", method: "PUT", path, input, answered };
  }

  #write(): KeyRequest {
    const step = this.#step();
    const { verb, key, value, session, index } = step;
    const steps = this.#draw.chance(25) ? [step, this.#step()] : [step];
    const input = { op: "txn", steps } as const;
    const answered = (text: string) => ({
      value: input,
      result: text === "true" || text.includes('"Errors":null'),
    });
    if (steps.length > 1) {
      const body = JSON.stringify(steps.map((one) => ({ KV: { ...one, value: btoa(one.value) } })));
      return { sort: "transaction", method: "PUT", path: "txn", body, input, answered };
    }
    const queries = {
      set: "",
      delete: "",
      lock: `acquire=${session}`,
      unlock: `release=${session}`,
    };
    const path = `kv/${key}?${queries[verb as keyof typeof queries] ?? `cas=${index}`}`;
    return verb.startsWith("delete")
      ? { sort: "write", method: "DELETE", path, input, answered }
      : { sort: "write", method: "PUT", path, body: value, input, answered };
  }

  #step(): Step & { index: number } {
    const [draw, key] = [this.#draw, this.#key()];
    const last = this.#seen.get(key);
    const verbs = ["set", "set", "cas", "cas", "lock", "lock", "unlock", "delete", "delete-cas"];
    return {
      ...blank,
      verb: draw.one(verbs),
      key,
      value: this.#newValue(),
      // A session is valid at every node, so another client's serves too.
      session: draw.one([...this.#sessions, ...(last?.Session ? [last.Session] : [])]),
      index: last?.ModifyIndex ?? 0,
      version: last === undefined ? "" : versionOf(0, keyOf(last)),
    };
  }

  #key(): string {
    return this.#prefix + this.#draw.one(["a", "b"]);
  }
}
