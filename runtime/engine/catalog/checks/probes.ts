/** Runs one probe of a health check. A target may hang or answer without end, so time and output are bounded. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import type { Readable } from "node:stream";
import {
  checkServerIdentity,
  connect as connectTls,
  createSecureContext,
  type SecureContext,
} from "node:tls";
import { trustHostAuthorities } from "../../../base/host-authorities.ts";
import { http2, request as httpRequest } from "../../../base/process/node-http.ts";
import { maxTimerMs } from "../definitions/fields.ts";
import { splitTarget } from "../definitions/parse.ts";
import type { Probe, ProbeTls } from "../own/definitions.ts";
import type { Status } from "../records.ts";
import { whyUnstarted } from "./unstarted-program.ts";

export type RepeatedProbe = Extract<Probe, { intervalMs: number }>;
type Of<Type> = Extract<Probe, { type: Type }>;

export interface ProbeResult {
  readonly status: Status;
  readonly output: string;
}

const maxOutputBytes = 4096;
const maxRedirects = 10;
const maxHeaderBytes = 256 * 1024;
/** The status code decides an HTTP check, so a body that pauses is not awaited for long. */
const bodyWaitMs = 500;

/** What a probe has learnt so far, which counts even if it then fails or times out. */
class Progress {
  /** Set by an HTTP response's status line. */
  verdict: ProbeResult | null = null;
  bytes = Buffer.alloc(0);

  add(chunk: Buffer): void {
    if (this.bytes.length < maxOutputBytes)
      this.bytes = Buffer.concat([this.bytes, chunk]).subarray(0, maxOutputBytes);
  }

  after({ status, output }: ProbeResult): ProbeResult {
    return { status, output: output + this.bytes.toString() };
  }
}

/** Never rejects. @param stopped ends the probe early */
export async function runProbe(probe: RepeatedProbe, stopped: AbortSignal): Promise<ProbeResult> {
  const ended = new AbortController();
  const end = (): void => ended.abort();
  const timer = setTimeout(end, Math.min(probe.timeoutMs, maxTimerMs));
  stopped.addEventListener("abort", end);
  const { signal } = ended;
  const progress = new Progress();
  try {
    const work =
      probe.type === "http"
        ? http(probe, signal, progress)
        : probe.type === "script"
          ? script(probe, signal, progress)
          : probe.type === "tcp"
            ? tcp(probe, signal)
            : grpc(probe, signal);
    return await Promise.race([
      work,
      once(signal, "abort").then(() => Promise.reject(signal.reason)),
    ]);
  } catch (error) {
    const why = signal.aborted ? `timed out after ${probe.timeoutMs} ms` : reasonOf(error as Error);
    const output = `${labelOf(probe)}: ${why}${progress.bytes.length > 0 ? "\n" : ""}`;
    return progress.after(progress.verdict ?? { status: "critical", output });
  } finally {
    clearTimeout(timer);
    stopped.removeEventListener("abort", end);
    // Closes whatever the probe has opened.
    end();
  }
}

/** Node.js's own advice on TLS does not apply to a check. */
function reasonOf({ message, code = "" }: NodeJS.ErrnoException): string {
  if (/SELF_SIGNED|^UNABLE_TO_/.test(code))
    return `${message.split(";")[0]}; install its authority on this host and restart the node, or set tls_skip_verify`;
  if (code === "EPROTO" || code === "ERR_SSL_WRONG_VERSION_NUMBER")
    return `the handshake failed; check that the server uses TLS on this port (${message.trim()})`;
  return message || code;
}

/** The output is replicated, so a URL is shown without its password and query. */
function labelOf(probe: RepeatedProbe): string {
  if (probe.type === "script") return `script ${probe.args[0]}`;
  if (probe.type !== "http")
    return `${probe.type === "tcp" ? "TCP connect" : "gRPC check"} ${probe.target}`;
  const { origin, pathname } = new URL(probe.url);
  return `HTTP ${probe.method} ${origin}${pathname}`;
}

let secureContext: SecureContext | undefined;

async function connect(
  host: string,
  port: number,
  tls: ProbeTls | null,
  signal: AbortSignal,
  alpn: string[] = [],
): Promise<Socket> {
  signal.throwIfAborted();
  if (tls !== null) trustHostAuthorities();
  const name = tls?.serverName || host;
  const socket =
    tls === null
      ? connectTcp({ host, port })
      : connectTls({
          host,
          port,
          secureContext: (secureContext ??= createSecureContext()),
          rejectUnauthorized: !tls.skipVerify,
          ALPNProtocols: alpn,
          checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
          ...(isIP(name) === 0 ? { servername: name } : {}),
        });
  socket.on("error", () => {});
  signal.addEventListener("abort", () => socket.destroy());
  await once(socket, tls === null ? "connect" : "secureConnect");
  return socket;
}

/** Reads until the stream ends or `maxOutputBytes` have come. */
async function firstBytes(stream: Readable, progress = new Progress()): Promise<Buffer> {
  for await (const chunk of stream) {
    progress.add(chunk);
    if (progress.bytes.length >= maxOutputBytes) break;
  }
  return progress.bytes;
}

async function tcp(probe: Of<"tcp">, signal: AbortSignal): Promise<ProbeResult> {
  const { host = "", port = 0 } = splitTarget(probe.target) ?? {};
  await connect(host, port, probe.tls, signal);
  return { status: "passing", output: `${labelOf(probe)}: Success` };
}

function headersOf({ headers }: Of<"http">): Record<string, string | string[]> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, values]) => [
      name.toLowerCase(),
      values.length > 1 ? [...values] : (values[0] ?? ""),
    ]),
  );
}

