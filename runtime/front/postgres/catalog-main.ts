/** The process that answers queries of PostgreSQL's system catalogs. */
import { setFlagsFromString } from "node:v8";
import { assert } from "../../../core/base/assert.ts";
import { collect } from "../../base/process/idle-gc.ts";
import { serveParent } from "../../base/process/parent-pipe.ts";
import { CatalogDatabase, createImage } from "./system-catalogs/database.ts";
import type { CatalogCalls } from "./system-catalogs/messages.ts";

// Optimizing PostgreSQL's code would take more time and memory than its queries do.
setFlagsFromString("--liftoff-only");

let database: CatalogDatabase | null = null;

const whyFailed = (work: Promise<unknown>): Promise<string | null> =>
  work.then(
    () => null,
    (error: unknown) => (error as Error).message ?? String(error),
  );

/** Each schema gets a fresh database, so that its oids, which clients hold on to, do not depend on earlier schemas. */
async function open(image: string, statements: readonly string[]): Promise<void> {
  if (database !== null) {
    await database.close();
    database = null;
    await collect();
  }
  database = await CatalogDatabase.open(image, statements);
  await collect();
}

serveParent({
  create: (image) => whyFailed(createImage(image)),
  open: (image, statements) => whyFailed(open(image, statements)),
  ask(question, who) {
    assert(database !== null, "the catalog is opened before it is asked");
    return database.ask(question, who);
  },
} satisfies CatalogCalls);
