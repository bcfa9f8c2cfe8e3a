/**
 * Records which versions this node holds when it saves undo data for a schema change, and uses that to decide whether it can undo
 * the change completely. Version numbers alone are not enough: a peer that has dropped a table sends markers (versions without
 * content) in place of its rows, so a node can hold a version and yet never have seen its rows.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Dropped, SchemaStep } from "../../../../core/schema/schema-history.ts";
import {
  type Had,
  hadAll,
  missedActor,
  overlap,
  restoredBy,
  type Versions,
} from "../../../../core/schema/schema-undo.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import { heldWhole } from "./late-rows.ts";
import { droppedIn, type UndoRecord } from "./schema-undo.ts";

/** Markers that arrived this long before a change was made were not caused by it, even if the clocks differ. */
const marginMs = 60_000;

/** A node to ask instead. */
export interface OtherNode {
  /** An actor id of that node. */
  readonly actor: string;
  /** The node's name; empty if unknown. */
  readonly name: string;
}

/** Rows that this node cannot restore. */
export interface Lack {
  readonly table: string;
  /** Another node that has the rows; null if none is known. */
  readonly ask: OtherNode | null;
}

export class UndoSources {
  readonly #engine: Engine;
  /** When markers last arrived in place of an actor's versions. */
  readonly #marked = new Map<string, number>();
  /** The wall-clock time at which the node started. */
  upSinceMs = Number.POSITIVE_INFINITY;
  /** Whether the node held no versions when it started. */
  beganEmpty = false;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Call when the node starts to take part in the cluster. */
  start(wallMs: number): void {
    this.upSinceMs = wallMs;
    this.beganEmpty = !Iterator.from(this.#engine.actors.logs).some(({ head }) => head > 0);
  }

  /** Call before markers are received. @returns those that are new */
  noteMarkers(wallMs: number, ranges: readonly VersionRange[]): readonly VersionRange[] {
    const { actors } = this.#engine;
    const news = ranges.filter(({ actor, to }) => (actors.find(actor)?.complete ?? 0) < to);
    for (const { actor } of news) this.#marked.set(actor, wallMs);
    return news;
  }

  /**
   * What this node holds now, to be stored with the undo data.
   * @param atMs when the change was made
   */
  had(atMs: number, tables: readonly string[]): Had {
    const { byId, nowMs, region } = this.#engine;
    const sinceMs = Math.min(atMs, nowMs) - marginMs;
    const marked = new Set([...this.#marked].flatMap(([id, ms]) => (ms < sinceMs ? [] : [id])));
    const held = Object.entries(heldWhole(this.#engine)).filter(([id]) => !marked.has(id));
    return {
      digests: Object.fromEntries(tables.map((id) => [id, byId.get(id)?.sum.hex() ?? ""])),
      held: Object.fromEntries(held),
      isSteady: this.beganEmpty || this.upSinceMs < sinceMs,
      wasAway: this.upSinceMs > atMs || [...marked].some((id) => region.has(id as ActorId)),
    };
  }

  /** The last version held of each actor. */
  heads(counts: (actor: ActorId) => boolean = () => true): Versions {
    const logs = [...this.#engine.actors.logs].filter(
      ({ actor, head }) => head > 0 && counts(actor),
    );
    return Object.fromEntries(logs.map(({ actor, head }) => [actor, head]));
  }

  /** What `step` dropped that this node never had, and so cannot have saved. */
  unsaved(step: SchemaStep, steps: readonly SchemaStep[], all: readonly UndoRecord[]): Lack | null {
    const saved = all.flatMap((record) => record.lost.map((lost) => droppedIn(record, lost)));
    const found = step.drops.find(
      (one) => !saved.some((other) => overlap(one, other)) && restoredBy(steps, one) === null,
    );
    return found === undefined ? null : { table: found.table, ask: this.actorOf(step) };
  }

  /** Finds a table of which this node saved fewer rows than were dropped; null if none. @param lost the parts to be restored */
  lack(record: UndoRecord, lost: UndoRecord["lost"], steps: readonly SchemaStep[]): Lack | null {
    const { had } = record;
    // The record was saved by an earlier release.
    if (had === undefined) return null;
    for (const one of lost) {
      const { table, regional } = one;
      const dropped = droppedIn(record, one);
      // Several nodes may have dropped the same table or column.
      const makers = steps.flatMap((step) =>
        step.drops.filter((drop) => overlap(drop, dropped)).map((drop) => ({ step, drop })),
      );
      const known = makers.filter(
        ({ step }) => !regional || step.home === this.#engine.region.name,
      );
      const short = known.find(({ step, drop }) => !this.#hadAll(had, step, drop, regional));
      if (short !== undefined) return { table, ask: this.actorOf(short.step) };
      if (one.isEmptied === true) return { table, ask: null };
      if (known.length > 0) continue;
      const heads = this.#writersBesideThis(regional);
      // An earlier release made the change and recorded nothing, so markers of any actor count.
      const isMarked = !regional && Object.keys(heads).some((actor) => !(actor in had.held));
      const writer = missedActor({ ...had, wasAway: had.wasAway || isMarked }, heads);
      if (writer !== null) return { table, ask: { actor: writer, name: "" } };
    }
    return null;
  }

  #hadAll(had: Had, step: SchemaStep, drop: Dropped, isRegional: boolean): boolean {
    const { region } = this.#engine;
    return hadAll(had, step, drop, (actor) => region.has(actor as ActorId) === isRegional);
  }

  #writersBesideThis(isRegional: boolean): Versions {
    const engine = this.#engine;
    return this.heads(
      (actor) => engine.region.has(actor) === isRegional && !engine.isOwn({ actor }),
    );
  }

  /** The node that made the schema change; null if that is this node. */
  actorOf({ id, by }: SchemaStep): OtherNode | null {
    const [actor = ""] = id.split("/");
    return actor === this.#engine.identity.actor ? null : { actor, name: by };
  }
}
