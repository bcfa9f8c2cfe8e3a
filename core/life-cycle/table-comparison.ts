/**
 * Keeps an incomplete node from serving if its schema files contradict its cluster's tables (RD17). It would otherwise convert and merge
 * the cluster's writes by other rules, and show rows that no other node has.
 */
import type { Address } from "../base/ids.ts";
import type { TableSchema } from "../crdt/schema.ts";
import {
  contradictions,
  describeDifference,
  isPartOf,
  type SchemaDifference,
  schemaDifferences,
  tablesOf,
} from "../schema/schema-difference.ts";
import { transientStates } from "./readiness.ts";

export interface TableComparisonHost {
  /** The statements of this node's replicated tables; null if they are too large for a message, as a peer's then are. */
  own(): readonly string[] | null;
  /** Asks for a peer's statements. The host must call `heard` in any case. */
  ask(peer: Address): void;
}

/** The running peers that have said what they hold. */
export interface Reporters {
  readonly complete: readonly Address[];
  readonly incomplete: readonly Address[];
}

/** A difference may end at any time, since either side may be applying a change of the cluster's schema. */
const askEveryMs = 1000;
const askedAtOnce = 3;
const maxShown = 3;

export class TableComparison {
  readonly #host: TableComparisonHost;
  readonly #askedMs = new Map<Address, number>();
  /** Each peer's latest answer; null if it has given none in time. An answer outlasts the peer, whose data this node now has. */
  readonly #answers = new Map<Address, readonly string[] | null>();
  /** Until it meets a complete peer, the node may be founding the cluster with the incomplete ones. */
  #hasMetComplete = false;
  #dueMs = -Infinity;

  constructor(host: TableComparisonHost) {
    this.#host = host;
  }

  /** @param statements null if the peer did not answer */
  heard(peer: Address, statements: readonly string[] | null): void {
    if (this.#askedMs.has(peer))
      this.#answers.set(peer, statements ?? this.#answers.get(peer) ?? null);
  }

  /** Call at each step. Asks while the data is still arriving, so that joining takes no further round trip. */
  meet(nowMs: number, reporters: Reporters): void {
    if (reporters.complete.length > 0 && !this.#hasMetComplete) {
      this.#hasMetComplete = true;
      this.#askedMs.clear();
      this.#answers.clear();
      this.#dueMs = -Infinity;
    }
    if (this.#askedMs.size === 0) this.#ask(nowMs, reporters);
  }

  /** Why the node must wait; null if it may go on. */
  look(nowMs: number, reporters: Reporters): string | null {
    const why = this.#why();
    if (why !== null) this.#ask(nowMs, reporters);
    return why;
  }

  #why(): string | null {
    const statements = this.#host.own();
    if (statements === null) return null;
    const own = tablesOf(statements);
    const peers = [...this.#answers].flatMap(([peer, theirs]) =>
      theirs === null ? [] : { peer, ...compare(own, tablesOf(theirs)) },
    );
    if (peers.some(({ unconfirmed }) => unconfirmed.length === 0)) return null;
    // One peer with wrong files must not keep all new nodes out.
    const isConfirmed = (one: SchemaDifference): boolean =>
      peers.some(({ unconfirmed }) => !unconfirmed.some((other) => isPartOf(one, other)));
    for (const { peer, contradicted } of peers) {
      const found = contradicted.filter((one) => !isConfirmed(one));
      if (found.length === 0) continue;
      const shown = found.slice(0, maxShown).map(describeDifference).join("; ");
      return `the node's tables differ from those of ${peer} (${shown}): install the cluster's schema files, move the database away and restart, or run patina schema apply at a node that is ready`;
    }
    const isAwaiting = this.#answers.size < this.#askedMs.size;
    return isAwaiting
      ? `${transientStates.catchingUp}: it compares its tables with its peers'`
      : null;
  }

  #ask(nowMs: number, { complete, incomplete }: Reporters): void {
    const peers = this.#hasMetComplete ? complete : incomplete;
    if (peers.length === 0 || nowMs < this.#dueMs || this.#host.own() === null) return;
    this.#dueMs = nowMs + askEveryMs;
    const askedMs = (peer: Address): number => this.#askedMs.get(peer) ?? -1;
    for (const peer of peers.toSorted((a, b) => askedMs(a) - askedMs(b)).slice(0, askedAtOnce)) {
      this.#askedMs.set(peer, nowMs);
      this.#host.ask(peer);
    }
  }
}

/** `unconfirmed` has the tables and columns of this node that the peer contradicts or lacks. */
function compare(own: readonly TableSchema[], theirs: readonly TableSchema[]) {
  const contradicted = contradictions(own, theirs);
  const lacking = schemaDifferences(own, theirs).filter(
    ({ what, there }) => there === null && (what === "table" || what === "column"),
  );
  return { contradicted, unconfirmed: [...contradicted, ...lacking] };
}
