/**
 * Finds the sessions that hold a lock. A lock is a key that a session has acquired, or the key in which a semaphore lists its
 * holders.
 */
import type { Command, Operation } from "./commands.ts";
import type { Entry, State } from "./state.ts";

/** Consul's semaphores keep their holders' session ids in this key, beside a key that each contender acquires. */
const semaphoreName = ".lock";
const sessionIds = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g;
/** Room for more than a thousand holders. It bounds the work of a renewal. */
const semaphoreBytes = 64 * 1024;

const semaphoreBeside = (key: string): string =>
  key.slice(0, key.lastIndexOf("/") + 1) + semaphoreName;

function listedIn(key: string, value: Uint8Array | undefined): string[] {
  if (value === undefined || key !== semaphoreBeside(key)) return [];
  let text = "";
  for (const byte of value.subarray(0, semaphoreBytes)) text += String.fromCharCode(byte);
  return text.match(sessionIds) ?? [];
}

/**
 * The holder of a *guarded* session counts on its lock until its own clock says otherwise, so only it may free the lock at once (AG32).
 * Such a session has a UUID of version 8, which voters of every release keep, while Consul's API issues those of version 4.
 */
export const guardedSessionId = (uuid: string): string => `${uuid.slice(0, 14)}8${uuid.slice(15)}`;
export const isGuarded = (session: string): boolean => /^[\da-f]{8}-[\da-f]{4}-8/.test(session);

/** A contender's key is named after its session. It only shows that the contender lives. */
const isContender = (key: string, session: string): boolean => key.endsWith(`/${session}`);

export function holdersOf(entry: Entry | null): ReadonlySet<string> {
  if (entry === null) return new Set();
  if (entry.session === "") return new Set(listedIn(entry.key, entry.value));
  return new Set(isContender(entry.key, entry.session) ? [] : [entry.session]);
}

/** The keys of the locks that a session holds. */
export function locksOf(state: State, session: string): string[] {
  const holds = (key: string): boolean => holdersOf(state.tables.key.get(key) ?? null).has(session);
  return state.heldBy(session).flatMap(({ key }) => [key, semaphoreBeside(key)].filter(holds));
}

/** Whether the operation, if it applies, tells its client that it holds a lock. */
export function isGrant(state: State, { verb, key, value, session = "" }: Operation): boolean {
  if (verb === "lock") return !isContender(key, session);
  if (verb !== "cas") return false;
  const holders = holdersOf(state.tables.key.get(key) ?? null);
  return listedIn(key, value).some((id) => !holders.has(id));
}

export type HolderCommand = Extract<Command, { op: "txn" | "renew" | "destroy" }>;

/** Whether the command may acquire, renew or release a lock. */
export function concernsHolders(command: Command): command is HolderCommand {
  if (command.op !== "txn") return command.op === "renew" || command.op === "destroy";
  return command.operations.some(
    ({ verb, key }) =>
      /^(lock|unlock|delete)/.test(verb) ||
      ((verb === "cas" || verb === "set") && key === semaphoreBeside(key)),
  );
}
