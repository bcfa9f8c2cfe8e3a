/** `patina/kysely`: Kysely on the client. */
export * from "../../runtime/client/kysely.ts";
