/**
 * `patina run --drive`: sends a workload's requests over HTTP to a node that is already running. Its server is
 * `request-server.ts`.
 */
import { trustHostAuthorities } from "../../base/host-authorities.ts";
import { machineMs } from "../../base/process/clock.ts";
import type { Link, Listener, Order, Reply, Report } from "../../lab/real/reports.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";

const openTimeoutMs = 10_000;

export class HttpLink implements Link {
  readonly #url: string;
  readonly #n: number;
  readonly #closed = new AbortController();
  #listener: Listener = () => {};

  constructor(url: string, n: number) {
    this.#url = /^https?:/.test(url) ? url : `http://${url}`;
    if (url.startsWith("https:")) trustHostAuthorities();
    this.#n = n;
    if (!URL.canParse(this.#url)) throw usageError(`--drive: "${url}" is not a URL`);
  }

  async open(listener: Listener): Promise<void> {
    this.#listener = listener;
    const reply = await this.#ask("/state", { signal: AbortSignal.timeout(openTimeoutMs) });
    if (typeof reply !== "string")
      throw new CliError(exitCodes.failure, `${this.#url}: ${reply.error}`);
    if (JSON.parse(reply)?.n !== this.#n)
      throw usageError(
        `--drive: ${this.#url} is not node ${this.#n}; list the nodes in the order of --peers`,
      );
  }

  order(order: Order): void {
    const tell = (report: Report): void => this.#listener(machineMs(), [report]);
    if (order.type === "start") setImmediate(tell, { type: "state", state: undefined });
    else if (order.type === "ping") tell({ type: "pong" });
    else if (order.type === "request") {
      const init = {
        method: "POST",
        body: order.data,
        signal: AbortSignal.any([this.#closed.signal]),
      };
      void this.#ask("/request", init, order.client).then((reply) =>
        tell({ type: "reply", id: order.id, reply }),
      );
    }
  }

  close(): Promise<void> {
    return Promise.resolve(this.#closed.abort());
  }

  async #ask(path: string, init: RequestInit, client = ""): Promise<Reply> {
    try {
      const headers = {
        authorization: `Bearer ${process.env["PATINA_TOKEN"] ?? ""}`,
        "patina-client": encodeURIComponent(client),
      };
      const response = await fetch(new URL(path, this.#url), { ...init, headers });
      const body = await response.text();
      const json = JSON.parse(body);
      return response.ok ? body : { code: "unknown", error: `status ${response.status}`, ...json };
    } catch (error) {
      const { code, message } = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
      return { code: code === "ECONNREFUSED" ? "refused" : "unknown", error: message };
    }
  }
}
