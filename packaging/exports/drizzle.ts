/** `patina/drizzle`: Drizzle ORM on the client. */
export {
  drizzle,
  type DrizzleQuery,
  type PatinaDrizzle,
} from "../../runtime/client/adapters/drizzle.ts";
