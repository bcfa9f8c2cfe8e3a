/** The service catalog's tables for simulated runs, reduced to what its state machine needs. Health checks count as instances. */
import type { Address } from "../../core/base/ids.ts";
import type { Store } from "../../core/node/store.ts";

export const catalogSchema: readonly string[] = [
  "CREATE TABLE catalog_nodes /* patina: skip unchanged */ (name TEXT NOT NULL PRIMARY KEY, member TEXT)",
  "CREATE TABLE catalog_instances /* patina: skip unchanged */ (node TEXT NOT NULL, id TEXT NOT NULL, registration TEXT, port INTEGER, PRIMARY KEY (node, id))",
  "CREATE TABLE catalog_removals (node TEXT NOT NULL, registration TEXT NOT NULL, PRIMARY KEY (node, registration))",
  "CREATE TABLE catalog_absences /* patina: skip unchanged */ (node TEXT NOT NULL PRIMARY KEY, away_ms INTEGER)",
];

export interface Instance {
  readonly registration: string;
  readonly port: number;
}

/** All rows with one node's name. */
export interface NodeRows {
  holder?: Address | null;
  awayMs?: number;
  readonly instances: Map<string, Instance>;
  readonly removals: Set<string>;
}

export type Tables = ReadonlyMap<string, NodeRows>;

export const noRows: NodeRows = { instances: new Map(), removals: new Set() };

export function readTables(store: Pick<Store, "rows">): Tables {
  const tables = new Map<string, NodeRows>();
  const of = (name: unknown): NodeRows => {
    const rows = tables.get(name as string) ?? { instances: new Map(), removals: new Set() };
    tables.set(name as string, rows);
    return rows;
  };
  for (const [name, member] of store.rows("catalog_nodes"))
    of(name).holder = member as Address | null;
  for (const [node, id, registration, port] of store.rows("catalog_instances")) {
    // An update can arrive before the insert, and leaves the other columns NULL until then.
    of(node).instances.set(id as string, { registration: registration ?? "", port } as Instance);
  }
  for (const [node, registration] of store.rows("catalog_removals"))
    of(node).removals.add(registration as string);
  for (const [node, awayMs] of store.rows("catalog_absences")) of(node).awayMs = Number(awayMs);
  return tables;
}

export function isSame(a: Instance | undefined, b: Instance | undefined): boolean {
  return a?.registration === b?.registration && a?.port === b?.port;
}
