/** Caches the hashes of a replica's rows and schema as of the store's last answer, for the digests of anti-entropy. */
import type { StoreSummary } from "../node/store.ts";
import { hashOfSummary } from "../crdt/state-summary.ts";
import type { WireHash } from "../wire/wire-hash.ts";

export class StateView {
  schema: WireHash;
  /** Whether any versions are in quarantine. If so, nodes with the same versions need not have the same rows. */
  quarantined = false;
  /**
   * Hashes of the dropped regional tables and columns. A peer must have applied these drops before it accepts this node's markers
   * (empty changesets), which may omit dropped rows (RG12). Empty for cluster-wide tables, whose drops are ordinary versions.
   */
  drops: readonly number[] = [];
  #summary: StoreSummary;
  #hash: WireHash | null = null;

  constructor(summary: StoreSummary, schema: WireHash) {
    this.#summary = summary;
    this.schema = schema;
  }

  /** The hash of all live rows with their merge metadata. */
  get hash(): WireHash {
    this.#hash ??= hashOfSummary(this.#summary);
    return this.#hash;
  }

  get summary(): StoreSummary {
    return this.#summary;
  }

  /** Whether this node has applied all these drops of a peer. */
  hasDropped(drops: readonly number[] = []): boolean {
    return drops.length === 0 || new Set(drops).isSubsetOf(new Set(this.drops));
  }

  update(summary: StoreSummary): void {
    this.#summary = summary;
    this.#hash = null;
  }
}
