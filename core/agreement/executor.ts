/** Runs clients' commands on the Raft leader's state, and expires sessions and lock delays by its clock. It lasts for one term. */
import { assert, unreachable } from "../base/assert.ts";
import {
  type Bounded,
  type Carried,
  failure,
  keysOf,
  type LeaderCommand,
  type Operation,
  type Read,
  type Reason,
  type Result,
} from "./commands.ts";
import { limits } from "./config.ts";
import { holdersOf, isGrant, isGuarded, locksOf } from "./holders.ts";
import { LockWrites } from "./lock-writes.ts";
import type { Context } from "./messages.ts";
import { obstacle, perform } from "./operations.ts";
import {
  allKeys,
  type Change,
  changeBytes,
  type Entry,
  entryBytes,
  type Group,
  isAgreed,
  type Session,
  type State,
  sum,
} from "./state.ts";

/** How many deleted keys are remembered. Discarding them raises the index of every list, which only wakes blocking reads once. */
const maxDeletions = 1024;
/** A changed key is looked up once for each length of a listed prefix. */
const maxListedLengths = 128;

const roomFor = ({ maxBytes = Infinity }: Bounded): number =>
  Math.min(maxBytes, limits.answerBytes);

const tooLarge = failure(
  "tooLarge",
  `the answer is larger than ${limits.answerBytes} bytes; ask for less`,
);
const full = failure(
  "full",
  `agreed keys and sessions may take ${limits.stateBytes} bytes; delete some`,
);

export class Executor {
  readonly #context: Context;
  readonly #state: State;
  readonly #lockWrites: LockWrites;
  /** Each command that changes something takes the next index. */
  index: number;
  /** The bytes that this round (the current batch of commands) has read and written. */
  workBytes = 0;
  #changes: Change[] = [];
  /** Undoes the running command. */
  #undo: Change[] = [];
  readonly #endsAtMs = { session: new Map<string, number>(), delay: new Map<string, number>() };
  /** The index at which each recently deleted key was deleted. All other deletions were at or before `#discardedIndex`. */
  readonly #deletions = new Map<string, number>();
  #discardedIndex: number;
  #sessionsIndex: number;
  /** Caches the index of each listed prefix until a key under it changes, because blocking reads ask again every second. */
  readonly #listed = new Map<string, number>();
  readonly #listedLengths = new Set<number>();

  constructor(context: Context, state: State, index: number) {
    this.#context = context;
    this.#state = state;
    this.#lockWrites = new LockWrites(state, (change) => this.#write(change));
    this.index = index;
    this.#discardedIndex = index;
    this.#sessionsIndex = index;
  }

