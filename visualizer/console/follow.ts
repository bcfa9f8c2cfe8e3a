/** Keeps the result of a query current for a page of the console, by a subscription or by polling. */
import { type PatinaClient, PatinaError, type Value } from "../../runtime/client/client.ts";
import { pause } from "../../runtime/client/repeat.ts";

export type Statement = readonly [sql: string, parameters: readonly Value[]];
export type Rows = readonly (readonly Value[])[];

export interface Follower {
  readonly signal: AbortSignal;
  rows(rows: Rows): void;
  failed(error: unknown): void;
}

/** The delay before subscribing. A subscription outlives its client by minutes, so a page visited briefly should get none. */
const settleMs = 700;
/** A slower query is polled instead, since its subscription would burden the node for those minutes. */
const quickSeconds = 0.1;
const pollMs = 2000;

/** Reads the rows, then subscribes. A query that is slow, or that the node will not follow, is polled. Never throws. */
export async function follow(
  client: PatinaClient,
  statement: Statement,
  follower: Follower,
): Promise<void> {
  const { signal } = follower;
  const options = { exact: true, signal };
  let maySubscribe = true;
  while (!signal.aborted) {
    const began = performance.now();
    let isQuick = false;
    try {
      const answer = await client.query(statement, options);
      const rows = await answer.all();
      if (!signal.aborted) follower.rows(rows);
      isQuick = (answer.seconds ?? 0) < quickSeconds;
    } catch (error) {
      if (!signal.aborted) follower.failed(error);
    }
    if (!maySubscribe || !isQuick) {
      await pause(Math.min(30_000, Math.max(pollMs, 5 * (performance.now() - began))), signal);
      continue;
    }
    await pause(settleMs, signal);
    try {
      signal.throwIfAborted();
      for await (const { rows } of client.subscribe(statement, options)) {
        follower.rows(rows);
        await new Promise(requestAnimationFrame);
      }
    } catch (error) {
      maySubscribe = isPassing(error);
    }
  }
}

/** Whether the error is transient: it is about the node's state, not about the request. */
export function isPassing(error: unknown): boolean {
  return (
    error instanceof PatinaError && /^(?:unreachable|shutting_down|overloaded)$/.test(error.code)
  );
}
