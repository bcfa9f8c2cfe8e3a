/** Lets the programs of the simulator's built-in test application use a node with `fetch` and `pg`, without `PatinaClient`. */
import pg from "pg";
import type { Any } from "../../../../sim/protocol/api.ts";
import { apiUrl, authorization, postgres } from "./program.ts";

type Options = Omit<RequestInit, "headers"> & { readonly headers?: Record<string, string> };

/** Sends JSON to this host's node. */
export function post(path: string, body: unknown, init: Options = {}): Promise<Response> {
  const headers = { ...authorization, "content-type": "application/json", ...init.headers };
  return fetch(apiUrl() + path, { method: "POST", body: JSON.stringify(body), ...init, headers });
}

/** The lines of a query or a stream, parsed. */
export async function* linesOf({ body }: Response): AsyncGenerator<Any> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const bytes of body ?? []) {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
    rest = lines.pop() as string;
    for (const line of lines) yield JSON.parse(line);
  }
}

let session: Promise<pg.Client> | null = null;

/** Runs SQL in the program's PostgreSQL session, which it opens again when it is lost. */
export async function inSession(text: string): Promise<Any[][]> {
  const open = async (): Promise<pg.Client> => {
    const client = new pg.Client(postgres);
    client.on("error", () => {}).on("end", () => (session = null));
    await client.connect();
    return client;
  };
  const client = await (session ??= open()).catch((error: unknown) => {
    session = null;
    throw error;
  });
  const results = [await client.query({ text, rowMode: "array" })].flat();
  return results.at(-1)?.rows ?? [];
}
