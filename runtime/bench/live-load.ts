/** Load for live queries, of any node that speaks Corrosion's API: streams that are read with little work, and writes beside them. */
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Figure, freshIds, insert } from "./cluster-driver.ts";
import { LoadConnection, quantile, steadily } from "./http-load.ts";

const connectionsForWrites = 16;
/** Not counted. At this rate V8 takes so long to compile what a version runs through. */
const warmUpSeconds = 10;
/** After the last write a line may take so long. */
const lateMs = 2000;

/** A subscription over HTTP/1.1: what comes is handed on as it comes, chunk sizes between. */
export class LiveStream {
  readonly #socket: Socket;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Settled when the rows that there are have come. @param take is called for what comes then. */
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
        // Its end may be cut in two.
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
  /** The first is written to; each is followed. */
  readonly urls: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
}

/** From the answer to a write until its line has come to those who follow, on the same node and on the others. */
export async function measureDelays({ urls, perSecond, seconds }: DelayPlan): Promise<Figure[]> {
  const [writer] = urls as [string, ...string[]];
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
  const delays = (nodes: readonly Map<number, number>[]): number[] =>
    nodes
      .flatMap((node) =>
        answeredMs
          .map((atMs, n) => Math.max(0, (node.get(n) ?? Infinity) - atMs))
          .filter((_, n) => n >= counted),
      )
      .toSorted((a, b) => a - b);
  const [here = new Map<number, number>(), ...others] = seen;
  const figures = (where: string, list: readonly number[], goals: readonly number[]): Figure[] =>
    [0.5, 0.99].map((part, i) => ({
      label: `a line on ${where}, ${part === 0.5 ? "median" : "p99"}`,
      value: quantile(list, part),
      unit: "ms",
      goal: goals[i] as number,
    }));
  return [
    ...figures("the node that was written to", delays([here]), [2, 10]),
    ...(others.length === 0 ? [] : figures("the others", delays(others), [10, 30])),
  ];
}
