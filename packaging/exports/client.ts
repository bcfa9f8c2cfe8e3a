/** `patina/client`: the client for a node's API. */
export * from "../../runtime/client/client.ts";
