/** Creates the empty database of PostgreSQL's system catalogs in a folder, without a node's time limit. */
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { imageName } from "../../runtime/front/postgres/system-catalogs/catalog.ts";
import { createImage } from "../../runtime/front/postgres/system-catalogs/database.ts";

// Optimizing PostgreSQL's code would take longer than running it once.
setFlagsFromString("--liftoff-only");

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("usage: create-catalog-image.ts FOLDER");
await createImage(join(folder, imageName));
// PGlite is still open.
process.exit(0);
