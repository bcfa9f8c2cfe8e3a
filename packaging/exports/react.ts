/** `patina/react`: live queries for components. */
export * from "../../runtime/client/adapters/react.ts";
