/**
 * Sends requests with the HTTP client of Node.js, over keep-alive connections. The client is loaded at run time, not
 * imported, so that this module can be bundled for browsers. There `nodeTransport` returns null.
 */
import type { IncomingMessage } from "node:http";
import { PatinaError } from "./patina-error.ts";
import type { Answer, SentRequest, Transport } from "./transport.ts";
import { toRequestError } from "./unreachable.ts";

type Builtin = <Name extends "node:http" | "node:https">(
  name: Name,
) => Name extends "node:http" ? typeof import("node:http") : typeof import("node:https");

/** @param ca PEM certificates. @throws PatinaError if `ca` is given and this runtime cannot use it. */
export function nodeTransport(ca: string | readonly string[] | undefined): Transport | null {
  const { process } = globalThis as {
    process?: { versions?: Record<string, string>; getBuiltinModule?: Builtin };
  };
  const load = process?.getBuiltinModule;
  const { bun, deno } = process?.versions ?? {};
  if (ca === undefined && (bun !== undefined || deno !== undefined)) return null;
  if (load !== undefined) return new NodeTransport(load, ca);
  if (ca === undefined) return null;
  throw new PatinaError(
    "bad_parameter",
    "custom CA certificates are not supported in this environment",
    0,
    {
      hint: "omit `ca`: browsers use their own trust store, and Node.js supports the option from 20.16",
    },
  );
}

class NodeTransport implements Transport {
  readonly #http: typeof import("node:http");
  readonly #https: typeof import("node:https");
  readonly #httpAgent: InstanceType<typeof import("node:http").Agent>;
  readonly #httpsAgent: InstanceType<typeof import("node:https").Agent>;

  constructor(load: Builtin, ca: string | readonly string[] | undefined) {
    this.#http = load("node:http");
    this.#https = load("node:https");
    this.#httpAgent = new this.#http.Agent({ keepAlive: true });
    this.#httpsAgent = new this.#https.Agent({
      keepAlive: true,
      ...(ca === undefined ? {} : { ca: typeof ca === "string" ? ca : [...ca] }),
    });
  }

  send(url: URL, { method, headers, body, signal }: SentRequest): Promise<Answer> {
    const [open, agent] =
      url.protocol === "https:"
        ? [this.#https.request, this.#httpsAgent]
        : [this.#http.request, this.#httpAgent];
    const options = { method, headers, agent, ...(signal === undefined ? {} : { signal }) };
    const failed = (error: unknown): unknown => toRequestError(url, error, signal);
    return new Promise((resolve, reject) => {
      const request = open(url, options, (response) => resolve(answerOf(response, failed)));
      request.on("error", (error) => reject(failed(error)));
      request.end(body);
    });
  }

  close(): void {
    this.#httpAgent.destroy();
    this.#httpsAgent.destroy();
  }
}

function answerOf(response: IncomingMessage, failed: (error: unknown) => unknown): Answer {
  return {
    status: response.statusCode ?? 0,
    header: (name) => response.headers[name]?.toString() ?? null,
    async *parts() {
      try {
        yield* response.setEncoding("utf8") as AsyncIterable<string>;
      } catch (error) {
        throw failed(error);
      } finally {
        response.destroy();
      }
    },
  };
}
