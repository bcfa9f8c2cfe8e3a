import { trustHostAuthorities } from "../../base/host-authorities.ts";
import { isObject } from "../../../core/base/is-object.ts";

/** Reads the services and checks of one Consul agent. An answer is used only if all of it is valid. */
import * as http from "node:http";
import * as https from "node:https";
import * as v from "valibot";

export interface AgentOptions {
  /** "host:port" */
  readonly address: string;
  /** The contents of PEM files; null for plain HTTP. */
  readonly tls: Pick<https.AgentOptions, "ca" | "cert" | "key"> | null;
  /** Returns Consul's ACL token, and is called before each request. Null to send none. */
  readonly token: (() => string) | null;
  /** The time limit for each request, including the reading of its response. */
  readonly timeoutMs?: number;
}

const defaultTimeoutMs = 5000;
const maxAnswerMiB = 32;
const maxQuotedChars = 200;
const neededRights = "give CONSUL_HTTP_TOKEN the right to read the node and all its services";

// SQLite cannot store half of a surrogate pair.
const text = v.pipe(
  v.string(),
  v.transform((value) => value.toWellFormed()),
);
const name = v.pipe(text, v.nonEmpty());
const integer = v.pipe(v.number(), v.safeInteger());

/** Sorts the keys, so that equal maps give equal JSON. `v.record` would drop keys such as "constructor". */
const mapOf = <Value extends v.GenericSchema>(value: Value) =>
  v.pipe(
    v.custom<Record<string, unknown>>(isObject, "expected an object"),
    v.transform((map) => Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1))),
    v.array(v.tuple([text, value])),
    v.transform((pairs) => Object.fromEntries(pairs) as Record<string, v.InferOutput<Value>>),
  );

const service = v.object({
  ID: name,
  Service: name,
  Tags: v.nullish(v.array(text), []),
  Address: v.nullish(text, ""),
  Port: v.nullish(integer, 0),
  Meta: v.nullish(mapOf(text), {}),
  TaggedAddresses: v.nullish(mapOf(v.object({ Address: text, Port: integer })), {}),
  Weights: v.nullish(v.object({ Passing: integer, Warning: integer }), { Passing: 1, Warning: 1 }),
  EnableTagOverride: v.nullish(v.boolean(), false),
});

const check = v.object({
  CheckID: name,
  Name: v.nullish(text, ""),
  Status: v.picklist(["passing", "warning", "critical"]),
  Output: v.nullish(text, ""),
  Notes: v.nullish(text, ""),
  ServiceID: v.nullish(text, ""),
  ServiceName: v.nullish(text, ""),
  Type: v.nullish(text, ""),
});

export type AgentCheck = v.InferOutput<typeof check>;

export interface AgentState {
  readonly services: readonly v.InferOutput<typeof service>[];
  readonly checks: readonly AgentCheck[];
}

export class AgentError extends Error {
  override name = "AgentError";
}

export class ConsulAgent {
  readonly url: string;
  readonly #options: AgentOptions;
  readonly #connections: http.Agent;

  constructor(options: AgentOptions) {
    const { address, tls } = options;
    this.#options = options;
    this.url = `${tls === null ? "http" : "https"}://${address}`;
    if (tls !== null) trustHostAuthorities();
    this.#connections = new (tls === null ? http : https).Agent({ keepAlive: true, ...tls });
  }

  /** @throws AgentError */
  async read(): Promise<AgentState> {
    // The routes cannot be read together. A service that comes or goes between two requests would have no checks, and
    // so seem healthy. It counts only if it was there both before and after the checks were read.
    const before = new Set((await this.#list("services", service)).map(({ ID }) => ID));
    const checks = await this.#list("checks", check);
    const services = (await this.#list("services", service)).filter(({ ID }) => before.has(ID));
    const ids = new Set(["", ...services.map(({ ID }) => ID)]);
    return { services, checks: checks.filter(({ ServiceID }) => ids.has(ServiceID)) };
  }

  /** Also ends a running `read`. */
  close(): void {
    this.#connections.destroy();
  }

  async #list<Entry extends v.GenericSchema>(
    route: string,
    schema: Entry,
  ): Promise<v.InferOutput<Entry>[]> {
    const url = `${this.url}/v1/agent/${route}`;
    const { timeoutMs = defaultTimeoutMs } = this.#options;
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      return entriesOf(await this.#get(url, signal), schema);
    } catch (error) {
      const why = signal.aborted ? `timed out after ${timeoutMs / 1000} s` : reasonOf(error);
      throw new AgentError(`could not read Consul's agent at ${url}: ${why}`);
    }
  }

  async #get(url: string, signal: AbortSignal): Promise<string> {
    const { tls } = this.#options;
    const token = this.#options.token?.() ?? "";
    const headers = token === "" ? {} : { "x-consul-token": token };
    const options = { agent: this.#connections, headers, signal };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      (tls === null ? http : https).get(url, options, resolve).on("error", reject);
    });
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      if (response.statusCode !== 200) throw statusError(response, chunk.toString());
      bytes += chunk.length;
      if (bytes > maxAnswerMiB * 2 ** 20)
        throw new Error(`the answer is larger than ${maxAnswerMiB} MiB`);
      chunks.push(chunk);
    }
    if (response.statusCode !== 200) throw statusError(response, "");
    // Mirroring a part would delete the other instances, or offer an instance without the checks that it fails.
    if (response.headers["x-consul-results-filtered-by-acls"] === "true")
      throw new Error(`the token may not read all services and checks; ${neededRights}`);
    return Buffer.concat(chunks).toString();
  }
}

function entriesOf<Entry extends v.GenericSchema>(
  body: string,
  schema: Entry,
): v.InferOutput<Entry>[] {
  let json: unknown;
  try {
    json = JSON.parse(body);
  } catch {
    throw new Error(`the answer is not JSON: ${quoted(body)}`);
  }
  if (!isObject(json)) throw new Error(`the answer is not a JSON object: ${quoted(body)}`);
  return Object.entries(json).map(([id, entry]) => {
    const { issues, output } = v.safeParse(schema, entry, { abortEarly: true });
    if (issues === undefined) return output;
    const field = issues[0].path?.[0].key;
    const fault = typeof field === "string" ? `has no valid ${field}` : "is not an object";
    throw new Error(`the entry ${quoted(id)} ${fault}`);
  });
}

function statusError({ statusCode }: http.IncomingMessage, body: string): Error {
  const hint = statusCode === 401 || statusCode === 403 ? "; check CONSUL_HTTP_TOKEN" : "";
  return new Error(`status ${statusCode}: ${quoted(body)}${hint}`);
}

function quoted(foreign: string): string {
  return JSON.stringify(foreign.slice(0, maxQuotedChars).trim());
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === "ECONNREFUSED") return "connection refused";
  if (code === "ECONNRESET") return "the connection was closed";
  if (code === "EPROTO") return "the TLS handshake failed; check consul.client.tls";
  return message.split("\n")[0] || String(code);
}
