/** `patina/kysely`: Kysely on the client. */
export * from "../../runtime/client/adapters/kysely.ts";
