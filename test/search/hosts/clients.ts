/** Clients that write and take locks at any host, without asking whether it is ready. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import { History, type Write } from "./history.ts";

/** The large step uses up a claim of numbers in about a hundred orders. */
export const schema = `CREATE TABLE item (k INTEGER PRIMARY KEY NOT NULL, v INTEGER);
CREATE TABLE orders (id BIGSERIAL PRIMARY KEY, v INTEGER);
CREATE VIEW orders_id_seq /* patina: sequence */ AS SELECT 10000 AS increment;`;
/** An order's key in the history is its negated value, so two orders with one id show as a lost write. */
export const allRows = "SELECT k, v FROM item UNION ALL SELECT -v, v FROM orders ORDER BY 1";

const pauseMs = 50;
/** For each host, so that one that holds its writes does not stop the others'. */
const maxWaiting = 8;

export class Clients {
  readonly history = new History();
  readonly counts = { acknowledged: 0, refused: 0, unknown: 0, locks: 0 };
  wrong: string | null = null;
  readonly #draw: Draw;
  readonly #hosts: () => readonly NodePlan[];
  #lastValue = 0;
  #highestToken = 0;

  constructor(draw: Draw, hosts: () => readonly NodePlan[]) {
    this.#draw = draw;
    this.#hosts = hosts;
  }

  /** Runs the clients for as long as `work` takes. */
  async during(work: () => Promise<unknown>): Promise<void> {
    const over = new AbortController();
    const waiting = new Map<Promise<unknown>, NodePlan>();
    const repeat = async (everyMs: number, act: (host: NodePlan) => unknown): Promise<void> => {
      for (; !over.signal.aborted; await sleep(everyMs)) await act(this.#draw.one(this.#hosts()));
    };
    const loops = [
      repeat(10 * pauseMs, (host) => this.lock(host).catch(() => {})),
      repeat(pauseMs, (host) => {
        if ([...waiting.values()].filter((one) => one === host).length >= maxWaiting) return;
        const sent = this.#draw.chance(25) ? this.order(host) : this.#change(host);
        waiting.set(sent, host);
        void sent.then(() => waiting.delete(sent));
      }),
    ];
    await work().finally(() => over.abort());
    await Promise.all([...loops, ...waiting.keys()]);
  }

  /** @returns the answer, unless the order was acknowledged */
  order(host: NodePlan): Promise<string | null> {
    const value = ++this.#lastValue;
    return this.#write(host, -value, value, `INSERT INTO orders (v) VALUES (${value})`);
  }

  /** Prefers low keys, so that rows are deleted and inserted again and again. */
  #change(host: NodePlan): Promise<string | null> {
    const { rows, writes } = this.history;
    let key = this.#draw.between(1, 300);
    while (writes.has(key)) key++;
    if (rows.has(key) && this.#draw.chance(70))
      return this.#write(host, key, undefined, `DELETE FROM item WHERE k = ${key}`);
    const value = ++this.#lastValue;
    const sql = `INSERT INTO item VALUES (${key}, ${value}) ON CONFLICT (k) DO UPDATE SET v = ${value}`;
    return this.#write(host, key, value, sql);
  }

  async #write(
    host: NodePlan,
    key: number,
    value: Write["value"],
    sql: string,
  ): Promise<string | null> {
    const write: Write = { host: host.name, value, outcome: "unknown" };
    this.history.writes.set(key, write);
    const waits = this.#draw.chance(20);
    const { status, text } = await post(host, `/v1/transactions${waits ? "?wait=1" : ""}`, [sql]);
    if (status === 200 || status === 202) {
      write.outcome = waits && status === 200 ? "copied" : "acknowledged";
      this.counts.acknowledged++;
      return null;
    }
    if (text === "ECONNREFUSED") this.history.writes.delete(key);
    else this.counts[(write.outcome = status === 0 || status === 500 ? "unknown" : "refused")]++;
    return `${host.name}: ${text}`;
  }

  /** Takes a lock and releases it. Calls must not overlap. @throws if it was not granted */
  async lock(host: NodePlan): Promise<null> {
    const call = async (action: string, body: object) => {
      const { status, text } = await post(host, `/v1/locks/${action}`, body);
      if (status !== 200) throw new Error(`${host.name}: ${text}`);
      return JSON.parse(text) as { session?: string; token?: number };
    };
    const { session } = await call("open", { ttl: 5 });
    const { token } = await call("acquire", { name: "job", session });
    if (token === undefined) throw new Error(`${host.name} does not grant the lock`);
    if (token <= this.#highestToken)
      this.wrong ??= `${host.name} gave the fencing token ${token} after ${this.#highestToken}`;
    this.#highestToken = token;
    this.counts.locks++;
    await call("release", { name: "job", session });
    return null;
  }
}

/** The status is 0 if there was no answer. */
export async function post(
  { api }: NodePlan,
  path: string,
  body: unknown,
): Promise<{ status: number; text: string }> {
  try {
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`http://${api}${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    return { status: answer.status, text: await answer.text() };
  } catch (error) {
    return {
      status: 0,
      text: (error as { cause?: { code?: string } }).cause?.code ?? String(error),
    };
  }
}
