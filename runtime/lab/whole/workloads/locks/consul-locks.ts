/**
 * How the simulated workload `locks` uses Consul's API, as Consul's clients do: a held key, a semaphore, and a session with a TTL.
 */
import type { PatinaClient } from "../../../../client/client.ts";
import { authorization, below, consulUrl, pick, report, sleep } from "../../application/program.ts";
import { askConsul, type ConsulRequest, type ShownKey } from "../agreed-keys/key-requests.ts";
import { expected, Hold } from "./hold.ts";
import type { LocksReport } from "./reports.ts";

/** The shortest that Consul allows. A session lasts twice as long. */
const ttlMs = 10_000;
const tries = 8;
const retryMs = 150;

/** Sends a request and returns the response's text. A lock that is refused for now is no failure. @throws Error */
function ask(sort: string, request: ConsulRequest): Promise<string> {
  return expected(`${sort} through Consul's API`, async () => {
    const { outcome, status, text } = await askConsul(consulUrl, request, authorization);
    if (outcome === "ok" || status === 200 || status === 409) return text;
    throw new Error(`${status} ${text}`);
  });
}

async function put(sort: string, path: string, body = ""): Promise<boolean> {
  const text = await ask(sort, { method: "PUT", path, body });
  return text === "true" || text.includes('"Errors":null');
}

async function list(path: string): Promise<ShownKey[]> {
  return JSON.parse((await ask("read", { method: "GET", path: `kv/${path}` })) || "[]");
}

export async function shownKey(key: string): Promise<ShownKey | undefined> {
  return (await list(key))[0];
}

async function createSession(): Promise<string> {
  const body = JSON.stringify({ TTL: `${ttlMs}ms`, Checks: [], LockDelay: 0, Behavior: "delete" });
  return JSON.parse(await ask("new session", { method: "PUT", path: "session/create", body })).ID;
}

/** A session that is left behind keeps its lock from the others for a long time, so this tries several times. */
async function destroy(session: string): Promise<void> {
  const once = () => put("end of a session", `session/destroy/${session}`).catch(() => false);
  for (let left = tries; left > 0 && !(await once()); left--) await sleep(retryMs);
}

/** @param use gets the session, and the time before it was asked for */
async function inSession(hold: Hold, use: (session: string, askedMs: number) => Promise<void>) {
  const askedMs = performance.now();
  const session = await createSession();
  try {
    await use(session, askedMs);
  } finally {
    hold.tell({ is: "releasing" });
    await destroy(session);
  }
}

async function succeeds(attempt: () => Promise<boolean>): Promise<boolean> {
  const untilMs = performance.now() + tries * retryMs;
  while (!(await attempt())) {
    if (performance.now() > untilMs) return false;
    await sleep(retryMs);
  }
  return true;
}

/** The key is that of Patina's lock of the same name, so the two interfaces must exclude each other. */
export function jobWithConsul(client: PatinaClient): Promise<void> {
  const [verb, end] = [pick(["acquire", "lock"]), pick(["release", "unlock", "delete", "destroy"])];
  const hold = new Hold("job", `Consul's ${verb} and ${end}`);
  const Key = `locks/${hold.lock}`;
  return inSession(hold, async (Session, askedMs) => {
    const transact = (sort: string, ...verbs: string[]) =>
      put(sort, "txn", JSON.stringify(verbs.map((Verb) => ({ KV: { Verb, Key, Session } }))));
    const acquire = () =>
      verb === "lock" ? transact("grant", verb) : put("grant", `kv/${Key}?acquire=${Session}`);
    if (!(await succeeds(acquire))) return;
    const shown = await shownKey(Key);
    if (shown?.Session !== Session) return;
    hold.granted(shown.ModifyIndex, askedMs, 2 * ttlMs);
    await hold.read(client);
    await hold.write(client);
    hold.tell({ is: "releasing" });
    if (end === "release") await put("release", `kv/${Key}?release=${Session}`);
    if (end === "unlock") await transact("release", "unlock");
    if (end === "delete") await transact("release", "check-session", "delete");
  });
}

/** The grant may be refused for now, but must not fail. */
export async function askForFreeLock(name: string): Promise<void> {
  const session = await createSession();
  try {
    await put("grant of a free lock", `kv/locks/${name}?acquire=${session}`);
  } finally {
    await destroy(session);
  }
}

/** A semaphore with one place. Each contender holds a key of its own, and the key `.lock` lists the holders. */
export function jobWithSemaphore(client: PatinaClient): Promise<void> {
  const hold = new Hold("semaphore", "Consul's semaphore");
  const prefix = `locks/${hold.lock}/`;
  const look = async () => {
    const keys = await list(`${prefix}?recurse`);
    const lock = keys.find(({ Key }) => Key === `${prefix}.lock`);
    const listed = atob(lock?.Value ?? "");
    const holder = keys.find(({ Session }) => Session && listed.includes(Session))?.Session;
    return { holder, index: lock?.ModifyIndex ?? 0 };
  };
  const setHolders = (sort: string, index: number, Holders: string[]) =>
    put(sort, `kv/${prefix}.lock?cas=${index}`, JSON.stringify({ Limit: 1, Holders }));
  return inSession(hold, async (session, askedMs) => {
    if (!(await put("new contender", `kv/${prefix}${session}?acquire=${session}`))) return;
    const acquire = async (): Promise<boolean> => {
      const { holder, index } = await look();
      if (holder !== undefined || !(await setHolders("grant", index, [session]))) return false;
      hold.granted(index, askedMs, 2 * ttlMs);
      return true;
    };
    if (!(await succeeds(acquire))) return;
    await hold.read(client);
    await hold.write(client);
    hold.tell({ is: "releasing" });
    const { holder, index } = await look();
    if (holder === session) await setHolders("release", index, []);
  });
}

/** Renews a session once, and then watches it until it ends. */
export async function watchSession(): Promise<void> {
  let renewedMs = performance.now();
  const session = await createSession();
  const renewsAtMs = renewedMs + 2000 + below(1000);
  for (;;) {
    await sleep(1000);
    const askedMs = performance.now();
    const renews = renewedMs < renewsAtMs && askedMs >= renewsAtMs;
    const request = renews
      ? ({ method: "PUT", path: `session/renew/${session}` } as const)
      : ({ method: "GET", path: `session/info/${session}` } as const);
    const { outcome, status, text } = await askConsul(consulUrl, request, authorization);
    if (outcome !== "ok") continue;
    if (status === 404 || !text.includes(session)) break;
    if (renews) renewedMs = askedMs;
  }
  const endedAfterMs = performance.now() - renewedMs;
  report<LocksReport>({ session: "Consul's API", endedAfterMs, lastsMs: 2 * ttlMs });
}
