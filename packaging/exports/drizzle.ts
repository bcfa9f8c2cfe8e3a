/** `patina/drizzle`: Drizzle ORM on the client. */
export * from "../../runtime/client/adapters/drizzle.ts";
