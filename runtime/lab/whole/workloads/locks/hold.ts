/** One hold of a lock in the simulated workload `locks`. The holder reads the table `lock_ledger`, adds a row, and reports both. */
import type { PatinaClient } from "../../../../client/client.ts";
import { below, host, report, sleep } from "../../application/program.ts";
import type { HoldEvent, LockName, LocksReport } from "./reports.ts";

/** The timeout of a statement in seconds, so that a node that cannot store does not keep the lock from the others. */
const timeout = 1.5;

let count = 0;
const newId = (): string => `${host.name}.${Date.now().toString(36)}.${++count}`;

export class Hold {
  readonly id: string = newId();
  readonly lock: LockName;
  readonly #way: string;
  readonly #nodes: readonly string[];

  /** @param way the interface, in words @param peer a node that it uses besides its own */
  constructor(lock: LockName, way: string, peer: string = host.name) {
    this.#nodes = [host.name, peer];
    this.lock = lock;
    this.#way = way;
  }

  tell(event: HoldEvent): void {
    report<LocksReport>({ hold: this.id, ...event });
  }

  /** Reports the grant. The lock lasts `lastsMs` from `askedMs`, a `performance.now` no later than the last renewal was sent. */
  granted(token: number, askedMs: number, lastsMs: number): void {
    const askedAgoMs = performance.now() - askedMs;
    this.tell({ is: "granted", lock: this.lock, way: this.#way, token, askedAgoMs, lastsMs });
  }

  renewed(askedMs: number): void {
    this.tell({ is: "renewed", askedAgoMs: performance.now() - askedMs });
  }

  /** @param signal aborted if the client has gone on without the lock */
  async read(client: PatinaClient, signal?: AbortSignal): Promise<void> {
    const sql = "SELECT id FROM lock_ledger WHERE name = ?";
    const rows = await client.query(sql, [this.lock], { timeout }).all();
    if (signal?.aborted !== true) this.tell({ is: "read", entries: rows.flat() as string[] });
    await sleep(below(100));
  }

  /** Adds this holder's row. @returns its version as `actor:number`, the form that the `wrote` field of a lock request takes */
  async write(client: PatinaClient): Promise<string> {
    const sql = "INSERT INTO lock_ledger (id, name) VALUES (?, ?)";
    const { actor_id, version } = await client.execute(sql, [this.id, this.lock], { timeout });
    this.tell({ is: "wrote", at: this.#nodes });
    return `${actor_id}:${version}`;
  }
}

/** Reports a request that must succeed while the node reaches a majority of the voters. */
export async function expected<T>(sort: string, ask: () => Promise<T>): Promise<T> {
  const request = newId();
  report<LocksReport>({ request, sort });
  try {
    const answer = await ask();
    report<LocksReport>({ request, trouble: null });
    return answer;
  } catch (error) {
    report<LocksReport>({ request, trouble: (error as Error).message });
    throw error;
  }
}
