/**
 * Tracks the region that a memory store's regional rows belong to, and whether regional tables accept writes. The SQLite store's
 * counterpart is `runtime/engine/store/database/stored-region.ts`.
 */
import type { ActorId } from "../../core/base/ids.ts";
import { OpError } from "../../core/crdt/op-values.ts";
import {
  isOfRegion,
  isClosed,
  leavingMs,
  leavingRegion,
  markOf,
  mixedWrites,
  type RegionMark,
  regionalActor,
} from "../../core/node/region.ts";
import type { Op } from "../../core/node/store.ts";
import type { MemoryState } from "./memory-state.ts";

export class MemoryRegion {
  #name = "";
  #mark: RegionMark = "";
  /** Regional tables refuse writes until this wall-clock time. */
  #closedUntilMs = -Infinity;

  constructor(name: string) {
    this.enter(name);
  }

  get name(): string {
    return this.#name;
  }

  enter(name: string): void {
    this.#name = name;
    this.#mark = markOf(name);
    this.#closedUntilMs = -Infinity;
  }

  has({ actor }: { readonly actor: ActorId }): boolean {
    return isOfRegion(actor, this.#mark);
  }

  actorOf(actor: ActorId): ActorId {
    return regionalActor(actor, this.#mark);
  }

  /** Briefly refuses writes to regional tables, because the node is about to leave the region. */
  close(wallMs: number): void {
    this.#closedUntilMs = wallMs + leavingMs;
  }

  /** Whether `ops` write regional tables. @throws OpError if those are closed, or `ops` also write other tables */
  isWrittenBy({ tables }: MemoryState, wallMs: number, ops: readonly Op[]): boolean {
    const kinds = new Set(
      ops.map(([, table]) => tables.get(table)?.rules.schema.regional === true),
    );
    if (kinds.size > 1) throw new OpError("SQLITE_ERROR", mixedWrites.message, mixedWrites.hint);
    if (!kinds.has(true)) return false;
    if (isClosed(this.#closedUntilMs, wallMs))
      throw new OpError("SQLITE_BUSY", leavingRegion.message, leavingRegion.hint);
    return true;
  }
}
