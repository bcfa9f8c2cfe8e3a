/** `patina/kysely`: Kysely on the client. */
export { PatinaKysely, type PatinaKyselyConfig } from "../../runtime/client/adapters/kysely.ts";
