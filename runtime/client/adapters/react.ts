/** Live queries for React: a component renders the rows of a query, and re-renders when they change. */
// For frameworks with server components: marks this module as client code.
"use client";

import {
  createContext,
  createElement,
  type ReactElement,
  type ReactNode,
  useContext,
  useEffect,
  useMemo,
  useRef,
  useSyncExternalStore,
} from "react";
import type { PatinaClient } from "../client.ts";
import { loading, type QueryState, type QueryStore, queryStore } from "./shared-queries.ts";
import { type Parameters, type Sql, statementText } from "../statement-text.ts";
import type { RowObject } from "../values.ts";

export type { QueryState } from "./shared-queries.ts";

/** The options of `useQuery`. */
export interface UseQueryOptions<Row> {
  /** Rows to show until the first result arrives, for example from server-side rendering. */
  readonly initialRows?: readonly Row[];
  /** While the SQL or parameters have changed and have no result yet, `rows` are those of the previous query. */
  readonly keepPreviousRows?: boolean;
  /** `bigint` returns every INTEGER as a bigint. The default, `number`, does so only if a number cannot hold it. */
  readonly integers?: "bigint" | "number";
}

/** The result of `useQuery`. */
export interface UseQueryResult<Row = RowObject> extends QueryState<Row> {
  /** Resubscribes, and keeps the rows meanwhile. Resolves once the query has rows or an error. */
  readonly refetch: () => Promise<void>;
}

const Client = createContext<PatinaClient | null>(null);

/** Provides the client to the components below it. */
export function PatinaProvider(props: {
  readonly client: PatinaClient;
  readonly children?: ReactNode;
}): ReactElement {
  return createElement(Client.Provider, { value: props.client }, props.children);
}

/** The client of the nearest PatinaProvider, for writes. */
export function usePatina(): PatinaClient {
  const client = useContext(Client);
  if (client === null)
    throw new Error("this component must be inside a <PatinaProvider client={…}>");
  return client;
}

const nothing: QueryState = { ...loading, isLoading: false };

/** A store with a constant state, for a query that is not run. */
function fixedStore(state: QueryState): QueryStore {
  return { subscribe: () => () => {}, state: () => state, refetch: () => Promise.resolve() };
}

/** Parameters often come from input fields, so an invalid one is an error to show, not to throw while rendering. */
function textOrError(statement: Sql): string | Error {
  try {
    return statementText(statement);
  } catch (error) {
    return error as Error;
  }
}

/**
 * Returns the rows of a query and keeps them up to date. Components with the same query share one subscription. No
 * query runs during server-side rendering. `docs/develop/client.md` has an example.
 * @param sql null to run no query yet.
 */
export function useQuery<Row = RowObject>(
  sql: string | null,
  parameters: Parameters = [],
  { initialRows, integers = "number", keepPreviousRows = false }: UseQueryOptions<Row> = {},
): UseQueryResult<Row> {
  const client = usePatina();
  const body = sql === null ? null : textOrError([sql, parameters]);
  const store = useMemo(() => {
    if (sql === null || body === null) return fixedStore(nothing);
    if (typeof body !== "string") return fixedStore({ ...nothing, error: body });
    return queryStore(client, `${integers} ${body}`, [sql, parameters], { integers });
    // `body` already includes the parameters.
  }, [client, String(body), integers]);
  const state = useSyncExternalStore(store.subscribe, store.state, () =>
    typeof body === "string" ? loading : store.state(),
  );
  const shown = useRef<{ readonly client: PatinaClient; readonly rows: readonly Row[] } | null>(
    null,
  );
  // A different client may belong to a different user, so its rows are never kept.
  const mayKeep = keepPreviousRows && sql !== null && shown.current?.client === client;
  const hasResult = state.rows !== loading.rows;
  const standIn =
    (mayKeep ? shown.current?.rows : undefined) ?? (state.isLoading ? initialRows : undefined);
  const own = state.rows as readonly unknown[] as readonly Row[];
  const rows = hasResult ? own : (standIn ?? own);
  useEffect(() => {
    if (hasResult || sql === null) shown.current = hasResult ? { client, rows } : null;
  }, [client, rows, sql]);
  return useMemo(() => ({ ...state, rows, refetch: store.refetch }), [state, rows, store]);
}
