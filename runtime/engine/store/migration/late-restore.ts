/** After a schema change is undone, copies back this node's saved writes that the change did not see (`late-undone.ts`). */
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import { restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { CommitOutcome, VersionRange } from "../../../../core/node/store.ts";
import type { Engine } from "../database/engine.ts";
import type { ClusterSchema } from "../schema/cluster-schema.ts";
import { CopyWriter } from "./copy-writer.ts";
import { carryLateRows } from "./late-rebuilt.ts";
import { withoutCounted } from "./conversion/dropped-totals.ts";
import { countLeftOut } from "../database/left-out-table.ts";
import { RestoredWrites } from "./restored-writes.ts";
import { copiesOf, savedLateRows } from "./late-undone.ts";
import type { LeftOut } from "../../../../core/node/left-out.ts";
import type { UndoChoice } from "./undo-choice.ts";
import type { LatePart, UndoRecords } from "./schema-undo.ts";
import type { ChangingStore } from "./changing-store.ts";
import type { OwnVersions } from "./own-versions.ts";

interface Parts {
  readonly store: ChangingStore;
  readonly engine: Engine;
  readonly cluster: ClusterSchema;
  readonly undo: UndoRecords;
  readonly choice: UndoChoice;
  readonly own: OwnVersions;
}

export class LateRestore {
  readonly #store: ChangingStore;
  readonly #engine: Engine;
  readonly #cluster: ClusterSchema;
  readonly #undo: UndoRecords;
  readonly #choice: UndoChoice;
  readonly #own: OwnVersions;
  /** Whether an undo may have arrived that lacks rows written by this node. */
  #mayRestore = true;
  /** For each undo whose regional rows have not arrived, the versions that insert them. */
  #awaited: (readonly VersionRange[])[] = [];

  constructor(parts: Parts) {
    this.#store = parts.store;
    this.#engine = parts.engine;
    this.#cluster = parts.cluster;
    this.#undo = parts.undo;
    this.#choice = parts.choice;
    this.#own = parts.own;
  }

  /** Call when rows of the cluster's schema have changed. */
  wake(): void {
    this.#mayRestore = true;
  }

  get isDue(): boolean {
    return this.#mayRestore || this.#awaited.some((versions) => this.#holds(versions));
  }

  #holds(versions: readonly VersionRange[]): boolean {
    const { actors } = this.#engine;
    return versions.every(({ actor, to }) => (actors.find(actor)?.complete ?? 0) >= to);
  }

  /** Copies back this node's writes to dropped tables and columns, if the node that undid the drop lacked them. */
  *restore(wallMs: number): Generator<CommitOutcome> {
    const engine = this.#engine;
    const hasEntries = countLeftOut(engine.statements) > 0;
    const parts = this.#undo.lateParts();
    const steps = parts.length > 0 || hasEntries ? stepsIn(this.#cluster.rows()) : [];
    const restored = new RestoredWrites(engine, steps);
    const used = yield* this.#copyLateRows(wallMs, parts, steps, restored);
    // The disk may be full; retries after the next command.
    if (used === null) return;
    // Until this commits, a restart repeats the copies.
    const finish = (): void => {
      restored.reduceList();
      for (const table of used) engine.db.exec(`DROP TABLE ${table}`);
    };
    if (used.length > 0 || (hasEntries && steps.some(({ back }) => back.length > 0)))
      this.#store.guard(() => engine.inTransaction(finish));
    this.#mayRestore = false;
  }

  /** Copies back each saved part whose drop has been undone. @returns the saved tables to drop; null if a copy was not stored */
  *#copyLateRows(
    wallMs: number,
    parts: readonly LatePart[],
    steps: readonly SchemaStep[],
    restored: RestoredWrites,
  ): Generator<CommitOutcome, string[] | null> {
    const engine = this.#engine;
    const used: string[] = [];
    this.#awaited = [];
    for (const part of parts) {
      const back = restoredBy(steps, part);
      const plan = engine.byId.get(back?.table ?? "");
      if (back === null || plan === undefined) continue;
      const undo = part.regional ? this.#choice.undoHere(steps, back.step.undoes) : back.step;
      if (undo === undefined) continue;
      // Restored regional rows replicate separately from the undo. Wait for them, or they would be mistaken for deleted rows.
      const inserts = (undo.inserts ?? []).filter(({ actor }) => engine.region.has(actor));
      if (part.regional && !this.#holds(inserts)) {
        this.#awaited.push(inserts);
        continue;
      }
      const target = { ...back, step: undo, plan, steps, isWhole: part.columns === null, wallMs };
      for (const rows of savedLateRows(engine, part.savedIn)) {
        const writer = new CopyWriter(engine, wallMs);
        const copies = copiesOf(engine, rows, target);
        restored.noteCopies(plan, copies, wallMs);
        writer.copy(plan.schema, copies);
        const outcome = this.#own.receive(wallMs, writer.chunks);
        if (outcome.type === "failed") return null;
        yield outcome;
      }
      used.push(part.savedIn);
    }
    return used;
  }

  /**
   * Restores late writes during a rebuild. Call on the snapshot, just after the versions of the `former` database were added to
   * it.
   * @param former null if its rows must not be used
   * @returns those of the entries that are still left out
   * @throws StoreError
   */
  carryRebuilt(
    wallMs: number,
    former: Engine | null,
    entries: readonly LeftOut[],
  ): readonly LeftOut[] {
    const engine = this.#engine;
    const schema = this.#cluster.rows();
    const steps = stepsIn(schema);
    const left = this.#store.guard(() => carryLateRows(engine, former, wallMs, schema, entries));
    // The first `restore` would do this too, but the rebuild reports how many writes are left out.
    const restored = new RestoredWrites(engine, steps);
    const copying = this.#copyLateRows(wallMs, this.#undo.lateParts(), steps, restored);
    let last = copying.next();
    while (last.done !== true) last = copying.next();
    for (const table of last.value ?? []) engine.db.exec(`DROP TABLE ${table}`);
    return this.#store.guard(() =>
      withoutCounted(engine, steps, left).flatMap(
        (entry) => (last.value === null ? entry : restored.remaining(entry)) ?? [],
      ),
    );
  }
}
