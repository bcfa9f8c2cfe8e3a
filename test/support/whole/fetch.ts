/** `fetch` for a script on simulated hosts. */
import { fetchOn } from "../../../runtime/lab/whole/clients/fetch.ts";
import { runningCluster } from "../whole-cluster.ts";

/** The request is made on the machine that the URL names. */
export function fetch(url: string | URL | Request, init?: RequestInit): Promise<Response> {
  const { hostname } = new URL(url instanceof Request ? url.url : url);
  const machine = runningCluster().simulation.find(hostname);
  if (machine === undefined) throw new Error(`no simulated machine is called ${hostname}`);
  return fetchOn(machine)(url, init);
}

/** Passes on each line of a response as it arrives. Resolves when the response has ended or failed. */
export async function eachLine(asked: Promise<Response>, take: (line: string) => unknown) {
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for await (const bytes of (await asked).body ?? []) {
      const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
      rest = lines.pop() as string;
      for (const line of lines) take(line);
    }
  } catch {
    // The caller misses the lines that it expects.
  }
  if (rest !== "") take(rest);
}
