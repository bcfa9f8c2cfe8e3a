/** Keeps clients from writing the tables that a migration uses, on this node or another (TU03). */
import type { OwnHeads } from "../../../../core/migration-lock/port.ts";
import type { Engine } from "./engine.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import type { CapturedChanges } from "../capture/capture.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";

export const fencedCode = "SQLITE_FENCED";

export class Fence {
  /** By id. */
  #tables: ReadonlySet<string> = new Set();
  /** The heads that were last reported, and how many rows each table had had written by then. */
  #reported: { readonly heads: OwnHeads; readonly writes: Map<string, number> } | null = null;

  /** Reads only memory, so a migration may be open meanwhile. */
  set(engine: Engine, tables: readonly string[]): OwnHeads {
    this.#tables = new Set(tables);
    const writesOf = (id: string): number => {
      const { local, peer } = engine.writes.of(id);
      return local + peer;
    };
    // Fetching versions makes a migration run again, so it is spared those of other tables.
    const last = this.#reported;
    if (last && tables.length > 0 && tables.every((id) => last.writes.get(id) === writesOf(id)))
      return last.heads;
    const headOf = (actor: ActorId): Head => ({
      actor,
      version: engine.actors.find(actor)?.head ?? 0,
    });
    const heads = {
      shared: headOf(engine.identity.actor),
      regional: engine.region.isKept ? headOf(engine.regionalActor) : null,
    };
    const writes = new Map(engine.byId.keys().map((id) => [id, writesOf(id)]));
    // An open migration's versions may never commit.
    if (!engine.isEnclosed) this.#reported = { heads, writes };
    return heads;
  }

  /** Runs the writes of the node that holds the turn, and for which the tables are fenced. */
  lifted<T>(work: () => T): T {
    const tables = this.#tables;
    this.#tables = new Set();
    try {
      return work();
    } finally {
      this.#tables = tables;
    }
  }

  /** @param table its id */
  has(table: string): boolean {
    return this.#tables.has(table);
  }

  /** @throws OpError */
  check({ streams }: CapturedChanges): void {
    if (this.#tables.size === 0) return;
    const fenced = streams.find(({ plan }) => this.#tables.has(plan.id));
    if (fenced === undefined) return;
    throw new OpError(fencedCode, `table ${fenced.plan.schema.name} is locked by a migration`);
  }
}
