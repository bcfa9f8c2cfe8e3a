/** A subscription: a live query with its listeners (connected clients), its scheduling state and its cost. */
import { createHash } from "node:crypto";
import { holds } from "../../rights/authenticator.ts";
import type { LiveInfo, LiveRequest, LiveStart } from "../../service/live.ts";
import { valueText } from "../../../client/wire/value-text.ts";
import { CostMeter } from "./scheduling/cost-meter.ts";
import { Pause } from "./scheduling/pause.ts";
import type { SubscribedQuery } from "./queries/live-query.ts";
import type { ActorVersions } from "../messages.ts";

export interface Subscription {
  /** The subscription's number in the log and in messages to the main thread. Clients know it by `id`. */
  readonly n: number;
  readonly id: string;
  readonly hash: string;
  readonly text: string;
  readonly query: SubscribedQuery;
  /** The tables that its rows and past changes may come from, under all schemas so far; "*" if some are unknown. */
  shown: readonly string[];
  readonly listeners: Set<number>;
  /** The number of listeners that have not caught up. */
  paging: number;
  readonly cost: CostMeter;
  lastChange: number;
  /** The subscription's estimated memory, as last measured. */
  bytes: number;
  /** Whether it had clients when the previous process ended, and they have not rejoined yet. */
  isAwaited: boolean;
  /** The number of the change as of which the log holds a full copy of the rows. */
  keptChange: number;
  /** When the subscription last had a listener, by the wall clock. */
  heardMs: number;
  /** When the oldest unprocessed change arrived; null if it is up to date. */
  staleMs: number | null;
  /** How long the changes of its last run had waited when they were sent. */
  lastLagMs: number;
  /** Each kind of run has its own pause, so that a small write is not held up by the full run for a large one. */
  readonly pauses: { readonly full: Pause; readonly keys: Pause };
  /** The versions reported to listeners as reflected in the rows. */
  versions: ActorVersions;
  wantVersions: boolean;
  /** Whether a run is in progress in a reader, or its rows are still being worked on. */
  busy: boolean;
  /** The run in progress, and since when the writes that it covers have waited. */
  running: { readonly staleMs: number | null } | null;
  /** Settles when the query's first run has finished; null from then on. */
  opening: Promise<void> | null;
  /** Called once it is up to date again (with null), or with the reason why it ended. */
  readonly waiting: ((whyOver: string | null) => void)[];
}

export function subscriptionOf(
  query: SubscribedQuery,
  n: number,
  id: string,
  heardMs: number,
): Subscription {
  const text = textOf(query.request);
  return {
    n,
    id,
    hash: createHash("sha256").update(text).digest("hex").slice(0, 16),
    text,
    query,
    shown: tablesOf(query.request),
    listeners: new Set(),
    paging: 0,
    cost: new CostMeter(),
    lastChange: 0,
    bytes: 0,
    isAwaited: false,
    keptChange: 0,
    heardMs,
    staleMs: null,
    lastLagMs: 0,
    pauses: { full: new Pause(), keys: new Pause() },
    versions: {},
    wantVersions: false,
    busy: false,
    running: null,
    opening: null,
    waiting: [],
  };
}

/** The tables that a query reads under its present schema, as in `shown`. */
export function tablesOf({ reads }: LiveRequest): readonly string[] {
  return reads ?? ["*"];
}

/** Whether a client may read every table that the subscription has ever read. */
export function isOpenTo({ shown }: Subscription, { mayRead }: LiveStart): boolean {
  return mayRead === undefined || shown.every((table) => holds(mayRead, table));
}

/** Its entry in the list of subscriptions. @param nowMs the value of `performance.now`. */
export function infoOf(
  { id, hash, query, listeners, lastChange, staleMs, running, lastLagMs, cost }: Subscription,
  nowMs: number,
): LiveInfo {
  const sinceMs = running?.staleMs ?? staleMs;
  const isBehind = sinceMs !== null && listeners.size > 0;
  return {
    id,
    hash,
    sql: query.request.statement.sql,
    ordered: query.request.ordered,
    listeners: listeners.size,
    rows: query.result.size,
    change: lastChange,
    lagSeconds: isBehind ? Math.max(0.001, (nowMs - sinceMs) / 1000) : 0,
    lastLagSeconds: lastLagMs / 1000,
    cost: cost.part(nowMs - (query.readingSinceMs ?? nowMs)),
    asks: query.plan.areKeysSafe ? "keys" : "all",
    runs: query.place,
    obstacle: query.obstacle,
  };
}

/** The key by which equal requests share a subscription. */
export function textOf({ statement: { sql, parameters }, ordered }: LiveRequest): string {
  const values = Object.entries(parameters).map(([name, value]) => `${name}=${valueText(value)}`);
  return [sql, ordered, ...values].join("\n");
}

/** Wakes the callers that wait for the subscription to be up to date. */
export function wake({ waiting }: Subscription, whyOver: string | null): void {
  for (const resolve of waiting.splice(0)) resolve(whyOver);
}
