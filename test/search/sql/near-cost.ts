/**
 * What a statement costs on the thread that answers everybody: it is read, asked about where that is quick,
 * and run where it is certain to be short.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ActorId } from "../../../core/base/ids.ts";
import { ParameterBinder } from "../../../runtime/engine/service/parameter-binder.ts";
import { PrepareCost } from "../../../runtime/engine/rights/prepare-cost.ts";
import { SqlInspector } from "../../../runtime/engine/rights/sql-inspector.ts";
import { InlineReader } from "../../../runtime/engine/readers/inline-reader.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { shapedSchema, SqlShapes } from "./sql-shapes.ts";

/** What one statement may cost there, in ms of CPU time. */
export const tooLongMs = 50;
const rows = 2000;
const lengths = [100, 1000, 4000];

export class NearCost {
  readonly #folder = mkdtempSync(join(tmpdir(), "patina-shapes-"));
  readonly #store: SqliteStore;
  readonly #near: InlineReader;
  readonly #inspector = new SqlInspector(() => shapedSchema);
  readonly #easy: PrepareCost;
  readonly #binder = new ParameterBinder();

  constructor() {
    const path = join(this.#folder, "a.db");
    this.#store = new SqliteStore({
      path,
      actor: "ab".repeat(16) as ActorId,
      schema: shapedSchema,
    });
    this.#store.transact(Date.now(), (transaction) => {
      for (let i = 1; i <= rows; i++) {
        transaction.run("INSERT INTO a (id, c1, c2, c3) VALUES (?, ?, ?, 1)", [i, i % 10, i % 7]);
        transaction.run("INSERT INTO b (id, a, c1) VALUES (?, ?, ?)", [i, i, i % 3]);
      }
    });
    this.#near = new InlineReader(path);
    this.#easy = new PrepareCost(this.#inspector.definitions());
    this.#workMs("SELECT count(*) FROM a JOIN b ON b.a = a.id WHERE b.id = 1");
  }

  close(): void {
    this.#near.close();
    this.#store.close();
    rmSync(this.#folder, { recursive: true });
  }

  /** CPU time in ms; the least of some tries, where it is much. */
  of(sql: string, enoughMs: number): number {
    let least = Infinity;
    for (let tries = 0; tries < 4 && least > enoughMs; tries++) {
      least = Math.min(least, this.#workMs(sql + " ".repeat(tries)));
    }
    return least;
  }

  #workMs(sql: string): number {
    const before = process.threadCpuUsage();
    const parameters = Array.from(sql.matchAll(/\?/g), () => 1);
    const statement = this.#binder.bind({ sql, parameters });
    if (this.#easy.isCheap(sql)) {
      const { type } = this.#inspector.inspect(sql);
      if (type === "statement") this.#near.query(statement);
    }
    const { user, system } = process.threadCpuUsage(before);
    return (user + system) / 1000;
  }
}

export function shapeOf(seed: string): string {
  const rng = createRng(seed);
  return new SqlShapes(rng, lengths[rng.below(lengths.length)] as number).statement();
}
