/** Reads a whole node's database from outside the simulation, for properties and checks. */
import type { Rng } from "../../../../core/base/rng.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { SqlRows } from "../../../../sim/store/store-factory.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { openReader } from "../../../engine/store/local/reader.ts";
import { type QueryOutcome, SimulatedQueries } from "../../disk/simulated-sql.ts";
import { replaceFunctions } from "../../os/builtins/sqlite-functions.ts";
import type { Machine } from "../../os/kernel/machine.ts";
import { databaseFile } from "../hosts/host.ts";

export class NodeFile {
  readonly #machine: Machine;
  readonly #rng: Rng;
  #open: { readonly db: Db; readonly queries: SimulatedQueries } | null = null;
  readonly #abandon = (): void => this.close();

  constructor(machine: Machine) {
    this.#machine = machine;
    this.#rng = machine.rng.fork("properties");
  }

  query(statement: unknown): QueryOutcome {
    if (this.#open === null) {
      const { disk, clock, scheduler } = this.#machine;
      const db = openReader(disk.realPath(databaseFile));
      replaceFunctions(db, this.#rng, () => clock.read(scheduler.nowUs));
      this.#open = { db, queries: new SimulatedQueries(db) };
      disk.databases.add(this.#abandon);
    }
    return this.#open.queries.run(statement);
  }

  /** @throws Error if the query fails */
  select(sql: string, ...params: unknown[]): SqlRows {
    const outcome = this.query([sql, params]);
    if (outcome.type === "failed") throw new Error(`${this.#machine.name}: ${outcome.error}`);
    return outcome;
  }

  /** The first column of each row. */
  column<T = string>(sql: string, ...params: unknown[]): T[] {
    return this.select(sql, ...params).rows.map(([value]) => value as T);
  }

  tableNames(): string[] {
    const all = this.column("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name");
    return all.filter((name) => !/^(patina|sqlite)_/.test(name));
  }

  rowsOf(table: string): SqlRows {
    const key = this.column("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", table);
    const order = key.map(quoteName).join() || "1";
    return this.select(`SELECT * FROM ${quoteName(table)} ORDER BY ${order}`);
  }

  close(): void {
    this.#machine.disk.databases.delete(this.#abandon);
    this.#open?.db.close();
    this.#open = null;
  }
}
