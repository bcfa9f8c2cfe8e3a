/** One kind of request, from many connections, each as fast as it can. */
import { quantile, throughput } from "./http-load.ts";
import { has } from "./installed.ts";
import { loadByWrk } from "./wrk.ts";

export interface Load {
  readonly path: string;
  /** JSON, with the word ID where the id goes. */
  readonly body: string;
  readonly firstId: number;
  /** After this many ids it starts again from the first. */
  readonly ids: number;
}

export interface Taken {
  readonly requests: number;
  readonly perSecond: number;
  readonly p99Ms: number;
}

/**
 * Without wrk the client itself may be the limit, as it uses about as much CPU as the server.
 * @throws Error
 */
export async function takeLoad(
  url: string,
  load: Load,
  connections: number,
  seconds: number,
): Promise<Taken> {
  if (has("wrk")) return await loadByWrk(url, load, connections, seconds);
  const { path, body, firstId, ids } = load;
  const text = (n: number): string => body.replace("ID", String(firstId + (n % ids)));
  const { perSecond, latencies } = await throughput(url, path, connections, seconds * 1000, text);
  return { requests: latencies.length, perSecond, p99Ms: quantile(latencies, 0.99) };
}
