/** `fetch` for the code that drives a simulation. It acts as a local client on a machine, so no network fault affects it. */
import type { IncomingMessage, RequestOptions } from "node:http";
import type { Duplex } from "node:stream";
import type { Any } from "../../../../sim/protocol/api.ts";
import { Agent, request } from "../../os/builtins/http.ts";
import { connect } from "../../os/builtins/net.ts";
import type { Machine } from "../../os/kernel/machine.ts";

/** It connects to the URL's port on the machine's loopback. A body must be a string. */
export function fetchOn(machine: Machine): typeof fetch {
  // With a timeout, the agent closes an idle connection before the server would.
  const agent = new Agent({ keepAlive: true, timeout: 4000 });
  agent.createConnection = ({ port }: RequestOptions): Duplex =>
    connect({ machine, port: Number(port) });
  return (input, { method, headers, signal, body } = {}) => {
    const url = new URL(input instanceof Request ? input.url : input);
    const options = { method, headers: Object.fromEntries(new Headers(headers)), agent };
    return new Promise((resolve, reject) => {
      request(Object.assign(new URL(url), { hostname: "127.0.0.1" }), {
        ...options,
        signal: signal ?? undefined,
      })
        .on("response", (incoming) => resolve(responseOf(incoming, url.href)))
        .on("error", (cause) => reject(new TypeError("fetch failed", { cause })))
        .end(body);
    });
  };
}

function responseOf(incoming: IncomingMessage, url: string): Response {
  const body = new ReadableStream<Uint8Array>({
    start(stream) {
      incoming.on("data", (bytes: Buffer) => stream.enqueue(bytes));
      incoming.on("end", () => stream.close());
      incoming.on("error", (cause) => stream.error(new TypeError("terminated", { cause })));
    },
    cancel: () => void incoming.removeAllListeners("data").removeAllListeners("end").destroy(),
  });
  const { statusCode: status = 0, headers } = incoming;
  const response = new Response(body, { status, headers: headers as Record<string, string> });
  return Object.defineProperty(response, "url", { value: url });
}

/** A response that has been read to its end, or the lack of one. */
export class Reply {
  /** 0 if no complete response came. `text` then has the code of the error. */
  readonly status: number;
  readonly text: string;

  private constructor(status: number, text: string) {
    this.status = status;
    this.text = text;
  }

  /** Never rejects. */
  static async of(asked: Promise<Response>): Promise<Reply> {
    try {
      const response = await asked;
      return new Reply(response.status, await response.text());
    } catch (error) {
      const { cause, message } = error as Error & { cause?: NodeJS.ErrnoException };
      return new Reply(0, cause?.code ?? message);
    }
  }

  get json(): Any {
    return JSON.parse(this.text);
  }

  /** @throws Error unless the status is 200 */
  required(): this {
    if (this.status === 200) return this;
    throw new Error(this.toString());
  }

  toString(): string {
    return `${this.status || "no answer:"} ${this.text.trim()}`;
  }
}
