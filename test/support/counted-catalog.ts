/** A catalog of a given size, healthy or under a failure, on which queries count the rows that SQLite visits. */
import Database from "better-sqlite3";
import { actorId } from "../../core/base/ids.ts";
import type { Value } from "../../core/crdt/value.ts";
import { explain } from "../../runtime/base/sqlite/analysis/bytecode.ts";
import { healthView, overlaidHealthView } from "../../runtime/engine/catalog/health-view.ts";
import { catalogSchema } from "../../runtime/engine/catalog/schema.ts";
import {
  countedRows,
  visitFunction,
  widthFunction,
} from "../../runtime/engine/live/process/keys/counted-rows.ts";
import { keyedQuery } from "../../runtime/engine/live/process/keys/keyed-query.ts";
import {
  LiveSchema,
  type LiveTable,
} from "../../runtime/engine/live/process/queries/live-schema.ts";
import { keyValues } from "../../runtime/engine/live/process/scheduling/query-runner.ts";
import type { OverlaidTable } from "../../runtime/engine/readers/overlay.ts";
import { OverlayTables } from "../../runtime/engine/readers/overlay-tables.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";

export interface Failure {
  /** A condition on a host's `place` among the hosts, from 0 to 1. */
  readonly silent?: string;
  /** For each table, a query for the rows that the writer has not stored. */
  readonly unstored?: Readonly<Record<string, string>>;
}

const tables = ["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_members"];
const upTo = (count: number): string =>
  `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`;

/**
 * The service `web` has half of the instances, and `s0`, `s1`… have ten each. These services are spread evenly over the hosts.
 * The host `h3` also has all hundred instances of `batch`.
 */
function fleet(instances: number): string[] {
  const [hosts, half] = [instances / 40, instances / 2];
  const insert = "INSERT INTO catalog_instances (node, id, service)";
  return [
    `${upTo(hosts)} INSERT INTO catalog_nodes (name, member) SELECT 'h' || i, i FROM n`,
    "INSERT INTO catalog_members SELECT member, name, 'alive' FROM catalog_nodes",
    `${upTo(half)} ${insert} SELECT 'h' || (i * ${hosts} / ${half}), 'web' || i, 'web' FROM n`,
    `${upTo(half)} ${insert} SELECT 'h' || (i % 10 * ${hosts / 10} + i / 10 % ${hosts / 10}), 'i' || i, 's' || (i / 10) FROM n`,
    `${upTo(100)} ${insert} SELECT 'h3', 'batch' || i, 'batch' FROM n`,
    "INSERT INTO catalog_checks (node, id, instance, status) SELECT node, 'c' || id, id, 'passing' FROM catalog_instances",
    "INSERT INTO catalog_distances (node, region, region_rank) SELECT name, '', member % 3 FROM catalog_nodes",
  ];
}

export class CountedCatalog {
  readonly #store: SqliteStore;
  readonly #db: Database.Database;
  readonly #schema: LiveSchema;
  readonly #overlay: OverlayTables;
  #visits = 0;

  /** @param instances a multiple of 400 */
  constructor(path: string, instances: number) {
    const actor = actorId("a".repeat(32));
    this.#store = new SqliteStore({
      path,
      actor,
      schema: [catalogSchema.text],
      synchronous: "off",
    });
    this.#store.commitSql(1, fleet(instances));
    this.#store.engine.db.exec(tables.map((table) => `ANALYZE ${table}`).join(";"));
    this.#db = new Database(path, { readonly: true });
    this.#db.function(visitFunction, (_row: unknown) => ++this.#visits);
    this.#db.function(widthFunction, (_bytes: unknown) => 1);
    this.#schema = new LiveSchema(this.#db);
    for (const table of tables) this.#schema.table(table);
    this.#overlay = new OverlayTables(this.#db);
  }

  close(): void {
    this.#schema.close();
    this.#db.close();
    this.#store.close();
  }

  /** Ends the failure before. As in `readers/shadows.ts`, TEMP views stand for the tables. */
  suffer({ silent = "0", unstored = {} }: Failure): void {
    const place = "(addr + 0.5) / (SELECT count(*) FROM catalog_nodes)";
    const state = `(SELECT iif(${silent}, 'silent', 'alive') FROM (SELECT ${place} AS place))`;
    this.#store.commitSql(2, [`UPDATE catalog_members SET state = ${state}`]);
    const db = this.#db;
    db.pragma("query_only = OFF");
    for (const name of [...tables, "catalog_health"]) db.exec(`DROP VIEW IF EXISTS temp.${name}`);
    const overlaid = Object.entries(unstored).map(([name, sql]) => this.#overlaid(name, sql));
    const views = new Map([["catalog_health", overlaidHealthView]]);
    this.#overlay.fill(overlaid.length === 0 ? null : { tables: overlaid, views }, () => {
      const { shown } = this.#overlay;
      for (const name of tables)
        db.exec(`CREATE TEMP VIEW ${name} AS ${countedRows(this.#table(name), [], shown)}`);
      db.exec((shown === null ? healthView : overlaidHealthView).replace("VIEW", "TEMP VIEW"));
    });
  }

  /** The rows that the query visits. */
  costOf(sql: string): number {
    this.#db.pragma("automatic_index = ON");
    return this.#counted(() => this.#db.prepare(sql).all());
  }

  /** The rows that a live query visits to re-run one key of its first source. */
  costOfKey(sql: string, key: readonly Value[]): number {
    const db = this.#db;
    db.pragma("automatic_index = OFF");
    const columns = db.prepare(sql).columns();
    const asked = {
      statement: { sql, parameters: [] },
      columns: columns.map(({ name }) => name),
      program: explain(db, sql)(),
    };
    const [byKey = ""] = keyedQuery(asked, this.#schema, this.#overlay.shown).sql.byKey;
    return this.#counted(() => db.prepare(byKey).all(keyValues(key)));
  }

  #counted(work: () => void): number {
    this.#visits = 0;
    work();
    return this.#visits;
  }

  #table(name: string): LiveTable {
    return this.#schema.table(name) as LiveTable;
  }

  #overlaid(name: string, sql: string): OverlaidTable {
    const { keyColumns } = this.#table(name);
    const rows = this.#db.prepare(sql).all() as Record<string, Value>[];
    const hidden = rows.map((row) => keyColumns.map((column) => row[column] ?? null));
    return { name, keyColumns, hidden, rows };
  }
}
