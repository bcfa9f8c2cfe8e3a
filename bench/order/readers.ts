/** The three ways in which programs read a node. A node may be down or lack the table, so a failed read is no violation. */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import Database from "better-sqlite3";

interface Line<R> {
  readonly row?: [id: number, values: R];
  readonly change?: [type: string, id: number, values: R];
  readonly eoq?: object;
  readonly applied?: object;
}

export interface Asking {
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
}

export function post(url: string, body: unknown, asking: Asking = {}): Promise<Response> {
  return fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...asking.headers },
    body: JSON.stringify(body),
    // Each request adds a listener to its signal, which would pile up on a shared one.
    signal: AbortSignal.any(asking.signal === undefined ? [] : [asking.signal]),
  });
}

/** Null without a complete answer. */
export async function readByQuery<R>(
  api: string,
  sql: string,
  asking: Asking,
): Promise<R[] | null> {
  try {
    const text = await (await post(`${api}/v1/queries`, sql, asking)).text();
    const lines = text
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as Line<R>);
    if (lines.at(-1)?.eoq === undefined) return null;
    return lines.flatMap(({ row }) => (row === undefined ? [] : [row[1]]));
  } catch {
    return null;
  }
}

/** Opens the file each time, since a restore replaces it. Null if it cannot be read now. */
export function readFromFile(path: string, sql: string): unknown[] | null {
  let db: Database.Database | undefined;
  try {
    db = new Database(path, { readonly: true, timeout: 0 });
    return db.prepare(sql).raw().all();
  } catch {
    return null;
  } finally {
    db?.close();
  }
}

/** The result of a live query at first, and after each batch of changes. Ends when the stream breaks. */
export async function* readLive<R>(api: string, sql: string, asking: Asking): AsyncGenerator<R[]> {
  const rows = new Map<number, R>();
  try {
    const { body } = await post(`${api}/v1/subscriptions?versions=true`, sql, asking);
    if (body === null) return;
    for await (const line of createInterface({ input: Readable.fromWeb(body) })) {
      const { row, change, eoq, applied } = JSON.parse(line) as Line<R>;
      if (row !== undefined) rows.set(...row);
      else if (change?.[0] === "delete") rows.delete(change[1]);
      else if (change !== undefined) rows.set(change[1], change[2]);
      else if (eoq !== undefined || applied !== undefined) yield [...rows.values()];
    }
  } catch {
    // The node has stopped, or the reader.
  }
}
