/** The table of most tests of nodes. In a file of its own, since importing `node-process.ts` builds the program. */
export const kvSchema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);";
