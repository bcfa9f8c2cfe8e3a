/**
 * Obtains sequence numbers for the store from the cluster (`core/sequence`). This runs in the writer process because statements
 * take numbers while they run, and each step must be stored first. The network thread carries its messages (`range-relay.ts`).
 */
import type { Address } from "../../../../core/base/ids.ts";
import { type Interval, IntervalSet } from "../../../../core/base/interval-set.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import {
  Allocator,
  type AllocatorInput,
  type AllocatorOutput,
} from "../../../../core/sequence/allocator.ts";
import type { Need, Ranges } from "../../../../core/sequence/ranges.ts";
import { SystemRng } from "../../../base/process/random.ts";
import {
  type NumberPool,
  type NumberSource,
  shortageCodes,
  widerHint,
} from "../../store/sequences/number-pool.ts";
import type { Sequences } from "../../store/sequences/sequences.ts";
import type { SequenceReserve } from "../messages.ts";

const maxNamed = 5;

export class ClusterNumbers implements NumberSource {
  readonly #pool: NumberPool;
  readonly #sequences: Sequences;
  #allocator: Allocator | undefined;

  constructor(pool: NumberPool, sequences: Sequences) {
    this.#sequences = sequences;
    this.#pool = pool;
  }

  /** Undefined before the first step of the present actor. */
  get #current(): Allocator | undefined {
    const allocator = this.#allocator;
    return allocator && allocator.peers.ranges === this.#pool.ranges ? allocator : undefined;
  }

  step(input: AllocatorInput): AllocatorOutput & Pick<Allocator, "mandate"> {
    const pool = this.#pool;
    pool.mayBeLow = false;
    this.#allocator = this.#current ?? new Allocator(pool.ranges, new SystemRng(), input.view);
    const windows = [...this.#sequences.windows().values()].filter(([from, max]) => from <= max);
    const output = this.#allocator.step(performance.now(), input, windows);
    pool.save();
    return { ...output, mandate: this.#allocator.mandate };
  }

  /** Gives up this node's numbers on joining a peer's cluster. Skipped without sequences: nothing would update the member list. */
  yieldTo(peer: Address): void {
    if (this.#sequences.windows().size > 0 || !this.#pool.ranges.granted.isEmpty)
      this.#pool.yieldTo(peer);
  }

  claimAlone(ranges: Ranges, need: Need): Interval | null {
    return this.#current?.isAlone === true ? ranges.free(need, 1) : null;
  }

  ask(need: Need): OpError | null {
    const allocator = this.#current;
    if (allocator?.isAlone === true) return null;
    allocator?.lacks(need);
    this.#pool.mayBeLow = true;
    const what = `this node has no sequence number from ${need.from} to ${need.max}`;
    if (allocator?.peers.hasJoined !== true) {
      const hint = "start the nodes that gossip.bootstrap lists, or remove those that are gone";
      return new OpError(shortageCodes.awaited, `${what}, and has not joined its cluster`, hint);
    }
    const { awaited, peers } = allocator;
    if (peers.away.length === 0 && peers.ranges.free(need, 1) === null)
      return new OpError(
        shortageCodes.taken,
        `${what}, and no other node can spare one`,
        widerHint,
      );
    const more = awaited.length > maxNamed ? ` and ${awaited.length - maxNamed} more` : "";
    const names = awaited.slice(0, maxNamed).join(", ") || "the other members";
    // The member that claims numbers for all may wait for others, which only it knows.
    const hint = awaited.some((one) => peers.isStalled(one))
      ? "a member is stalled: repair it, or stop it and run: patina members forget ADDRESS"
      : peers.away.length === 0 && peers.leader !== peers.view.self
        ? "that member is running; if this lasts, run patina doctor there to see whom it waits for"
        : "try again when they are reachable; for one that is gone for good, run: patina members forget ADDRESS";
    return new OpError(shortageCodes.awaited, `${what}, and is waiting for ${names}${more}`, hint);
  }

  /** How many numbers this node has left for each sequence, for its status. Null if the schema has no sequence. */
  get reserve(): SequenceReserve | null {
    const allocator = this.#current;
    const windows = this.#sequences.windows();
    if (allocator === undefined || windows.size === 0) return null;
    const { isAlone, peers } = allocator;
    const { ranges } = peers;
    const sequences = Array.from(windows, ([name, [from, max]]) => {
      const { granted, used, spare } = ranges;
      const left = isAlone
        ? IntervalSet.of(
            [granted.gaps(from, max), used.within(from, max), spare.within(from, max)].flat(),
          ).count
        : ranges.countOwned(from, max);
      return { name, next: from, left, last: ranges.lastGiven(from, max) };
    });
    const isLow = !isAlone && allocator.low([...windows.values()]).length > 0;
    // A stalled member has its own problem, and delays no claim unless most witnesses are stalled.
    const away = peers.away
      .filter((one) => !peers.isStalled(one))
      .map((address) => ({
        address,
        name: ranges.holders.get(address)?.name,
      }));
    return { sequences, isLow, away };
  }
}
