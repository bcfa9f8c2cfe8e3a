/** A voter's ballot and state, and how much of them is on its disk. */
import { assert } from "../base/assert.ts";
import type { Ballot, Context, Step, Stored, VoterBody } from "./messages.ts";
import {
  type Change,
  changeBytes,
  compareStamps,
  type Group,
  noStamp,
  type Stamp,
  State,
  sum,
  type VoterName,
} from "./state.ts";
import { limits } from "./config.ts";

export const stepBytes = ({ changes }: Step): number => limits.rowBytes + sum(changes, changeBytes);

export class Ledger {
  readonly #context: Context;
  ballot: Ballot;
  state: State;
  hasFile: boolean;
  #stamp: Stamp;
  #synced: { readonly group: number; readonly stamp: Stamp };
  /** The last steps that led to the state. They are not stored. */
  #recent: Step[] = [];
  #recentBytes = 0;
  readonly #writes: { readonly atMs: number; readonly waiting: (() => void)[] }[] = [];

  constructor(context: Context, stored: Stored | null, freshId: string) {
    this.#context = context;
    this.hasFile = stored !== null;
    this.ballot = stored?.ballot ?? { id: freshId, group: 0, term: 0, vote: "" };
    this.state = new State(stored?.changes ?? []);
    this.#stamp = stored?.stamp ?? noStamp;
    this.#synced = { group: this.ballot.group, stamp: this.stamp };
  }

  /** Null also if the state is that of a superseded group, which is kept only for a recovery. */
  get group(): Group | null {
    return this.state.group?.id === this.ballot.group ? this.state.group : null;
  }

  get stamp(): Stamp {
    return this.group === null ? noStamp : this.#stamp;
  }

  /** The stamp of `state`, whichever group that belongs to. */
  get lastStamp(): Stamp {
    return this.#stamp;
  }

  get syncedStamp(): Stamp {
    return this.#synced.group === this.ballot.group ? this.#synced.stamp : noStamp;
  }

  /** When the oldest outstanding write began. */
  get writingSinceMs(): number | null {
    return this.#writes[0]?.atMs ?? null;
  }

  send(to: VoterName, body: VoterBody): void {
    const { id, group, term } = this.ballot;
    this.#context.send(to.address, { ...body, group, term, from: id, to: to.id });
  }

  setBallot(change: Partial<Ballot>): void {
    this.ballot = { ...this.ballot, ...change };
    this.#store([], false);
  }

  /** Stores steps that have been applied to `state`. */
  record(steps: readonly Step[]): void {
    for (const step of steps) {
      assert(compareStamps(step.stamp, this.#stamp) > 0, "a voter's stamp rises");
      this.#stamp = step.stamp;
      this.#recent.push(step);
      this.#recentBytes += stepBytes(step);
    }
    while (this.#recentBytes > this.#context.config.recentBytes)
      this.#recentBytes -= stepBytes(this.#recent.shift() as Step);
    this.#store(
      steps.flatMap(({ changes }) => changes),
      false,
    );
  }

  replace(stamp: Stamp, rows: readonly Change[]): void {
    this.state = new State(rows);
    this.#stamp = stamp;
    this.#recent = [];
    this.#recentBytes = 0;
    this.#store(rows, true);
  }

  /** The steps from `base` to the state; null if they are not known. */
  stepsFrom(base: Stamp): Step[] | null {
    const at = this.#recent.findLastIndex((step) => compareStamps(step.base, base) === 0);
    return at < 0 ? null : this.#recent.slice(at);
  }

  /** Runs `act` when all that has been written so far is synced. */
  afterSync(act: () => void): void {
    const last = this.#writes.at(-1);
    if (last === undefined) act();
    else last.waiting.push(act);
  }

  stored(): void {
    const write = this.#writes.shift();
    assert(write !== undefined, "a write is outstanding");
    for (const act of write.waiting) act();
  }

  #store(changes: readonly Change[], isWhole: boolean): void {
    const { ballot } = this;
    const synced = { group: ballot.group, stamp: this.stamp };
    this.hasFile = true;
    this.#writes.push({ atMs: this.#context.nowMs, waiting: [() => (this.#synced = synced)] });
    this.#context.out.push({ type: "store", ballot, stamp: this.#stamp, changes, isWhole });
  }
}
