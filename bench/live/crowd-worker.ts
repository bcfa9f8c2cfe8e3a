/** The crowd of `crowds.ts`. It has its own thread, so that it does not delay the clients that are measured. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";

export interface Crowd {
  readonly clients: number;
  /** `$i` stands for the number of the client. */
  readonly sql: string;
  /** Whether they stop reading after the headers. */
  readonly isDeaf?: boolean;
  readonly isHttp2?: boolean;
  /** The time between arrivals; by default all come at once. */
  readonly everyMs?: number;
}

export interface CrowdResult {
  /** Until each client had its rows or its refusal; for those that do not read, its headers. */
  readonly tookMs: number;
  readonly refused: number;
}

const { url, crowd } = workerData as { readonly url: string; readonly crowd: Crowd };
const parent = parentPort as MessagePort;
const { hostname, port, host } = new URL(url);
const session = crowd.isHttp2 === true ? connectHttp2(url) : null;
/** All connections read into this, which costs far less than a stream of buffers. */
const buffer = Buffer.alloc(256 * 1024);

/** @returns whether it was served. */
function overHttp1(body: string): Promise<boolean> {
  return new Promise((resolve) => {
    let isFirst = true;
    const callback = (length: number): boolean => {
      if (isFirst && buffer.toString("latin1", 9, 12) !== "200") resolve(false);
      isFirst = false;
      if (crowd.isDeaf === true || buffer.subarray(0, length).includes('"eoq"')) resolve(true);
      return crowd.isDeaf !== true;
    };
    const socket = connect({ host: hostname, port: Number(port), onread: { buffer, callback } });
    socket.on("error", () => resolve(false));
    socket.on("close", () => resolve(false));
    socket.write(
      `POST /v1/subscriptions HTTP/1.1\r\nhost: ${host}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
  });
}

function overHttp2(connection: NonNullable<typeof session>, body: string): Promise<boolean> {
  return new Promise((resolve) => {
    const stream = connection.request({
      ":method": "POST",
      ":path": "/v1/subscriptions",
      "content-type": "application/json",
    });
    stream.on("data", (piece: Buffer) => piece.includes('"eoq"') && resolve(true));
    stream.on("error", () => resolve(false));
    stream.on("close", () => resolve(false));
    stream.end(body);
  });
}

await once(parent, "message");
const beganMs = performance.now();
const answers: Promise<boolean>[] = [];
for (let i = 0; i < crowd.clients; i++) {
  const body = JSON.stringify(crowd.sql.replaceAll("$i", String(i + 2)));
  answers.push(session === null ? overHttp1(body) : overHttp2(session, body));
  if (crowd.everyMs !== undefined) await sleep(crowd.everyMs);
}
const refused = (await Promise.all(answers)).filter((isServed) => !isServed).length;
parent.postMessage({ tookMs: performance.now() - beganMs, refused } satisfies CrowdResult);
// Clients that do not read would not keep the thread alive.
parent.on("message", () => {});
