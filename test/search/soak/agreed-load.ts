/** Clients of Consul's API on real nodes, whose history must be linearizable. */
import { setTimeout as sleep } from "node:timers/promises";
import { checkLinearizable, type Operation } from "../../../packaging/exports/sim.ts";
import { until } from "../../../runtime/lab/cluster/until.ts";
import {
  askConsul,
  type KeyRequest,
  KeyRequests,
} from "../../../runtime/lab/whole/workloads/agreed-keys/key-requests.ts";
import { consulModel } from "../../../runtime/lab/whole/workloads/agreed-keys/model.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";

export const agreedPrefix = "locks/";
/** Each unknown outcome can double the checker's work, so the clients move on to new keys and sessions. */
const [maxCalls, maxUnknown] = [300, 6];

interface Part {
  readonly prefix: string;
  readonly calls: Operation[];
  readonly requests: KeyRequests;
}

export class AgreedLoad {
  readonly counts = { answered: 0, written: 0, unknown: 0, refused: 0 };
  readonly #urls: readonly string[];
  readonly #draw: Draw;
  readonly #parts: Part[] = [];
  #clients: Promise<void>[] = [];
  #isRunning = false;
  #values = 0;
  #wrong: string | null = null;

  constructor(urls: readonly string[], seed: string) {
    this.#urls = urls;
    this.#draw = new Draw(createRng(`${seed} agreed`));
  }

  /** @param pauseMs the longest pause of each node's client between two requests */
  start(pauseMs: number): void {
    this.#isRunning = true;
    this.#clients = this.#urls.map(async (url) => {
      while (this.#isRunning) {
        const part = this.#part;
        const calls = [this.#call(url, part, part.requests.next())];
        // A paused leader finds these reads when it wakes, and they began after its successor's writes.
        while ((await Promise.race([calls[0], sleep(1000, "late")])) === "late")
          if (calls.length < 5) calls.push(this.#read(url, this.#part));
        await Promise.all([...calls, sleep(this.#draw.between(0, pauseMs))]);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#clients);
  }

  /** Call after `stop`, with all nodes running. @returns what is wrong, or null */
  async verdict(): Promise<string | null> {
    for (const part of this.#parts) {
      await until("agreed keys to be readable", () => this.#read(this.#draw.one(this.#urls), part));
      const found = checkLinearizable(consulModel, part.calls);
      if (found.verdict !== "ok") return `${part.prefix}: ${found.text}`;
    }
    return this.#wrong;
  }

  get #part(): Part {
    const last = this.#parts.at(-1);
    const unknown = last?.calls.filter(({ outcome }) => outcome === "unknown") ?? [];
    if (last && last.calls.length < maxCalls && unknown.length < maxUnknown) return last;
    const prefix = `${agreedPrefix}${this.#parts.length}/`;
    const requests = new KeyRequests(this.#draw, prefix, () => `v${this.#values++}`);
    this.#parts.push({ prefix, calls: [], requests });
    return this.#parts.at(-1) as Part;
  }

  #read(url: string, part: Part): Promise<boolean> {
    return this.#call(url, part, part.requests.list());
  }

  /** @returns whether the request was answered */
  async #call(url: string, { calls }: Part, request: KeyRequest): Promise<boolean> {
    const start = performance.now();
    const { outcome, status, text } = await askConsul(url, request);
    const end = performance.now();
    if (outcome === "fail") {
      if (![0, 200, 409, 500, 503].includes(status) || text.startsWith("unexpected"))
        this.#wrong ??= `${request.method} ${url}/v1/${request.path}: ${status} ${text}`;
      this.counts.refused++;
      await sleep(100);
      return false;
    }
    const { value, result } =
      outcome === "ok" ? request.answered(text) : { value: request.input, result: undefined };
    if (value === null) return false;
    this.counts[outcome === "ok" ? "answered" : "unknown"]++;
    if (result === true) this.counts.written++;
    const [id, op] = [calls.length, request.sort === "read" ? "read" : value.op];
    calls.push({ id, client: `c${id}`, op, value, result, start, end, outcome });
    return outcome === "ok";
  }
}
