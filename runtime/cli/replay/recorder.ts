/** Follows the live traces of several nodes, through broken connections, and writes them as one trace. */
import { setTimeout as sleep } from "node:timers/promises";
import { LiveError, LiveMerge } from "../../../core/trace/live-merge.ts";
import type { LiveSources } from "./live-proxy.ts";

/** The delay before reconnecting. It is short because a restarted node's events are not recorded until then. */
const retryMs = 200;
const writeEveryMs = 100;
const firstAnswerMs = 15_000;

export class RecordError extends Error {
  readonly code: "unreachable" | "unauthorized";

  constructor(code: RecordError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

export interface RecordOptions {
  /** Receives complete lines, starting with the header. If it throws, the recording ends with that error. */
  readonly write: (lines: string) => void;
  /** Called when a node's trace begins or is interrupted. */
  readonly say: (text: string) => void;
  /** How long to record, counted from the first response. */
  readonly seconds?: number | undefined;
  readonly stop: AbortSignal;
}

/** @throws RecordError if no node answers at first, or one refuses the token at once. */
export async function record(sources: LiveSources, options: RecordOptions): Promise<void> {
  await new Recorder(sources, options).run();
}

class Recorder {
  readonly #sources: LiveSources;
  readonly #options: RecordOptions;
  readonly #merge: LiveMerge;
  readonly #ending = new AbortController();
  /** For each source that is not being recorded, the reason. */
  readonly #troubles = new Map<number, string>();
  #beganMs: number | null = null;
  #refusal: RecordError | null = null;

  constructor(sources: LiveSources, options: RecordOptions) {
    this.#sources = sources;
    this.#options = options;
    this.#merge = new LiveMerge(sources.urls.length);
  }

  async run(): Promise<void> {
    const { urls } = this.#sources;
    const { write } = this.#options;
    const startedMs = performance.now();
    const followers = urls.map((url, source) => this.#follow(url, source));
    try {
      while (!this.#isOver(startedMs)) {
        await sleep(writeEveryMs);
        const lines = this.#merge.ready(nowUs());
        if (lines !== "") write(lines);
      }
      if (this.#beganMs !== null) write(this.#merge.end(nowUs()));
    } finally {
      this.#ending.abort();
      await Promise.all(followers);
    }
    if (this.#refusal !== null) throw this.#refusal;
    if (this.#beganMs !== null) return;
    const reasons = urls.map((url, i) => `${url}: ${this.#troubles.get(i) ?? "no answer"}`);
    throw new RecordError("unreachable", `nothing was recorded (${reasons.join("; ")})`);
  }

  #isOver(startedMs: number): boolean {
    const { stop, seconds = Infinity } = this.#options;
    if (stop.aborted || this.#refusal !== null) return true;
    if (this.#beganMs !== null) return performance.now() - this.#beganMs >= seconds * 1000;
    const allFailed = this.#troubles.size === this.#sources.urls.length;
    return allFailed || performance.now() - startedMs > firstAnswerMs;
  }

  async #follow(url: string, source: number): Promise<void> {
    const { signal } = this.#ending;
    let lastReason = "";
    for (let attempt = 0; !signal.aborted; attempt++) {
      let why = "the node closed the connection";
      try {
        await this.#read(url, source);
      } catch (error) {
        // Later on, one node's refusal must not end the recording of the others.
        if (error instanceof RecordError && attempt === 0) this.#refusal = error;
        why = reasonOf(error);
      }
      if (signal.aborted || this.#refusal !== null) return;
      this.#merge.note(source, `recording interrupted: ${why}`, nowUs());
      this.#merge.disconnect(source);
      if (!this.#troubles.has(source)) lastReason = "";
      this.#troubles.set(source, why);
      if (this.#beganMs !== null && why !== lastReason) {
        this.#options.say(`${new URL(url).host}: ${why}; trying again`);
        lastReason = why;
      }
      await sleep(retryMs);
    }
  }

  async #read(url: string, source: number): Promise<void> {
    const { token } = this.#sources;
    const { host } = new URL(url);
    const { status, ok, body } = await fetch(url, {
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      redirect: "error",
      signal: this.#ending.signal,
    });
    if (!ok || body === null) {
      await body?.cancel();
      if (status !== 401 && status !== 403) throw new LiveError(`HTTP status ${status}`);
      const why = token === null ? "needs a token" : "refuses this token for its trace";
      throw new RecordError("unauthorized", `${host} ${why}: see --token`);
    }
    this.#merge.connect(source);
    let rest = "";
    let begun = false;
    for await (const text of body.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      const now = nowUs();
      for (const line of lines.filter((one) => one.trim() !== "")) {
        this.#merge.take(source, line, now);
        if (begun) continue;
        begun = true;
        this.#beganMs ??= performance.now();
        if (this.#troubles.delete(source)) this.#merge.note(source, "recording resumed", now);
        this.#options.say(`${host}: recording`);
      }
    }
  }
}

function nowUs(): number {
  return performance.now() * 1000;
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // `fetch` puts the underlying error in `cause`.
  const { message, code } = (error.cause ?? error) as NodeJS.ErrnoException;
  if (code === "ECONNREFUSED") return "connection refused";
  return code === "UND_ERR_SOCKET" || code === "ECONNRESET" ? "connection lost" : message;
}
