/** Tracks each node's summary (its state hash and row count), to measure convergence and to write the trace's `state` lines. */
import { assert } from "../../core/base/assert.ts";
import { emptySummary, hashOfSummary } from "../../core/crdt/state-summary.ts";
import type { StoreSummary } from "../../core/node/store.ts";
import { equalHashes } from "../../core/wire/wire-hash.ts";
import type { SimNode } from "../host/node.ts";
import { evState } from "../kernel/event-kinds.ts";
import type { SimWorld } from "./world.ts";

/** A node's `state` line is written to the trace at most this often. */
const stateEveryUs = 100_000;

export class Summaries {
  readonly #world: SimWorld;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** Writes a node's `state` line to the trace. */
  tell(node: SimNode): void {
    node.statePending = false;
    if (node.replica === null) return;
    const { nowUs } = this.#world.kernel;
    node.stateToldUs = nowUs;
    const { ledger: tracker, regional } = node.replica;
    const trackers = regional === null ? [tracker] : [tracker, regional.tracker];
    const waiting = (node.store?.quarantined ?? 0) > 0;
    this.#world.trace.state(nowUs, node.n, node.summary, { trackers, waiting });
  }

  /** Rereads a store's summary, as a real host does periodically, and passes it to the replica. */
  lookedOver(node: SimNode): void {
    assert(node.store !== null, "only an open store can be inspected");
    const summary = node.store.summary();
    this.update(node, summary);
    node.signal({ type: "committed", chunks: [], summary });
  }

  update(node: SimNode, summary: StoreSummary): void {
    assert(node.store !== null, "a store that answers is open");
    const before = node.summary;
    node.summary = summary;
    if (!equalSummaries(before, summary)) {
      this.#world.traffic.stateChanges++;
      this.#world.agreement.changed(node);
    }
    const { regional } = summary;
    if (regional !== undefined && !equalSummaries(before.regional ?? emptySummary, regional))
      this.#world.agreement.regionChanged(node);
    this.tellSoon(node);
  }

  /** Schedules the node's `state` line for a later event, by when the replica's version tracker has caught up with the store. */
  tellSoon(node: SimNode): void {
    if (node.statePending) return;
    node.statePending = true;
    this.#world.kernel.schedule(
      node.stateToldUs + stateEveryUs,
      evState,
      node.n,
      0,
      node.boot,
      null,
    );
  }
}

function equalSummaries(a: StoreSummary, b: StoreSummary): boolean {
  return a === b || equalHashes(hashOfSummary(a), hashOfSummary(b));
}
