/** The entry point of the child process that answers queries of the system catalogs with PGlite (PostgreSQL in WebAssembly). */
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

async function open(image: string, statements: readonly string[]): Promise<void> {
  const isNew = database === null;
  database ??= await CatalogDatabase.open(image);
  await database.follow(statements);
  if (isNew) await collect();
}

serveParent({
  create: (image) => whyFailed(createImage(image)),
  open: (image, statements) => whyFailed(open(image, statements)),
  ask(question, who) {
    assert(database !== null, "the catalog is opened before it is asked");
    return database.ask(question, who);
  },
} satisfies CatalogCalls);
