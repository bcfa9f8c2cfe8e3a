/** Takes a leader's log entries and snapshots: Raft's AppendEntries and InstallSnapshot, at the receiver. */
import { limits } from "./config.ts";
import type { Context, LogEntry, VoterMessage } from "./messages.ts";
import {
  type Change,
  changeBytes,
  comparePositions,
  type Position,
  sum,
  type VoterName,
} from "./state.ts";
import type { VoterStorage } from "./storage.ts";

type Append = VoterMessage & { kind: "append" };
type Chunk = VoterMessage & { kind: "snapshot" };

export class Follower {
  readonly #context: Context;
  readonly #storage: VoterStorage;
  #leader = { id: "", group: -1, term: 0 };
  /** The whole state, while it arrives. */
  #snapshot: { readonly position: Position; readonly rows: Change[]; bytes: number } | null = null;

  constructor(context: Context, storage: VoterStorage) {
    this.#context = context;
    this.#storage = storage;
  }

  /** Whether the voter `id` is the first that this follower has seen acting as leader of the current term. */
  recognizes(id: string): boolean {
    const { group, term } = this.#storage.hardState;
    if (this.#leader.group !== group || this.#leader.term !== term) {
      this.#leader = { id, group, term };
      this.#snapshot = null;
    }
    return this.#leader.id === id;
  }

  accept(leader: VoterName, message: Append | Chunk): void {
    const flaw = flawOf(message);
    if (flaw !== null) return this.#context.drop(leader.address, flaw);
    const hasWritten =
      message.kind === "append" ? this.#append(message.entries) : this.#addChunk(leader, message);
    const acknowledge = (): void =>
      this.#storage.send(leader, {
        kind: "ack",
        round: message.round,
        position: this.#storage.syncedPosition,
        received: this.#snapshot?.rows.length ?? 0,
      });
    if (hasWritten) this.#storage.afterSyncInTerm(acknowledge);
    else acknowledge();
  }

  #append(all: readonly LogEntry[]): boolean {
    const storage = this.#storage;
    const at = all.findIndex(({ base }) => comparePositions(base, storage.position) === 0);
    if (at < 0 || storage.group === null) return false;
    const entries = all.slice(at);
    for (const { changes } of entries) for (const change of changes) storage.state.apply(change);
    storage.append(entries);
    this.#snapshot = null;
    return true;
  }

  #addChunk({ address }: VoterName, { position, at, total, rows }: Chunk): boolean {
    if (comparePositions(position, this.#storage.position) <= 0) return false;
    if (this.#snapshot === null || comparePositions(position, this.#snapshot.position) > 0)
      this.#snapshot = { position, rows: [], bytes: 0 };
    const snapshot = this.#snapshot;
    if (comparePositions(position, snapshot.position) < 0 || at !== snapshot.rows.length)
      return false;
    for (const row of rows) snapshot.rows.push(row);
    snapshot.bytes += sum(rows, changeBytes);
    const fits = snapshot.bytes <= 2 * limits.stateBytes;
    if (fits && snapshot.rows.length < total) return false;
    if (fits && snapshot.rows.some(({ table }) => table === "group")) {
      this.#storage.installSnapshot(position, snapshot.rows);
      return true;
    }
    this.#snapshot = null;
    this.#context.drop(address, "the snapshot is too large, or has no group");
    return false;
  }
}

/** Why no correct leader sends this message; null if one may. */
function flawOf(message: Append | Chunk): string | null {
  const entries = message.kind === "append" ? message.entries : [];
  for (const [i, { base, position }] of entries.entries())
    if (
      comparePositions(position, base) <= 0 ||
      comparePositions(base, entries[i - 1]?.position ?? base) !== 0
    )
      return "the log entries are not consecutive";
  const last = message.kind === "append" ? entries.at(-1) : message;
  if ((last?.position.term ?? 0) > message.term) return "the state is from a future term";
  const rows = message.kind === "append" ? entries.flatMap(({ changes }) => changes) : message.rows;
  const isForeign = ({ table, name, value }: Change): boolean =>
    table === "group" && (name !== "" || value?.id !== message.group);
  return rows.some(isForeign) ? "the state is from another group" : null;
}
