/** Implements `node.call` and `node.quorum` for custom protocols: requests to other nodes, which end in a reply or a timeout. */
import { readArray, readInteger, readObject, ScenarioError } from "../scenario/json-reader.ts";
import type { CallResult, PeerCallOptions, ProtocolMessage, Quorum, QuorumOptions } from "./api.ts";
import { Unserved } from "./replies.ts";

const defaultTimeoutMs = 1000;
const optionKeys = ["timeoutMs", "reliable", "bytes"];

/** What calls need of their process. */
interface Caller {
  send(to: number, message: ProtocolMessage, options: unknown, id: string): void;
  /** Returns a function that cancels the timeout. */
  timeout(ms: unknown, due: () => void): () => void;
}

export class PeerCalls {
  readonly #pending = new Map<string, (result: CallResult) => void>();
  readonly #caller: Caller;
  readonly #boot: number;
  #made = 0;

  constructor(boot: number, caller: Caller) {
    this.#boot = boot;
    this.#caller = caller;
  }

  call(to: number, message: ProtocolMessage, options: PeerCallOptions = {}): Promise<CallResult> {
    readObject(options, "call", optionKeys);
    if (Array.isArray(to)) throw new ScenarioError("call", "asks one node; quorum asks several");
    const { timeoutMs = defaultTimeoutMs, ...sending } = options;
    // The id includes the boot number, so that a late reply to an earlier process is not taken for the reply to this call.
    const id = `${this.#boot}/${this.#made++}`;
    const cancel = this.#caller.timeout(timeoutMs, () => {
      const error = `no reply from node ${to} in ${timeoutMs} ms`;
      this.end(id, { ok: false, code: "timeout", error });
    });
    this.#caller.send(to, message, sending, id);
    return new Promise((resolve) => {
      this.#pending.set(id, (result) => {
        cancel();
        resolve(result.ok ? { ok: true, value: result.value } : new Unserved(result));
      });
    });
  }

  quorum(
    to: readonly number[],
    message: ProtocolMessage,
    count: number,
    options: QuorumOptions = {},
  ): Promise<Quorum> {
    readObject(options, "quorum", [...optionKeys, "accept"]);
    readArray(to, "quorum");
    readInteger(count, "quorum.count", 0, Infinity);
    const { accept = () => true, ...ofCall } = options;
    const calls = [...new Set(to)].map((n) => [n, this.call(n, message, ofCall)] as const);
    const values: unknown[] = [];
    let open = calls.length;
    return new Promise((resolve) => {
      const decide = (): void => {
        const ok = values.length >= count;
        if (ok || values.length + open < count) resolve({ ok, values: [...values] });
      };
      decide();
      for (const [from, call] of calls) {
        void call.then((result) => {
          open--;
          if (result.ok && accept(result.value, from)) values.push(result.value);
          decide();
        });
      }
    });
  }

  /** Ends a call. A late or duplicate reply is ignored. */
  end(id: string, result: CallResult): void {
    this.#pending.get(id)?.(result);
    this.#pending.delete(id);
  }
}

/** The message that carries the result of the `answer` handler back. */
export function replyTo({ kind }: ProtocolMessage, value: unknown): ProtocolMessage & CallResult {
  const result: CallResult = value instanceof Unserved ? value : { ok: true, value: value ?? null };
  return { kind: `${kind}-reply`, ...result };
}
