/**
 * The gate stands between the protocol and a store, whose own merge takes versions in any order. It admits a version only after
 * its actor's earlier ones, and once its rows and tables exist (`DESIGN.md`). Otherwise readers would see states that never
 * existed. Until then the version is *staged*: on disk, but not applied.
 */
import type { ActorId } from "../base/ids.ts";
import { isOfRegion, markOf } from "../node/region.ts";
import type {
  Delivery,
  Store,
  ReceiveOutcome,
  Served,
  Unstaged,
  VersionGate,
  VersionOutcome,
  VersionRange,
  WaitingWrites,
  Want,
} from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import { Arrivals } from "./arrivals.ts";
import type { Births } from "./births.ts";
import { Intake, type Needs, nextVersion } from "./intake.ts";
import { MergeBatch } from "./merge-batch.ts";
import { serveOldestFirst } from "./oldest-first.ts";
import type { OrderPort } from "./port.ts";
import { Stage } from "./stage.ts";

export class Gate implements VersionGate {
  readonly #port: OrderPort;
  /** Null until it is read from the store. */
  #loaded: Stage | null = null;
  readonly #needs: Needs = new Map();
  #quarantinedBirths: Births | null = null;

  constructor(port: OrderPort) {
    this.#port = port;
  }

  get #stage(): Stage {
    return (this.#loaded ??= new Stage(this.#port));
  }

  receive(store: Store, wallMs: number, delivery: Delivery): ReceiveOutcome {
    try {
      return this.#port.guard(() => this.#receive(store, wallMs, delivery));
    } catch (error) {
      this.reset();
      throw error;
    }
  }

  serve(store: Store, wants: readonly Want[], maxBytes: number): Served {
    return this.#port.guard(() => serveOldestFirst(store, this.#stage, wants, maxBytes));
  }

  staged(): VersionRange[] {
    return [...this.#stage.actors].flatMap(([actor, versions]) =>
      versions.ranges().map(([from, to]) => ({ actor, from, to })),
    );
  }

  waiting(): WaitingWrites[] {
    const all = [...this.#stage.actors].map(([actor, { count }]) => {
      const sinceMs = this.#port.stagedSince(actor);
      return { actor, versions: count, sinceMs, ...this.#awaitedBy(actor) };
    });
    return all.sort((a, b) => a.sinceMs - b.sinceMs);
  }

  /** Drops the staged versions of a region that the store leaves. */
  leaveRegion(region: string): void {
    const mark = markOf(region);
    for (const actor of this.#stage.actors.keys())
      if (isOfRegion(actor, mark)) this.#stage.removeAll(actor);
    this.reset();
  }

  /** Discards what it knows of the store. Call before tombstones are purged, since keys may then be inserted anew. */
  reset(): void {
    this.#loaded = null;
    this.#needs.clear();
    this.#quarantinedBirths = null;
  }

  #receive(store: Store, wallMs: number, delivery: Delivery): ReceiveOutcome {
    const { overwritten, vouched = [] } = delivery;
    this.#port.noteArrivals(delivery.chunks);
    const stage = this.#stage;
    const batch = new MergeBatch(store, this.#port, stage, wallMs, this.#quarantinedBirths);
    const chunks = delivery.chunks.filter(({ actor, version, count }) => {
      if (!stage.has(actor, version)) return true;
      batch.versions.push({ type: "buffered", actor, version, have: count, of: count });
      return false;
    });
    const arrivals = new Arrivals(store, this.#port, chunks);
    const intake = new Intake(this.#port, stage, this.#needs, arrivals, batch);
    for (const chunk of arrivals.others) batch.add(chunk);
    const actors = [...arrivals.complete.keys()];
    for (const actor of this.#stagedActors(store, delivery))
      if (!arrivals.complete.has(actor)) actors.push(actor);
    intake.advance(actors);
    intake.stageRest(wallMs);
    if (vouched.length + overwritten.length > 0) {
      intake.applyVouched(vouched, overwritten);
      intake.advance(actors);
    }
    this.#quarantinedBirths = batch.quarantinedBirths;
    const unstaged = this.#unstage(wallMs, actors, delivery, batch.invalid);
    return outcomeOf(store, batch, unstaged);
  }

  /** Shared and regional versions have separate version trackers, and each learns only from the answers to its own requests. */
  #stagedActors(store: Store, { region }: Delivery): ActorId[] {
    const { actors } = this.#stage;
    if (actors.size === 0) return [];
    const mark = markOf(store.region);
    const isRegional = region !== undefined;
    return [...actors.keys()].filter((actor) => isOfRegion(actor, mark) === isRegional);
  }

  /** Removes the versions that were applied or are given up. */
  #unstage(
    wallMs: number,
    actors: readonly ActorId[],
    { vouched = [], abandoned = [], discarded = [] }: Delivery,
    invalid: readonly ActorId[],
  ): Unstaged[] {
    const stage = this.#stage;
    const dropped = abandoned.length + discarded.length + invalid.length;
    if (stage.actors.size + vouched.length + dropped === 0) return [];
    const changed = stage.removeHeld(actors);
    for (const actor of abandoned)
      this.#port.listAbandoned(wallMs, stage.chunks(actor, 1, Number.MAX_SAFE_INTEGER));
    for (const actor of [...abandoned, ...discarded, ...invalid]) {
      stage.removeAll(actor);
      this.#needs.delete(actor);
      changed.push(actor);
    }
    // Even if nothing has changed: the version tracker may have missed an earlier answer.
    for (const { actor } of vouched) changed.push(actor);
    if (changed.length === 0) return [];
    return [...new Set(changed)].map((actor) => {
      const held = this.#port.heldOf(actor)?.ranges() ?? [];
      return { actor, held, hasMore: stage.actors.has(actor) };
    });
  }

  #awaitedBy(actor: ActorId): Pick<WaitingWrites, "cause" | "what"> {
    const version = nextVersion(this.#port, actor);
    if (!this.#stage.has(actor, version)) return { cause: "version", what: `version ${version}` };
    const known = this.#needs.get(actor);
    // It is looked at again with the next request.
    if (known?.version !== version) return { cause: "version", what: "an earlier write" };
    const { need } = known;
    if (need.type === "bracket")
      return { cause: "migration", what: `version ${need.from}, which belongs with them` };
    if (need.type === "listing")
      return { cause: "version", what: "the writes that have replaced parts of it" };
    const id = need.type === "row" ? need.change.table : need.table;
    const table = this.#port.rulesOf(id)?.name ?? id;
    if (need.type === "row") return { cause: "row", what: `the insert of a row of ${table}` };
    const what = need.column === null ? `table ${table}` : `column ${need.column} of ${table}`;
    return { cause: "schema", what };
  }
}

function outcomeOf(store: Store, batch: MergeBatch, unstaged: Unstaged[]): ReceiveOutcome {
  const { versions, late, unlisted, farFuture } = batch;
  const summary = store.summary();
  if (late.length + unstaged.length === 0) return { versions, farFuture, summary };
  // A later batch of the same request may have released what an earlier one quarantined.
  let quarantined: VersionSet | undefined;
  const isCurrent = ({ type, actor, version }: VersionOutcome): boolean => {
    if (type !== "quarantined") return true;
    quarantined ??= VersionSet.of(store.waitingVersions());
    return quarantined.has(actor, version);
  };
  return {
    versions: versions.map((one): VersionOutcome => {
      return isCurrent(one) ? one : { type: "known", actor: one.actor, version: one.version };
    }),
    late: late.filter(isCurrent),
    unlisted,
    unstaged,
    farFuture,
    summary,
  };
}
