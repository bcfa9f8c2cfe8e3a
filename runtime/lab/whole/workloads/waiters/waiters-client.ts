/** The client of the workload `waiters`. It sends crowds of requests that must wait, and between them requests that need not. */
import pg from "pg";
import {
  below,
  connect,
  pick,
  postgres,
  repeat,
  report,
  sleep,
} from "../../application/program.ts";

export type Report =
  | { readonly type: "waits"; readonly id: number; readonly what: string; readonly limitMs: number }
  | { readonly type: "ended"; readonly id: number }
  | { readonly type: "kept-out"; readonly what: string; readonly error: string };

/** More than `api.max_concurrent`, which the scenario sets to 6 for this workload. */
const crowdSize = 8;
/** Long enough for a request to reach its wait, so that the crowd fills no other queue. */
const gapMs = 40;

const client = connect({ retries: 0 });
const pool = new pg.Pool({ ...postgres, max: crowdSize + 2 });
pool.on("error", () => {});

const newId = (): number => below(2 ** 48);
const insertEvent = (): string => `INSERT INTO events (id) VALUES ('${newId()}')`;

/** Each waits for at most so many seconds. */
const waits: Record<string, (seconds: number) => Promise<unknown>> = {
  "a version": (timeout) =>
    client
      .query("SELECT 1", [], { timeout, minVersion: { actor_id: "f".repeat(32), version: 1 } })
      .all(),
  peers: (waitTimeout) =>
    client.execute(insertEvent(), [], { wait: pick([2, "all", "decided"] as const), waitTimeout }),
  "a migration": (timeout) =>
    client.execute("UPDATE items SET price = price WHERE id = 'first'", [], { timeout }),
  async "a lock"(wait) {
    const lock = await client.lock("crowded", { wait });
    void sleep(2000).then(() => lock.release());
  },
  "a migration, in PostgreSQL": (seconds) =>
    pool.query(`SET LOCAL statement_timeout = '${seconds}s'; DELETE FROM items WHERE id = 'none'`),
};

const probes: Record<string, () => Promise<unknown>> = {
  "a query": () => client.query("SELECT count(*) FROM events").all(),
  "a write": () => client.execute(insertEvent()),
  "a query in PostgreSQL": () => pool.query("SELECT count(*) FROM events"),
  "a write in PostgreSQL": () => pool.query(insertEvent()),
};

async function sendCrowd(what: string, wait: (seconds: number) => Promise<unknown>): Promise<void> {
  const seconds = 2 + below(3);
  const requests: Promise<void>[] = [];
  for (let i = 0; i < crowdSize; i++, await sleep(gapMs)) {
    const id = newId();
    const ended = (): void => report<Report>({ type: "ended", id });
    report<Report>({ type: "waits", id, what, limitMs: seconds * 1000 });
    requests.push(wait(seconds).then(ended, ended));
  }
  await Promise.all(requests);
}

async function probe(): Promise<void> {
  const [what, send] = pick(Object.entries(probes));
  await send().catch(({ code, message }: Error & { code?: string }) => {
    if (code === "overloaded" || code === "53300")
      report<Report>({ type: "kept-out", what, error: message });
  });
}

await Promise.all([
  repeat(400, probe),
  repeat(500, () => sendCrowd(...pick(Object.entries(waits)))),
]);
