/** Holds a voter's hard state (group, term and vote) and agreed state, and tracks how much of them is synced to its disk. */
import { assert } from "../base/assert.ts";
import type { HardState, Context, LogEntry, Stored, VoterBody } from "./messages.ts";
import {
  type Change,
  changeBytes,
  comparePositions,
  type Group,
  noPosition,
  type Position,
  State,
  sum,
  type VoterName,
} from "./state.ts";
import { limits } from "./config.ts";

export const logEntryBytes = ({ changes }: LogEntry): number =>
  limits.rowBytes + sum(changes, changeBytes);

const compareTerms = (a: HardState, b: HardState): number => a.group - b.group || a.term - b.term;

export class VoterStorage {
  readonly #context: Context;
  #hardState: HardState;
  state: State;
  hasFile: boolean;
  #position: Position;
  #synced: { readonly hardState: HardState; readonly position: Position };
  /** The last entries that led to the state. They are not stored. */
  #recent: LogEntry[] = [];
  #recentBytes = 0;
  readonly #writes: { readonly atMs: number; readonly waiting: (() => void)[] }[] = [];

  constructor(context: Context, stored: Stored | null, freshId: string) {
    this.#context = context;
    this.hasFile = stored !== null;
    this.#hardState = stored?.hardState ?? { id: freshId, group: 0, term: 0, vote: "" };
    this.state = new State(stored?.changes ?? []);
    this.#position = stored?.position ?? noPosition;
    this.#synced = { hardState: this.hardState, position: this.position };
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /** Null also if the state is that of a superseded group, which is kept only for a recovery. */
  get group(): Group | null {
    return this.state.group?.id === this.hardState.group ? this.state.group : null;
  }

  get position(): Position {
    return this.group === null ? noPosition : this.#position;
  }

  /** The position of `state`, whichever group that belongs to. */
  get lastPosition(): Position {
    return this.#position;
  }

  get syncedPosition(): Position {
    return this.#synced.hardState.group === this.hardState.group
      ? this.#synced.position
      : noPosition;
  }

  /** When the oldest outstanding write began. */
  get writingSinceMs(): number | null {
    return this.#writes[0]?.atMs ?? null;
  }

  hasSyncedVote(id: string): boolean {
    const { hardState } = this.#synced;
    return compareTerms(hardState, this.hardState) === 0 && hardState.vote === id;
  }

  send(to: VoterName, body: VoterBody): void {
    const { id, group, term } = this.hardState;
    if (body.kind === "voteGranted")
      assert(this.hasSyncedVote(to.id), "a vote is synced before it is sent");
    this.#context.send(this.#context.addressOf(to), { ...body, group, term, from: id, to: to.id });
  }

  setHardState(change: Partial<Omit<HardState, "id">>): void {
    this.#raise({ ...this.hardState, ...change });
    this.#store([], false);
  }

  /** Stores entries that have been applied to `state`. */
  append(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      assert(comparePositions(entry.base, this.#position) === 0, "an entry applies to its base");
      assert(comparePositions(entry.position, this.#position) > 0, "a voter's position rises");
      this.#position = entry.position;
      this.#recent.push(entry);
      this.#recentBytes += logEntryBytes(entry);
    }
    while (this.#recentBytes > this.#context.config.recentBytes)
      this.#recentBytes -= logEntryBytes(this.#recent.shift() as LogEntry);
    this.#store(
      entries.flatMap(({ changes }) => changes),
      false,
    );
  }

  /** Enters a new group with its first state, in one write. */
  found(group: number, rows: readonly Change[]): void {
    this.#raise({ ...this.hardState, group, term: 0, vote: "" });
    this.installSnapshot({ term: 0, index: group }, rows);
  }

  installSnapshot(position: Position, rows: readonly Change[]): void {
    assert(comparePositions(position, this.position) > 0, "a snapshot raises the position");
    this.state = new State(rows);
    assert(this.group !== null, "a snapshot is of the voter's group");
    this.#position = position;
    this.#recent = [];
    this.#recentBytes = 0;
    this.#store(rows, true);
  }

  /** The entries from `base` to the state; null if they are not known. */
  entriesFrom(base: Position): LogEntry[] | null {
    const at = this.#recent.findLastIndex((entry) => comparePositions(entry.base, base) === 0);
    return at < 0 ? null : this.#recent.slice(at);
  }

  /** Runs `act` when all that has been written so far is synced. */
  afterSync(act: () => void): void {
    const last = this.#writes.at(-1);
    if (last === undefined) act();
    else last.waiting.push(act);
  }

  /** Messages carry the term in which they are sent, so what was meant for an earlier one is dropped. */
  afterSyncInTerm(act: () => void): void {
    const { hardState } = this;
    this.afterSync(() => {
      if (compareTerms(hardState, this.hardState) === 0) act();
    });
  }

  stored(): void {
    const write = this.#writes.shift();
    assert(write !== undefined, "a write is outstanding");
    for (const act of write.waiting) act();
  }

  #raise(next: HardState): void {
    const [order, { vote }] = [compareTerms(next, this.hardState), this.hardState];
    assert(order >= 0, "the group and term never fall");
    assert(order > 0 || vote === "" || vote === next.vote, "a vote never changes within a term");
    this.#hardState = next;
  }

  #store(changes: readonly Change[], isWhole: boolean): void {
    const { hardState } = this;
    assert(this.position.term <= hardState.term, "no state is from a future term");
    const synced = { hardState, position: this.position };
    this.hasFile = true;
    this.#writes.push({ atMs: this.#context.nowMs, waiting: [() => (this.#synced = synced)] });
    this.#context.out.push({
      type: "store",
      hardState,
      position: this.#position,
      changes,
      isWhole,
    });
  }
}
