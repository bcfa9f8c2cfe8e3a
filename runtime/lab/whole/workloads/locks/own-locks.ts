/** How the simulated workload `locks` uses Patina's own locks: with `PatinaClient` and over HTTP, at one node or at two. */
import type { PatinaClient } from "../../../../client/client.ts";
import type { LockAction, LockState } from "../../../../client/wire/locks.ts";
import {
  apiUrl,
  below,
  clientOf,
  connect,
  host,
  pick,
  report,
  sleep,
  tokenOf,
} from "../../application/program.ts";
import { shownKey } from "./consul-locks.ts";
import { expected, Hold } from "./hold.ts";
import type { LockName, LocksReport } from "./reports.ts";

/** In seconds. A lease is left to expire, so it has the shortest TTL. */
const ttls = { job: 4, lease: 2, semaphore: 4, contested: 6, failover: 4 } satisfies Record<
  LockName,
  number
>;

const otherPeer = (): string => pick(host.peers.filter((name) => name !== host.name));

async function withClient<T>(client: PatinaClient, use: (client: PatinaClient) => Promise<T>) {
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

async function lockWith(client: PatinaClient, hold: Hold) {
  const [askedMs, ttl] = [performance.now(), ttls[hold.lock]];
  const lock = await client.lock(hold.lock, { ttl, wait: 1 });
  hold.granted(lock.token, askedMs, 2000 * ttl);
  const release = (): Promise<void> => {
    if (!lock.signal.aborted) hold.tell({ is: "held" });
    hold.tell({ is: "releasing" });
    return lock.release();
  };
  return { lock, release };
}

export function jobWithClient(): Promise<void> {
  return withClient(connect({ retries: 0 }), async (client) => {
    const hold = new Hold("job", "PatinaClient");
    const { lock, release } = await lockWith(client, hold);
    try {
      await hold.read(client, lock.signal);
      await hold.write(client);
    } finally {
      await release();
    }
  });
}

/**
 * The client begins at another node, which refuses its connections from some step on.
 * @param isEarly whether that is before the client reads, or after it has written; by default either
 */
export function jobWithFailover(name: LockName = "job", isEarly?: boolean): Promise<void> {
  const peer = otherPeer();
  let isRefusing = false;
  const send: typeof fetch = (url, init) => {
    const { origin } = new URL(url instanceof Request ? url.url : url);
    const node = origin === apiUrl(peer) ? peer : host.name;
    if (isRefusing && node === peer) return fetch("http://127.0.0.1:8079");
    const headers = new Headers(init?.headers);
    headers.set("authorization", `Bearer ${tokenOf(node)}`);
    return fetch(url, { ...init, headers });
  };
  const options = { address: [apiUrl(peer), apiUrl()], fetch: send, retries: 0 };
  return withClient(connect(options), async (client) => {
    const hold = new Hold(name, "PatinaClient with two nodes", peer);
    const { lock, release } = await lockWith(client, hold);
    try {
      isRefusing = isEarly ?? below(2) === 0;
      await hold.read(client, lock.signal);
      await hold.write(client);
      isRefusing = true;
    } finally {
      await release();
    }
  });
}

/** Takes a lock at another node, writes there, and releases it. No judge hears of this hold. */
export function writeAtPeer(name: string): Promise<void> {
  return withClient(clientOf(otherPeer(), { retries: 0 }), async (client) => {
    const lock = await client.lock(name, { ttl: ttls.job, wait: 1 });
    try {
      await client.execute("REPLACE INTO lock_ledger (id, name) VALUES (?, ?)", [name, name]);
    } finally {
      await lock.release();
    }
  });
}

/** Holds a lock, often for longer than its TTL, and in half of the cases closes the client without releasing it. */
export function leaseWithClient(): Promise<void> {
  return withClient(connect({ retries: 0 }), async (client) => {
    const hold = new Hold("lease", "PatinaClient");
    const { lock, release } = await lockWith(client, hold);
    await hold.read(client, lock.signal);
    await hold.write(client);
    for (let left = below(14); left > 0 && !lock.signal.aborted; left--) {
      hold.tell({ is: "held" });
      await sleep(500);
    }
    if (below(2) === 0) await release();
  });
}

/** A session for one lock, through the routes `/v1/locks/`. */
class HttpSession {
  readonly hold: Hold;
  readonly wrote: string[] = [];
  #session = "";
  #renewedMs = 0;

  constructor(hold: Hold) {
    this.hold = hold;
  }

  /** @returns whether it holds the lock */
  async acquire(): Promise<boolean> {
    const ttl = ttls[this.hold.lock];
    this.#renewedMs = performance.now();
    const open = () => this.#post<{ session: string }>("open", { ttl });
    this.#session = (await expected("request to open a lock's session", open)).session;
    for (let left = 3; left > 0; left--) {
      const answer = await this.ask("acquire", { wait: 0.5 });
      if (answer.state === "lost") return false;
      if (answer.state !== "held") continue;
      this.hold.granted(answer.token, this.#renewedMs, 2000 * ttl);
      await this.checkShown();
      return true;
    }
    return false;
  }

  /** Call while it holds the lock. */
  async checkShown(): Promise<void> {
    const shown = await shownKey(`locks/${this.hold.lock}`);
    if (shown?.Session !== this.#session) this.hold.tell({ is: "not shown" });
  }

  async renew(): Promise<void> {
    const { state } = await expected("renewal of a lock", () => this.ask("renew"));
    if (state === "held") this.hold.renewed(this.#renewedMs);
  }

  /** Must be called after a failure too, since a request that got no answer may have acquired the lock. */
  async release(): Promise<void> {
    if (this.#session === "") return;
    this.hold.tell({ is: "releasing" });
    await expected("release of a lock", () => this.#post("release", {}));
  }

  async ask(action: "acquire" | "renew", fields = {}, node?: string): Promise<LockState> {
    const askedMs = performance.now();
    const answer = await this.#post<LockState>(action, fields, node);
    const endedAfterMs = performance.now() - this.#renewedMs;
    const lastsMs = 1000 * ttls[this.hold.lock];
    if (answer.state !== "lost") this.#renewedMs = askedMs;
    else report<LocksReport>({ session: `the lock ${this.hold.lock}`, endedAfterMs, lastsMs });
    return answer;
  }

  async #post<T>(action: LockAction, fields: object, node: string = host.name): Promise<T> {
    const lock = { name: this.hold.lock, session: this.#session, wrote: this.wrote };
    const response = await fetch(`${apiUrl(node)}/v1/locks/${action}`, {
      method: "POST",
      headers: { authorization: `Bearer ${tokenOf(node)}`, "content-type": "application/json" },
      body: JSON.stringify(action === "open" ? fields : { ...lock, ...fields }),
    });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  }
}

/** Does a job under a lock, over HTTP. Its statements often go to another node, where it first acquires the lock again. */
export async function jobOverHttp(): Promise<void> {
  const node = pick([host.name, otherPeer()]);
  const session = new HttpSession(new Hold("job", `HTTP, with statements at ${node}`, node));
  try {
    if (!(await session.acquire())) return;
    if (node !== host.name && (await session.ask("acquire", {}, node)).state !== "held") return;
    await withClient(clientOf(node, { retries: 0 }), async (client) => {
      await session.hold.read(client);
      const version = await session.hold.write(client);
      if (node !== host.name) session.wrote.push(version);
    });
  } finally {
    await session.release();
  }
}

/** Holds a lock while another session waits for it and gives up. The holders of `job` are too quick for that. */
export async function outlastRival(): Promise<void> {
  const holder = new HttpSession(new Hold("contested", "HTTP"));
  const rival = new HttpSession(new Hold("contested", "HTTP"));
  try {
    if (!(await holder.acquire())) return;
    await rival.acquire().finally(() => rival.release());
    await holder.checkShown();
  } finally {
    await holder.release();
  }
}

/** Acquires a lock over HTTP and lets it expire, sometimes after one renewal shortly before the end of the TTL. */
export async function leaseOverHttp(): Promise<void> {
  const session = new HttpSession(new Hold("lease", "HTTP"));
  const isHeld = await session.acquire();
  if (!isHeld) return await session.release();
  await withClient(connect({ retries: 0 }), async (client) => {
    await session.hold.read(client);
    await session.hold.write(client);
  });
  if (below(2) === 0) return;
  await sleep(1300);
  await session.renew();
}
