/** Keeps clients from writing the tables that a migration uses, on this node or another (TU03). */
import type { OwnHeads } from "../../../../core/migration-lock/port.ts";
import type { Engine } from "./engine.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import type { CapturedChanges } from "../capture/capture.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";

export const fencedCode = "SQLITE_FENCED";
export const fencedMessage = (table: string): string => `table ${table} is locked by a migration`;

export class Fence {
  /** The ids of the fenced tables, which clients may not write. */
  #tables: ReadonlySet<string> = new Set();
  /** This node's latest version numbers as `set` last returned them, and each table's count of written rows at that time. */
  #reported: { readonly heads: OwnHeads; readonly writes: Map<string, number> } | null = null;

  /** Blocks these tables, and returns this node's last version numbers (heads). Reads only memory, so a migration may be open. */
  set(engine: Engine, tables: readonly string[]): OwnHeads {
    this.#tables = new Set(tables);
    const writesOf = (id: string): number => {
      const { local, peer } = engine.writes.of(id);
      return local + peer;
    };
    // Newer heads make the migrating node fetch versions and start again, so repeat the old ones if these tables are unchanged.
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

  /** Runs `work` with the fence lifted. This is for the writes of the node that holds the migration lock. */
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
    throw new OpError(fencedCode, fencedMessage(fenced.plan.schema.name));
  }
}