function verdictOf(probe: Of<"http">, code: number, reason = ""): ProbeResult {
  const status = code >= 200 && code < 300 ? "passing" : code === 429 ? "warning" : "critical";
  return { status, output: `${labelOf(probe)}: ${code} ${reason} Output: ` };
}

async function http(
  probe: Of<"http">,
  signal: AbortSignal,
  progress: Progress,
): Promise<ProbeResult> {
  let { method, body } = probe;
  let url = new URL(probe.url);
  let given = headersOf(probe);
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const isTls = url.protocol === "https:";
    const socket = await connect(
      url.hostname.replace(/^\[|\]$/g, ""),
      Number(url.port || (isTls ? 443 : 80)),
      isTls ? probe.tls : null,
      signal,
    );
    const length = body === "" ? {} : { "content-length": Buffer.byteLength(body) };
    const headers = {
      host: url.host,
      "user-agent": "Patina Health Check",
      accept: "text/plain, text/*, */*",
      ...given,
      ...length,
    };
    const request = httpRequest(url, {
      method,
      headers,
      protocol: "http:",
      createConnection: () => socket,
      // Responders are often shell scripts. Strictness guards shared connections, and this one has a single response.
      insecureHTTPParser: true,
      maxHeaderSize: maxHeaderBytes,
    });
    const raw = new Progress();
    socket.on("data", (chunk: Buffer) => raw.add(chunk));
    const responded = once(request.on("error", () => {}).end(body), "response");
    const [response] = (await responded.catch((error: NodeJS.ErrnoException) => {
      // Even the lenient parser refuses some headers that Consul accepts, such as a repeated length.
      const [, code, reason] = /^HTTP\/\S+ (\d{3})\b ?(.*)/.exec(raw.bytes.toString()) ?? [];
      if (code !== undefined && error.code?.startsWith("HPE_") === true)
        progress.verdict = verdictOf(probe, Number(code), reason);
      throw error;
    })) as [IncomingMessage];
    const {
      statusCode: code = 0,
      statusMessage,
      headers: { location },
    } = response;
    if (
      !probe.followsRedirects ||
      location === undefined ||
      ![301, 302, 303, 307, 308].includes(code)
    ) {
      progress.verdict = verdictOf(probe, code, statusMessage);
      socket.setTimeout(bodyWaitMs, () => socket.destroy());
      await firstBytes(response, progress);
      return progress.after(progress.verdict);
    }
    socket.destroy();
    const { origin } = url;
    url = new URL(location, url);
    if (!/^https?:$/.test(url.protocol))
      throw new Error(`redirected to a URL that is not HTTP: ${url.protocol}`);
    // Any header, and the body, may hold credentials.
    if (url.origin !== origin) [given, body] = [{}, ""];
    if (code < 307 && method !== "HEAD") [method, body] = ["GET", ""];
  }
  throw new Error(`stopped after ${maxRedirects} redirects`);
}

const servingStatuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

/** grpc.health.v1.Health/Check. Its request has one string and its response one enum, both as field 1. */
async function grpc(probe: Of<"grpc">, signal: AbortSignal): Promise<ProbeResult> {
  const { host = "", port = 0, service = "" } = splitTarget(probe.target) ?? {};
  const socket = await connect(host, port, probe.tls, signal, ["h2"]);
  const authority = `${probe.tls === null ? "http" : "https"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
  const session = http2()
    .connect(authority, { createConnection: () => socket })
    .on("error", () => {});
  signal.addEventListener("abort", () => session.destroy());
  const stream = session.request({
    ":method": "POST",
    ":path": "/grpc.health.v1.Health/Check",
    "content-type": "application/grpc",
    te: "trailers",
  });
  let headers: Record<string, unknown> = {};
  for (const event of ["response", "trailers"])
    stream.on(event, (more) => (headers = { ...headers, ...more }));
  const name = Buffer.from(service);
  const varint = name.length < 128 ? [name.length] : [(name.length & 127) | 128, name.length >> 7];
  const frame = Buffer.concat([Buffer.from([0, 0, 0, 0, 0, 0x0a, ...varint]), name]);
  frame.writeUInt32BE(frame.length - 5, 1);
  const answer = await firstBytes(stream.end(frame));
  const { "grpc-status": code = "missing", "grpc-message": message = "" } = headers;
  if (code !== "0") throw new Error(`grpc-status ${String(code)} ${String(message)}`.trim());
  const serving = servingStatuses[answer[5] === 0x08 ? (answer[6] ?? 0) : 0] ?? "UNKNOWN";
  return {
    status: serving === "SERVING" ? "passing" : "critical",
    output: `${labelOf(probe)}: ${serving}`,
  };
}

async function script(
  { args: [program = "", ...args] }: Of<"script">,
  signal: AbortSignal,
  progress: Progress,
): Promise<ProbeResult> {
  // Its own process group, so that its children end with it.
  const detached = process.platform !== "win32";
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], detached });
  signal.addEventListener("abort", () => {
    for (const stream of [child.stdout, child.stderr]) stream.destroy();
    try {
      if (child.pid !== undefined) process.kill(detached ? -child.pid : child.pid, "SIGKILL");
    } catch {
      // It has ended already.
    }
  });
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => progress.add(chunk));
  const [code] = await once(child, "close").catch((error: NodeJS.ErrnoException) => {
    throw new Error(whyUnstarted(program, error));
  });
  return {
    status: code === 0 ? "passing" : code === 1 ? "warning" : "critical",
    output: progress.bytes.toString(),
  };
}
