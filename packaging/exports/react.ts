/** `patina/react`: live queries for components. */
export {
  PatinaProvider,
  type QueryState,
  usePatina,
  useQuery,
  type UseQueryOptions,
  type UseQueryResult,
} from "../../runtime/client/adapters/react.ts";
