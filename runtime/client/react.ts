/** Live queries for React: a component renders the rows of a query, and re-renders when they change. */
// For frameworks with server components: marks this module as client code.
"use client";

import {
  createContext,
  createElement,
  type ReactElement,
  type ReactNode,
  useContext,
  useMemo,
  useSyncExternalStore,
} from "react";
import type { PatinaClient } from "./client.ts";
import { loading, type QueryState, type QueryStore, queryStore } from "./shared-queries.ts";
import { type Parameters, type Sql, statementText } from "./statement-text.ts";
import type { RowObject } from "./values.ts";

export type { QueryState } from "./shared-queries.ts";

export interface UseQueryOptions<Row> {
  /** Rows to show until the first result arrives, for example from server-side rendering. */
  readonly initialRows?: readonly Row[];
  /** `bigint` returns every INTEGER as a bigint. The default, `number`, does so only if a number cannot hold it. */
  readonly integers?: "bigint" | "number";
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
    throw new Error("there is no <PatinaProvider client={…}> above this component");
  return client;
}

const idle: QueryStore = {
  subscribe: () => () => {},
  state: () => nothing,
};
const nothing: QueryState = { ...loading, isLoading: false };

/**
 * Returns the rows of a query and keeps them up to date. Components with the same query share one subscription. No
 * query runs during server-side rendering.
 * @param sql null to run no query yet.
 */
export function useQuery<Row = RowObject>(
  sql: string | null,
  parameters: Parameters = [],
  { initialRows, integers = "number" }: UseQueryOptions<Row> = {},
): QueryState<Row> {
  const client = usePatina();
  const body = sql === null ? null : statementText([sql, parameters]);
  const store = useMemo(() => {
    if (sql === null || body === null) return idle;
    const statement: Sql = [sql, parameters];
    return queryStore(client, `${integers} ${body}`, statement, { integers });
    // `body` already includes the parameters.
  }, [client, body, integers]);
  const state = useSyncExternalStore(store.subscribe, store.state, () =>
    sql === null ? nothing : loading,
  );
  const isShown = state.isLoading && initialRows !== undefined;
  return useMemo(
    () => (isShown ? { ...state, rows: initialRows } : state) as unknown as QueryState<Row>,
    [state, isShown ? initialRows : null],
  );
}
