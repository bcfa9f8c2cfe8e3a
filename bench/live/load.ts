/**
 * Load generator for live queries on any node with Corrosion's API: cheaply read streams, and
 * concurrent writes.
 */
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { freshIds, insert } from "../common/cluster-driver.ts";
import { LoadConnection, steadily } from "../common/http-load.ts";

const connectionsForWrites = 16;
/** Not measured. At this rate V8 needs this long to compile the code that handles a version. */
const warmUpSeconds = 10;
/** How long to wait for a line after the last write. */
const lateMs = 2000;

/** A subscription over HTTP/1.1. Data is passed on as it arrives, including chunk sizes. */
export class LiveStream {
  readonly #socket: Socket;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Resolves when the initial rows have arrived. @param take called with the data that follows. */
  static open(url: string, statement: unknown, take: (text: string) => void): Promise<LiveStream> {
    const { hostname, port, host } = new URL(url);
    const body = JSON.stringify(statement);
    return new Promise((resolve, reject) => {
      const socket = connect({ host: hostname, port: Number(port) });
      socket.setNoDelay(true);
      socket.write(
        `POST /v1/subscriptions HTTP/1.1\r\nhost: ${host}\r\ncontent-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
      );
      let head = "";
      let isOpen = false;
      socket.on("data", (bytes: Buffer) => {
        const text = bytes.toString("latin1");
        if (isOpen) {
          take(text);
          return;
        }
        // The end marker may be split across two reads.
        head = (head + text).slice(-65_536 - text.length);
        if (head.includes('"error"')) reject(new Error(`${url}: ${head}`));
        if (!head.includes('"eoq"')) return;
        isOpen = true;
        head = "";
        resolve(new LiveStream(socket));
      });
      socket.on("error", reject);
      socket.on("close", () => reject(new Error(`${url} closed the connection`)));
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}

export interface DelayPlan {
  /** The node that is written to. */
  readonly writer: string;
  /** Each of these nodes has a subscriber. */
  readonly followed: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
}

/** @returns for each subscriber, the milliseconds from the answer to each write until its line has come. */
export async function measureDelays(plan: DelayPlan): Promise<number[][]> {
  const { writer, followed: urls, perSecond, seconds } = plan;
  const firstId = freshIds();
  const seen = urls.map(() => new Map<number, number>());
  const statement = ["SELECT id, v FROM bench WHERE id >= ?", [firstId]];
  const streams = await Promise.all(
    urls.map((url, i) =>
      LiveStream.open(url, statement, (text) => {
        const nowMs = performance.now();
        for (const [, id] of text.matchAll(/"change":\["insert",\d+,\[(\d+)/g)) {
          seen[i]?.set(Number(id) - firstId, nowMs);
        }
      }),
    ),
  );
  const pool = await Promise.all(
    Array.from({ length: connectionsForWrites }, () => LoadConnection.open(writer)),
  );
  const answeredMs: number[] = [];
  await steadily(perSecond, (seconds + warmUpSeconds) * 1000, async (n) => {
    let connection = pool.pop();
    while (connection === undefined) {
      await sleep(1);
      connection = pool.pop();
    }
    const { status, body } = await connection.post("/v1/transactions", insert(firstId + n));
    if (status !== 200) throw new Error(`${writer}: ${status} ${body}`);
    answeredMs[n] = performance.now();
    pool.push(connection);
  });
  await sleep(lateMs);
  for (const stream of [...streams, ...pool]) stream.close();
  const counted = Math.ceil(perSecond * warmUpSeconds);
  return seen.map((lines) =>
    answeredMs.map((atMs, n) => Math.max(0, (lines.get(n) ?? Infinity) - atMs)).slice(counted),
  );
}