  get #group(): Group {
    return this.#state.group as Group;
  }

  /** Ends a round, and returns its changed rows, which become the log entry. */
  takeChanges(): Change[] {
    this.workBytes = 0;
    return this.#changes.splice(0);
  }

  /** Call with committed rows. A new leader passes all of them, so an election shortens no timer (AG11). */
  startTimers(changes: readonly Change[]): void {
    for (const { table, name, value } of changes) {
      if (table !== "session" && table !== "delay") continue;
      // A session lasts for twice its TTL, as in Consul. Patroni relies on that.
      const ms = table === "delay" ? (value ?? 0) : 2 * (value?.ttlMs ?? 0);
      if (ms === 0) this.#endsAtMs[table].delete(name);
      else this.#endsAtMs[table].set(name, this.#context.nowMs + ms);
    }
  }

  expire(): void {
    const { nowMs } = this.#context;
    for (const [name, atMs] of this.#endsAtMs.delay)
      if (atMs <= nowMs) this.#write({ table: "delay", name, value: null });
    for (const [id, atMs] of this.#endsAtMs.session) if (atMs <= nowMs) this.#end(id);
    this.#keep();
  }

  setVoters(change: Partial<Pick<Group, "voters" | "wanted">>): void {
    this.#changeGroup(change);
    this.#keep();
  }

  /** Runs one command, and undoes its changes if it is refused. @returns null if the answer is the leader's status */
  run(command: LeaderCommand): Result | null {
    const outside = keysOf(command).find(({ key }) => !isAgreed(this.#group, key));
    // A list may span prefixes, so that the agreed part of a wider list is one snapshot.
    const spans =
      command.op === "list" && this.#group.prefixes.some((one) => one.startsWith(command.key));
    if (outside !== undefined && !spans)
      return failure("notAgreed", `key "${outside.key}" is not under an agreed prefix`);
    const maxBytes = Math.max(this.#state.bytes, limits.stateBytes);
    const carried = "carried" in command ? command.carried : undefined;
    const locks = carried === undefined ? [] : this.#locksOf(command);
    let result = this.#run(command);
    if (this.#state.bytes > maxBytes && (command.op === "txn" || command.op === "create"))
      result = full;
    if (carried !== undefined && result?.is === "keys" && locks.length > 0) {
      const writes = this.#lockWrites.owedFor(locks, carried);
      this.workBytes += (writes?.length ?? 0) * limits.idBytes;
      if (writes !== null) result = { is: "owed", index: this.index, writes };
    }
    if (result?.is === "failure" || result?.is === "conflict" || result?.is === "owed") {
      this.#changes.length -= this.#undo.length;
      for (const change of this.#undo.splice(0).toReversed()) this.#state.apply(change);
    } else if (carried !== undefined) this.#recordWrites(command.op, locks, carried);
    this.#keep();
    return result;
  }

  /** The locks that a transaction would grant, or those of the command's session. */
  #locksOf(command: LeaderCommand): string[] {
    if (command.op === "renew" || command.op === "destroy") return locksOf(this.#state, command.id);
    const operations = command.op === "txn" ? command.operations : [];
    return operations.filter((one) => isGrant(this.#state, one)).map(({ key }) => key);
  }

  /** After a command has succeeded, records what the holders have written. Lack of room is ignored, since a release must not fail. */
  #recordWrites(op: LeaderCommand["op"], locks: readonly string[], carried: Carried): void {
    const [writes, index] = [this.#lockWrites, this.index + 1];
    if (op !== "txn") {
      for (const key of locks) writes.record(key, carried, op === "renew", index);
      return;
    }
    const entryOf = (key: string): Entry | null => this.#state.tables.key.get(key) ?? null;
    // A key's first change has its former value.
    const former = new Map<string, Entry | null>();
    for (const { table, name, value } of this.#undo.toReversed())
      if (table === "key") former.set(name, value);
    for (const [key, entry] of former)
      if (!holdersOf(entry).isSubsetOf(holdersOf(entryOf(key))))
        writes.record(key, carried, false, index);
    for (const key of locks) writes.granted(key, carried, entryOf(key)?.token === index, index);
  }

  #run(command: LeaderCommand): Result | null {
    switch (command.op) {
      case "get":
      case "list":
      case "sessions":
        return this.#read(command);
      case "txn":
        return this.#transact(command.operations, roomFor(command));
      case "create": {
        const session = { ...command.session, createIndex: this.index + 1 };
        if (this.#find(session.id).length > 0)
          return failure("invalid", `session "${session.id}" already exists`);
        this.#write({ table: "session", name: session.id, value: session });
        if (session.ttlMs > this.#group.longestTtlMs)
          this.#changeGroup({ longestTtlMs: session.ttlMs });
        return { is: "sessions", index: session.createIndex, sessions: [session] };
      }
      case "renew":
      case "destroy": {
        const sessions = this.#find(command.id);
        if (command.op === "destroy") this.#end(command.id);
        else
          this.startTimers(sessions.map((value) => ({ table: "session", name: value.id, value })));
        return { is: "sessions", index: this.#sessionsIndex, sessions };
      }
      case "configure": {
        const { version, wanted, prefixes } = command;
        if (version !== this.#group.version)
          return failure("invalid", "the group has changed meanwhile; try again");
        this.#changeGroup({ wanted, prefixes });
        const left = this.#state.under("").find(({ key }) => !isAgreed(this.#group, key));
        return left === undefined
          ? null
          : failure(
              "invalid",
              `the prefix still has keys, such as "${left.key}"; delete them first`,
            );
      }
      case "delay":
        if (this.#state.tables.delay.has(allKeys))
          this.#write({ table: "delay", name: allKeys, value: command.delayMs || null });
        return null;
      case "status":
        return null;
      default:
        return unreachable(command);
    }
  }

  #read(read: Read): Result {
    // An index from the future comes from another store, and would block for ever.
    const isKnown = (index: number): boolean =>
      read.after !== undefined && index <= read.after && read.after <= this.index;
    if (read.op === "sessions") {
      if (isKnown(this.#sessionsIndex)) return { is: "unchanged" };
      const all =
        read.id === undefined ? [...this.#state.tables.session.values()] : this.#find(read.id);
      const sessions = all.filter(({ node }) => node === (read.node ?? node));
      const bytes = sum(sessions, (value) =>
        changeBytes({ table: "session", name: value.id, value }),
      );
      this.workBytes += all.length + bytes;
      return bytes > roomFor(read)
        ? tooLarge
        : { is: "sessions", index: this.#sessionsIndex, sessions };
    }
    const entry = this.#state.tables.key.get(read.key);
    let entries = entry === undefined ? [] : [entry];
    let index = entry?.modifyIndex ?? this.#deletions.get(read.key) ?? this.#discardedIndex;
    if (read.op === "list") {
      if (isKnown(this.#listed.get(read.key) ?? Infinity)) return { is: "unchanged" };
      entries = this.#state.under(read.key);
      index = entries.reduce((most, one) => Math.max(most, one.modifyIndex), this.#discardedIndex);
      for (const [key, at] of this.#deletions)
        if (at > index && key.startsWith(read.key)) index = at;
      this.workBytes += this.#deletions.size;
      if (this.#listed.size >= limits.waiting || this.#listedLengths.size >= maxListedLengths)
        this.#discardLists();
      this.#listed.set(read.key, index);
      this.#listedLengths.add(read.key.length);
    }
    this.workBytes += entries.length;
    if (isKnown(index)) return { is: "unchanged" };
    const bytes = sum(entries, entryBytes);
    const fits = bytes <= roomFor(read);
    this.workBytes += fits ? bytes : entries.length * limits.rowBytes;
    return fits ? { is: "keys", index, entries } : tooLarge;
  }

  #transact(operations: readonly Operation[], maxBytes: number): Result {
    const failed: { at: number; reason: Reason }[] = [];
    const answers: Entry[][] = [];
    /** The keys whose holder the transaction has named. */
    const checked = new Set<string>();
    let bytes = 0;
    for (const [at, operation] of operations.entries()) {
      const reason = obstacle(this.#state, operation);
      if (reason !== null) failed.push({ at, reason });
      else if (bytes <= maxBytes) {
        if (operation.verb === "check-session") checked.add(operation.key);
        const entries = perform(this.#state, operation, this.index + 1, (change) => {
          if (!checked.has(change.name)) this.#delayIfBroken(change);
          this.#write(change);
        });
        answers.push(entries);
        bytes += sum(entries, entryBytes);
      }
    }
    this.workBytes += bytes;
    if (bytes > maxBytes) return tooLarge;
    if (failed.length > 0) return { is: "conflict", failed };
    return {
      is: "keys",
      index: this.index + Math.sign(this.#undo.length),
      entries: answers.flat(),
    };
  }

  /** Starts the lock delay if the change takes a key from a guarded session (AG32). */
  #delayIfBroken(change: Change): void {
    const { key, session } = this.#state.tables;
    const holder = key.get(change.name)?.session ?? "";
    if (change.table !== "key" || change.value?.session === holder || !isGuarded(holder)) return;
    const delayMs = session.get(holder)?.lockDelayMs ?? 0;
    if (delayMs > 0) this.#write({ table: "delay", name: change.name, value: delayMs });
  }

  #find(id: string): Session[] {
    const session = this.#state.tables.session.get(id);
    return session === undefined ? [] : [session];
  }

  #end(id: string): void {
    const [session] = this.#find(id);
    if (session === undefined) return;
    this.#write({ table: "session", name: id, value: null });
    for (const entry of this.#state.heldBy(id)) {
      const released = { ...entry, session: "", modifyIndex: this.index + 1 };
      this.#write({ table: "key", name: entry.key, value: session.deletesKeys ? null : released });
      if (session.lockDelayMs > 0)
        this.#write({ table: "delay", name: entry.key, value: session.lockDelayMs });
    }
  }

  #changeGroup(change: Partial<Group>): void {
    this.#write({
      table: "group",
      name: "",
      value: { ...this.#group, ...change, version: this.index + 1 },
    });
  }

  #write(change: Change): void {
    if (change.table === "key" && change.value !== null && change.value.session !== "") {
      const [{ session, token }, { tables }] = [change.value, this.#state];
      assert(tables.session.has(session), "a held key's session exists");
      // Every token of an earlier command is at most the index.
      if (tables.key.get(change.name)?.session !== session)
        assert(token > this.index, "fencing tokens rise");
    }
    this.#undo.push(this.#state.apply(change));
    this.#changes.push(change);
    this.workBytes += changeBytes(change);
  }

  #discardLists(): void {
    this.#listed.clear();
    this.#listedLengths.clear();
  }

  /** Ends a command and keeps its changes, so that they can no longer be undone. */
  #keep(): void {
    if (this.#undo.length > 0) this.index++;
    if (this.#undo.length > maxDeletions) this.#discardLists();
    for (const { table, name } of this.#undo.splice(0)) {
      if (table === "session") this.#sessionsIndex = this.index;
      if (table !== "key") continue;
      if (!this.#state.tables.key.has(name)) this.#deletions.set(name, this.index);
      for (const length of this.#listedLengths) this.#listed.delete(name.slice(0, length));
    }
    if (this.#deletions.size <= maxDeletions) return;
    this.#deletions.clear();
    this.#discardedIndex = this.index;
  }
}
