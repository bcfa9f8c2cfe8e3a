/**
 * Stores the baseline (CR39). Earlier releases did not record which version inserted a row, so a rebuilt node cannot tell from
 * such a row whether a peer has seen it. The baseline is a version vector that covers all of those inserts: a peer that has
 * applied it has seen every such row.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { VersionRange } from "../../../../core/node/store.ts";
import type { VersionName } from "../../../../core/wire/changes.ts";
import type { Purged } from "../../../../core/crdt/purged.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import type { ActorTable } from "./actor-table.ts";

/** `head` is the actor's last version in the baseline, and `id` was the last log row when that version was added. */
export const baselineTable = `CREATE TABLE IF NOT EXISTS patina_baseline (
  actor TEXT PRIMARY KEY, head INTEGER NOT NULL, id INTEGER NOT NULL) WITHOUT ROWID;`;

/** What this needs of `database/engine.ts`. */
interface Engine {
  readonly statements: StatementCache;
  readonly actors: ActorTable;
  readonly purges: { readonly purged: Purged };
  readonly lastId: number;
}

export class Baseline {
  readonly #engine: Engine;
  #heads = new Map<ActorId, { readonly head: number; readonly id: number }>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get ranges(): VersionRange[] {
    return Array.from(this.#heads, ([actor, { head }]) => ({ actor, from: 1, to: head }));
  }

  /** Up to this log row, versions keep their contents although they are overwritten. */
  get keptUpTo(): number {
    const { actors, purges } = this.#engine;
    let last = 0;
    for (const [actor, { head, id }] of this.#heads) {
      const isHeld = actors.find(actor)?.held.has(head) === true;
      if (isHeld && !purges.purged.stable.has(actor, head)) last = Math.max(last, id);
    }
    return last;
  }

  load(): void {
    const select = this.#engine.statements.get("SELECT actor, head, id FROM patina_baseline");
    const rows = select.all() as { actor: ActorId; head: number; id: number }[];
    this.#heads = new Map(rows.map((row) => [row.actor, row]));
  }

  /** Call in a transaction. */
  set(versions: readonly VersionRange[]): void {
    const before = this.#heads;
    this.#heads = new Map();
    this.#engine.statements.get("DELETE FROM patina_baseline").run();
    for (const { actor, to: version } of versions) {
      const known = before.get(actor);
      this.add({ actor, version }, known?.head === version ? known.id : undefined);
    }
  }

  /** Adds a version, and its actor's earlier ones. Call in a transaction. */
  add({ actor, version }: VersionName, id = this.#engine.lastId): void {
    if (version <= (this.#heads.get(actor)?.head ?? 0)) return;
    const { statements } = this.#engine;
    statements.get("REPLACE INTO patina_baseline VALUES (?, ?, ?)").run(actor, version, id);
    this.#heads.set(actor, { head: version, id });
  }
}
