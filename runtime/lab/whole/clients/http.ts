/** An HTTP client of a program on a simulated machine, for that machine's node. */
import type { IncomingMessage, RequestOptions } from "node:http";
import type { Duplex } from "node:stream";
import type { Any } from "../../../../sim/protocol/api.ts";
import { Agent, request } from "../../os/builtins/http.ts";
import { connect } from "../../os/builtins/net.ts";
import { timers } from "../../os/builtins/timers.ts";
import type { Machine } from "../../os/kernel/machine.ts";

export interface HttpOptions {
  readonly headers?: Readonly<Record<string, string>>;
  /** After this long the client hangs up. By default it waits for ever. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Gets each line of a successful response as it arrives. The answer then has no text. */
  readonly line?: (line: string) => void;
}

const errorPattern = /"error":"((?:[^"\\]|\\.)*)"/;

export class HttpAnswer {
  /** 0 if no complete response came. `text` then has the system's error code, or "timeout". */
  readonly status: number;
  readonly text: string;
  readonly headers: IncomingMessage["headers"];

  constructor(status: number, text: string, headers: IncomingMessage["headers"] = {}) {
    this.status = status;
    this.text = text;
    this.headers = headers;
  }

  get json(): Any {
    return JSON.parse(this.text);
  }

  /** @throws Error unless the status is 200 */
  required(): this {
    if (this.status === 200) return this;
    throw new Error(
      `${this.status || "no answer:"} ${errorPattern.exec(this.text)?.[1] ?? this.text.trim()}`,
    );
  }

  toString(): string {
    return `${this.status || "no answer:"} ${this.text.trim()}`;
  }
}

class MachineAgent extends Agent {
  readonly #machine: Machine;

  constructor(machine: Machine) {
    // With a timeout, the agent closes an idle connection before the server would.
    super({ keepAlive: true, timeout: 4000 });
    this.#machine = machine;
  }

  override createConnection({ port }: RequestOptions): Duplex {
    return connect({ machine: this.#machine, port: Number(port) });
  }
}

export class HttpClient {
  readonly #agent: Agent;
  readonly #port: number;
  readonly #token: () => string | null;

  constructor(machine: Machine, port: number, token: () => string | null) {
    this.#agent = new MachineAgent(machine);
    this.#port = port;
    this.#token = token;
  }

  get(path: string, options?: HttpOptions): Promise<HttpAnswer> {
    return this.send("GET", path, undefined, options);
  }

  post(path: string, body: unknown, options?: HttpOptions): Promise<HttpAnswer> {
    return this.send("POST", path, JSON.stringify(body), options);
  }

  put(path: string, body?: unknown, options?: HttpOptions): Promise<HttpAnswer> {
    return this.send("PUT", path, JSON.stringify(body), options);
  }

  /** Never rejects. */
  async send(
    method: string,
    path: string,
    body: string | undefined,
    { headers: given, timeoutMs, signal, line }: HttpOptions = {},
  ): Promise<HttpAnswer> {
    const token = this.#token();
    const headers = {
      ...(body !== undefined && { "content-type": "application/json" }),
      ...(token !== null && { authorization: `Bearer ${token}` }),
      ...given,
    };
    const url = `http://127.0.0.1:${this.#port}${path}`;
    const sent = request(url, { method, headers, signal, agent: this.#agent });
    const hangUp = (): unknown => sent.destroy(new Error("timeout"));
    const limit = timeoutMs === undefined ? null : timers.setTimeout(hangUp, timeoutMs);
    try {
      return await new Promise((resolve, reject) => {
        sent.on("response", (response) => read(response.on("error", reject), line, resolve));
        sent.on("error", reject).end(body);
      });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      return new HttpAnswer(0, code ?? message);
    } finally {
      limit?.close();
    }
  }
}

function read(
  response: IncomingMessage,
  line: HttpOptions["line"],
  done: (answer: HttpAnswer) => void,
): void {
  const { statusCode = 0, headers } = response;
  let text = "";
  response.setEncoding("utf8").on("data", (part: string) => {
    text += part;
    if (line === undefined || statusCode !== 200) return;
    const lines = text.split("\n");
    text = lines.pop() as string;
    for (const whole of lines) line(whole);
  });
  response.on("end", () => done(new HttpAnswer(statusCode, text, headers)));
}
