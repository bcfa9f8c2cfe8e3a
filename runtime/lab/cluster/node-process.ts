/** Runs a node as a child process: starts it from its configuration, calls its API, and stops or kills it. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { childEnvironment, mainOptions } from "../../base/process/v8-options.ts";
import type { Status } from "../../client/wire/node-status.ts";

export interface NodeProcessOptions {
  readonly name: string;
  readonly configFile: string;
  /** The file that the node's log is appended to. */
  readonly logFile: string;
  readonly args?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** The `cli/main.js` of a build, to run instead of the sources. */
  readonly program?: string;
  /** A wrapper command that execs the node, such as `ip netns exec NAME`. */
  readonly under?: readonly string[];
}

/** What `patina agent --json` prints when it is ready. */
interface Ready {
  readonly actor_id: string;
  readonly gossip: string;
  readonly api: readonly string[];
}

/** The process exited before it was ready. The message is the last line of its log. */
export class NodeStartError extends Error {
  override name = "NodeStartError";
  readonly node: string;
  readonly exitCode: number | null;

  constructor(node: string, message: string, exitCode: number | null) {
    super(message);
    this.node = node;
    this.exitCode = exitCode;
  }
}

const sources = fileURLToPath(new URL("../../cli/main.ts", import.meta.url));

export class NodeProcess {
  readonly name: string;
  readonly actorId: string;
  readonly gossip: string;
  /** URL of the first address of its API. */
  readonly api: string;
  readonly exited: Promise<{ readonly code: number | null; readonly signal: string | null }>;
  readonly #process: ChildProcess;
  #hasExited = false;

  private constructor(name: string, process: ChildProcess, ready: Ready) {
    this.name = name;
    this.actorId = ready.actor_id;
    this.gossip = ready.gossip;
    this.api = ready.api[0] ?? "";
    this.#process = process;
    this.exited = new Promise((resolve) => {
      process.on("exit", (code, signal) => {
        this.#hasExited = true;
        resolve({ code, signal });
      });
    });
  }

  /** @throws NodeStartError */
  static async start(options: NodeProcessOptions): Promise<NodeProcess> {
    const log = openSync(options.logFile, "a");
    const [first, ...words] = [
      ...(options.under ?? []),
      process.execPath,
      ...mainOptions,
      options.program ?? sources,
      "agent",
      "-c",
      options.configFile,
      "--json",
      "--until-stdin-ends",
      ...(options.args ?? []),
    ] as [string, ...string[]];
    const child = spawn(first, words, {
      stdio: ["pipe", "pipe", log],
      env: childEnvironment({ ...ownEnvironment(), ...options.env }),
      // Keeps the terminal's signals (Ctrl-C) from reaching the node directly. The parent passes them on.
      detached: true,
    });
    closeSync(log);
    const ready = await new Promise<Ready>((resolve, reject) => {
      child.once("error", (error) => reject(new NodeStartError(options.name, error.message, null)));
      child.once("exit", (code) => {
        const last = readFileSync(options.logFile, "utf8").trimEnd().split("\n").at(-1) ?? "";
        reject(new NodeStartError(options.name, last, code));
      });
      const lines = createInterface({ input: child.stdout as NonNullable<typeof child.stdout> });
      lines.once("line", (line) => resolve(JSON.parse(line) as Ready));
    });
    child.removeAllListeners("exit");
    return new NodeProcess(options.name, child, ready);
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  get running(): boolean {
    return !this.#hasExited;
  }

  /** Sends a terminating signal and waits. @returns the exit code and signal. */
  async end(signal: NodeJS.Signals): Promise<Awaited<NodeProcess["exited"]>> {
    this.#process.kill(signal);
    return await this.exited;
  }

  /** Sends a signal that does not end the process. */
  poke(signal: NodeJS.Signals): void {
    this.#process.kill(signal);
  }

  /** Takes statements in any form that the API accepts. Returns the answer, even if it is a refusal. */
  async transact(statements: readonly unknown[], query = ""): Promise<TransactionAnswer> {
    const answer = await this.post(`/v1/transactions${query}`, statements);
    return (await answer.json()) as TransactionAnswer;
  }

  /** For callers that do not read the answer, to whom a refusal would look like a lost write. @throws Error */
  async commit(statements: readonly unknown[], query = ""): Promise<void> {
    const answer = await this.post(`/v1/transactions${query}`, statements);
    const body = await answer.text();
    if (!answer.ok) throw new Error(`${this.name}: ${answer.status} ${body}`);
  }

  /** Returns all rows of a query. @throws Error with the node's message. */
  async rows(statement: unknown): Promise<readonly (readonly unknown[])[]> {
    const answer = await this.post("/v1/queries", statement);
    const lines = (await answer.text()).trimEnd().split("\n");
    const rows: (readonly unknown[])[] = [];
    for (const line of lines) {
      const event = JSON.parse(line) as { row?: [number, unknown[]]; error?: string };
      if (event.error !== undefined) throw new Error(`${this.name}: ${event.error}`);
      if (event.row !== undefined) rows.push(event.row[1]);
    }
    return rows;
  }

  status(): Promise<Status> {
    return this.get("/v1/status");
  }

  /** The first sample of a metric, whatever its labels; NaN if the node reports none. */
  async metric(name: string): Promise<number> {
    const text = await (await fetch(`${this.api}/metrics`)).text();
    return Number(new RegExp(`^${name}(?:{.*})? (.*)$`, "m").exec(text)?.[1]);
  }

  async get<T>(path: string): Promise<T> {
    const answer = await fetch(`${this.api}${path}`);
    return (await answer.json()) as T;
  }

  post(path: string, body: unknown): Promise<Response> {
    return fetch(`${this.api}${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  }
}

export interface TransactionAnswer {
  readonly results: readonly {
    readonly rows_affected?: number;
    readonly error?: string;
    readonly code?: string;
  }[];
  readonly version: number | null;
  readonly actor_id: string;
  readonly time: number;
  /** Present if requested with `?wait=`. */
  readonly peers?: { readonly wanted: number; readonly applied: number };
}

/** This process's environment without the `PATINA__` settings, which are meant for another node. */
function ownEnvironment(): NodeJS.ProcessEnv {
  const all = Object.entries(process.env);
  return Object.fromEntries(all.filter(([name]) => !name.startsWith("PATINA__")));
}
