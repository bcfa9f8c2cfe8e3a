/** Gathers the chunks that may be merged, hands them to the store in batches, and collects the store's answers. */
import type { ActorId } from "../base/ids.ts";
import type { Chunk, Store, VersionOutcome, VersionRange } from "../node/store.ts";
import type { RowChange } from "../wire/changes.ts";
import { Births } from "./births.ts";
import type { OrderPort } from "./port.ts";
import type { Stage } from "./stage.ts";

/** The store holds the rows of one call in memory. */
const maxBatchChunks = 1024;
/** The most staged versions whose merge is reported one by one, for traces. The version tracker learns of all, as ranges. */
const maxLate = 16_384;

export class MergeBatch {
  /** The outcomes of the versions that have just arrived. */
  readonly versions: VersionOutcome[] = [];
  /** The outcomes of versions that were staged or quarantined. */
  readonly late: VersionOutcome[] = [];
  /** How many more versions were applied than `late` lists. */
  unlisted = 0;
  farFuture = 0;
  /** The actors of staged versions that turned out to be invalid. */
  readonly invalid: ActorId[] = [];
  /** The inserts that were merged together with a version that was quarantined. */
  quarantinedBirths: Births | null;
  readonly #store: Store;
  readonly #port: OrderPort;
  readonly #stage: Stage;
  readonly #wallMs: number;
  #chunks: Chunk[] = [];
  #bytes = 0;
  #births: Births | null = null;
  #writesSchema = false;

  constructor(
    store: Store,
    port: OrderPort,
    stage: Stage,
    wallMs: number,
    quarantinedBirths: Births | null,
  ) {
    this.#store = store;
    this.#port = port;
    this.#stage = stage;
    this.#wallMs = wallMs;
    this.quarantinedBirths = quarantinedBirths;
  }

  add(chunk: Chunk): void {
    const isFull = this.#bytes > this.#port.sizes.batchBytes;
    if (isFull || this.#chunks.length >= maxBatchChunks) this.flush();
    this.#chunks.push(chunk);
    // Chunks that have just arrived are in memory already, so splitting them up would save nothing.
    if (this.#stage.has(chunk.actor, chunk.version)) this.#bytes += chunk.payload.length;
  }

  /** Records what the chunks added last will do. */
  note(effects: { readonly births: Births; readonly writesSchema: boolean }): void {
    if (this.#births === null) this.#births = effects.births;
    else this.#births.addAll(effects.births);
    this.#writesSchema ||= effects.writesSchema;
  }

  /** Whether the store gets, or has quarantined, the insert of the row that this change updates. */
  inserts(change: RowChange): boolean {
    if (this.#births?.has(change) === true) return true;
    return this.quarantinedBirths?.has(change) === true && this.#port.holdsBack(change.table);
  }

  /** Merges the batch if it changes the schema: later versions are judged by the new schema, and must not show before it. */
  followSchema(): void {
    if (this.#writesSchema) this.flush();
  }

  flush(overwritten: readonly VersionRange[] = []): void {
    if (this.#chunks.length + overwritten.length === 0) return;
    const outcome = this.#store.receive(this.#wallMs, this.#chunks, overwritten);
    this.farFuture += outcome.farFuture;
    for (const one of outcome.versions) {
      if (this.#stage.has(one.actor, one.version)) this.#addLate(one);
      else this.versions.push(one);
    }
    for (const one of outcome.late ?? []) this.#addLate(one);
    if (this.#births !== null && outcome.versions.some(({ type }) => type === "quarantined")) {
      this.quarantinedBirths ??= new Births();
      this.quarantinedBirths.addAll(this.#births);
    }
    this.#chunks = [];
    this.#bytes = 0;
    this.#births = null;
    this.#writesSchema = false;
  }

  #addLate(outcome: VersionOutcome): void {
    if (outcome.type === "buffered" || outcome.type === "known") return;
    if (outcome.type === "rejected") this.invalid.push(outcome.actor);
    if (outcome.type === "applied" && this.late.length >= maxLate) this.unlisted++;
    else this.late.push(outcome);
  }
}
