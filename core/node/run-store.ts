/**
 * Runs the protocol's store requests. The host calls this on the store's thread and hands the answer back as a `stored`
 * event. The host must deliver answers and `committed` events in the order in which the store did the work: the version tracker
 * and the state hash are derived from them, and must describe the same moment when they are compared with another
 * node's.
 */
import { unreachable } from "../base/assert.ts";
import { idOf } from "../crdt/schema.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import type { StoreRequest, StoreResponse } from "./event.ts";
import type { Store } from "./store.ts";

/**
 * Runs the request of a `store` effect. Hand the answer back in a `stored` event.
 * @param wallMs the local wall clock, for the drift bound of remote timestamps.
 */
export function runStore(store: Store, wallMs: number, request: StoreRequest): StoreResponse {
  const { region } = request;
  if (region !== undefined && region !== store.region) return tooLate(store, region, request);
  switch (request.type) {
    case "receive": {
      const outcome = store.gate.receive(store, wallMs, request);
      const { versions, late, unlisted = 0, unstaged = [], farFuture, summary } = outcome;
      const received = { type: "receive", versions, farFuture, summary } as const;
      return late === undefined ? received : { ...received, late, unlisted, unstaged };
    }
    case "serve": {
      const { wants, maxBytes } = request;
      return { type: "serve", ...store.gate.serve(store, wants, maxBytes) };
    }
    case "tableDigests":
      return {
        type: "tableDigests",
        digests: digestsOf(store, request.region !== undefined),
        summary: store.summary(),
      };
    case "rangeDigests": {
      const { table, from, to, parts } = request;
      return {
        type: "rangeDigests",
        table,
        ranges: hasTable(store, table) ? store.rangeDigests(table, from, to, parts) : [],
      };
    }
    case "readRows": {
      const { table, from, to, maxBytes } = request;
      if (!hasTable(store, table)) return { type: "readRows", rows: [], next: null };
      return { type: "readRows", ...store.readRows(table, from, to, maxBytes) };
    }
    case "mergeRows": {
      // A peer with another schema may send rows of tables that are not known here.
      const rows = request.rows.filter(({ table }) => hasTable(store, table));
      return { type: "mergeRows", ...store.mergeRows(wallMs, rows) };
    }
    case "keepCollection":
      store.keepCollection(request.collection);
      return { type: "keepCollection" };
    default:
      return unreachable(request);
  }
}

/** The answer to a request about a region that the node has left in the meantime. */
function tooLate(store: Store, region: string, { type }: StoreRequest): StoreResponse {
  if (type === "receive") return { type, versions: [], farFuture: 0, summary: store.summary() };
  return { type: "failed", why: `the node has left region ${region}` };
}

function digestsOf(store: Store, regional: boolean): ReturnType<Store["tableDigests"]> {
  const tables = new Set(store.tables.filter((table) => table.regional === true).map(idOf));
  return store.tableDigests().filter(([table]) => tables.has(table) === regional);
}

function hasTable(store: Store, table: string): boolean {
  return table === schemaTable || store.tables.some((schema) => idOf(schema) === table);
}
