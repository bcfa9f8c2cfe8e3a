/**
 * Records what the holders of each lock have written to the database: for each actor, the version that the next holder's node must
 * have applied (AG29, AG30). The leader keeps this index of the rows, and writes their changes.
 *
 * A row is stored as a lock delay of no length, whose name has its content. No timer ends such a delay and no client reads it, so
 * a voter of an older release keeps it unchanged, also while it leads.
 */
import { hashText } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";
import { nodePrefixOf } from "../node/region.ts";
import type { Carried, Owed } from "./commands.ts";
import { limits } from "./config.ts";
import type { Change, State } from "./state.ts";

interface Row extends Owed {
  /** A hash of the lock's key, since the key itself may fill a row's name. */
  readonly lock: string;
  /** When the row last changed. */
  readonly index: number;
}

/** The `lock` of old rows that were merged across locks to save space. Every grant of any lock waits for their writes. */
const allLocks = "";
const namePrefix = "/writes ";

function lockOf(key: string): string {
  const { hi, lo } = hashText(key);
  return hexOfLanes(hi, lo);
}

const nameOf = ({ lock, actor, version, isOpen, index }: Row): string =>
  namePrefix + JSON.stringify([lock, actor, version, isOpen, index]);

function rowOf(name: string): Row {
  const fields = JSON.parse(name.slice(namePrefix.length)) as unknown;
  const [lock, actor, version, isOpen, index] = fields as [
    string,
    ActorId,
    number,
    boolean,
    number,
  ];
  return { lock, actor, version, isOpen, index };
}

export class LockWrites {
  readonly #write: (change: Change) => void;
  readonly #locks = new Map<string, Map<ActorId, Row>>();
  /** Oldest first. */
  readonly #ofOneLock = new Set<Row>();
  readonly #ofAllLocks = new Set<Row>();

  constructor(state: State, write: (change: Change) => void) {
    this.#write = write;
    const rows = [...state.tables.delay].flatMap(([name, ms]) =>
      ms === 0 && name.startsWith(namePrefix) ? rowOf(name) : [],
    );
    for (const row of rows.toSorted((a, b) => a.index - b.index)) this.#add(row);
  }

  /** What the asking node must apply before it is granted these locks; null if it has. */
  owedFor(keys: readonly string[], { actor, caughtUp }: Carried): Owed[] | null {
    const rows = [allLocks, ...new Set(keys.map(lockOf))]
      .flatMap((lock) => this.#rowsOf(lock))
      .filter((row) => nodePrefixOf(row.actor) !== nodePrefixOf(actor));
    if (rows.every(({ index }) => index <= (caughtUp?.index ?? 0))) return null;
    return Array.from(
      Map.groupBy(rows, (row) => row.actor),
      ([actor, its]) => ({
        actor,
        version: Math.max(...its.map(({ version }) => version)),
        isOpen: its.some(({ isOpen }) => isOpen),
      }),
    );
  }

  /**
   * Records a grant, with the versions that the new holder's node has corrected, so that later holders need not ask again.
   * @param isAlone whether all earlier holders are gone, which need not be so for a semaphore
   */
  granted(key: string, carried: Carried, isAlone: boolean, index: number): void {
    const lock = lockOf(key);
    for (const { actor, version } of carried.caughtUp?.corrected ?? []) {
      const isOpen = this.#find(lock, actor)?.isOpen === true;
      this.#put({ lock, actor, version, isOpen, index });
      const shared = this.#find(allLocks, actor);
      if (shared !== undefined && shared.version > version) this.#put({ ...shared, version });
    }
    for (const row of isAlone ? this.#rowsOf(lock) : [])
      if (row.actor !== carried.actor) this.#put({ ...row, isOpen: false });
    this.record(key, carried, true, index);
  }

  /** Adds the versions that a node reports to the lock's rows. @param isHeld whether a holder goes on using that node */
  record(key: string, carried: Carried, isHeld: boolean, index: number): void {
    const lock = lockOf(key);
    for (const head of [{ actor: carried.actor, version: 0 }, ...carried.heads]) {
      const { actor } = head;
      const before = this.#find(lock, actor);
      const version = Math.max(head.version, before?.version ?? 0);
      const isOpen = actor === carried.actor ? isHeld : before?.isOpen === true;
      this.#put({ lock, actor, version, isOpen, index });
    }
    this.#makeRoom();
  }

  #makeRoom(): void {
    for (const row of this.#ofOneLock) {
      if (this.#ofOneLock.size <= limits.lockWrites) break;
      this.#delete(row);
      const { version = 0, index = 0 } = this.#find(allLocks, row.actor) ?? {};
      if (row.version > version)
        this.#put({ ...row, lock: allLocks, isOpen: false, index: Math.max(index, row.index) });
    }
    for (const row of this.#ofAllLocks) {
      if (this.#ofAllLocks.size <= limits.sharedLockWrites) break;
      this.#delete(row);
    }
  }

  #rowsOf(lock: string): Row[] {
    return [...(this.#locks.get(lock)?.values() ?? [])];
  }

  #find(lock: string, actor: ActorId): Row | undefined {
    return this.#locks.get(lock)?.get(actor);
  }

  #put(row: Row): void {
    const before = this.#find(row.lock, row.actor);
    if (before?.version === row.version && before.isOpen === row.isOpen) return;
    if (before !== undefined) this.#delete(before);
    if (row.version === 0 && !row.isOpen) return;
    this.#add(row);
    this.#write({ table: "delay", name: nameOf(row), value: 0 });
  }

  #add(row: Row): void {
    const rows = this.#locks.get(row.lock) ?? new Map<ActorId, Row>();
    this.#locks.set(row.lock, rows.set(row.actor, row));
    (row.lock === allLocks ? this.#ofAllLocks : this.#ofOneLock).add(row);
  }

  #delete(row: Row): void {
    const rows = this.#locks.get(row.lock);
    if (rows?.delete(row.actor) === true && rows.size === 0) this.#locks.delete(row.lock);
    (row.lock === allLocks ? this.#ofAllLocks : this.#ofOneLock).delete(row);
    this.#write({ table: "delay", name: nameOf(row), value: null });
  }
}
