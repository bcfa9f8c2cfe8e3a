/** The ways in which the client of the simulated workload `live` keeps a query's rows current, such as by a subscription. */
import { readFileSync, writeFileSync } from "node:fs";
import type { Any } from "../../../../../sim/protocol/api.ts";
import type { PatinaClient } from "../../../../client/client.ts";
import { below, host, repeat, report } from "../../application/program.ts";
import { linesOf, post } from "../../application/requests.ts";
import type { LiveReport } from "./live-report.ts";
import type { Query } from "./live-statements.ts";

type Rows = readonly (readonly unknown[])[];

export interface Follower {
  readonly way: string;
  readonly query: Query;
  /** The name of the node that it asks, and a client of that node. */
  readonly at: string;
  readonly client: PatinaClient;
  readonly isOrdered: boolean;
  isConnected: boolean;
  /** The follower's copy of the query's result, or null before a result has arrived. */
  rows: Rows | null;
}

function follower(way: string, query: Query, client: PatinaClient, at = host.name): Follower {
  const isOrdered = way === "the client" && query.sql.includes("ORDER BY");
  return { way, query, at, client, isOrdered, isConnected: false, rows: null };
}

/** @param shown gets each result */
export function followWithClient(
  query: Query,
  client: PatinaClient,
  at?: string,
  shown?: (rows: Rows) => void,
): Follower {
  const own = follower("the client", query, client, at);
  const onConnection = ({ connected }: { connected: boolean }): void => {
    own.isConnected = connected;
  };
  void repeat(1000, async () => {
    own.rows = null;
    for await (const { rows } of client.subscribe(query.sql, query.parameters, { onConnection })) {
      own.rows = rows;
      shown?.(rows);
    }
  });
  return own;
}

/** All that is needed to resume a subscription. */
interface Place {
  readonly query: Query;
  readonly id: string;
  readonly change: number;
  readonly rows: readonly [number, unknown[]][];
}

const placeFile = "/tmp/live-place.json";

function savedPlace(): Place | null {
  try {
    return JSON.parse(readFileSync(placeFile, "utf8"));
  } catch {
    // This is the first boot, or the power failed.
    return null;
  }
}

/** Hangs up now and then, and resumes after its last change, also when its host has restarted. */
export function followWithFetch(wanted: Query, client: PatinaClient): Follower {
  let place = savedPlace();
  const own = follower("a resumed stream", place?.query ?? wanted, client);
  const { query } = own;
  void repeat(700, async () => {
    const signal = AbortSignal.timeout(1000 + below(5000));
    const response = await (place === null
      ? post("/v1/subscriptions?errors=full", [query.sql, query.parameters], { signal })
      : post(`/v1/subscriptions/${place.id}?errors=full&from=${place.change}`, undefined, {
          method: "GET",
          signal,
        }));
    const id = response.headers.get("corro-query-id") as string;
    const rows = new Map(place?.rows);
    if (response.status === 404) place = null;
    if (!response.ok) return void (await response.text());
    for await (const line of linesOf(response)) {
      if (line.error !== undefined) {
        if (!["shutting_down", "slow_consumer"].includes(line.code)) place = null;
        return;
      }
      if (line.columns !== undefined) {
        place = null;
        rows.clear();
      } else if (line.row !== undefined) rows.set(line.row[0], line.row[1]);
      else if (line.change !== undefined) applyChange(rows, line.change, place);
      const change = line.eoq?.change_id ?? line.change?.[3];
      if (change === undefined) continue;
      place = { query, id, change, rows: [...rows] };
      own.rows = [...rows.values()];
      await Promise.try(() => writeFileSync(placeFile, JSON.stringify(place))).catch(() => {});
    }
  });
  return own;
}

function applyChange(rows: Map<number, unknown[]>, change: Any[], place: Place | null): void {
  const [type, row, cells, number] = change;
  if (number - 1 !== place?.change || rows.has(row) === (type === "insert")) {
    const text = `${JSON.stringify(change)} does not fit after change ${place?.change} of ${place?.query.sql}`;
    report<LiveReport>({ type: "wrong", kind: "stream", text });
  }
  if (type === "delete") rows.delete(row);
  else rows.set(row, cells);
}

/** A cache of the table, which reads each row again when `/v1/updates` names its key. */
export function followUpdates(client: PatinaClient): Follower {
  const sql = "SELECT * FROM goods";
  const own = follower("a cache of updates", { sql, parameters: [] }, client);
  const follow = async (signal: AbortSignal): Promise<void> => {
    const response = await post("/v1/updates/goods", undefined, { signal });
    if (!response.ok) return;
    own.rows = await client.query(sql).all();
    own.isConnected = true;
    for await (const { notify } of linesOf(response)) {
      if (notify === undefined) continue;
      const [type, [id]] = notify;
      const found = type === "delete" ? [] : await client.query(`${sql} WHERE id = ?`, [id]).all();
      own.rows = [...own.rows.filter(([other]) => other !== id), ...found];
    }
  };
  void repeat(1000, async () => {
    const over = new AbortController();
    await follow(over.signal).finally(() => {
      own.rows = null;
      over.abort();
    });
  });
  return own;
}
