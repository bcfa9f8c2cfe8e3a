/** Writes the API reference to `docs/api`: `npm run docs:reference`. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readEntries } from "./entries.ts";
import { referencePages } from "./pages.ts";

const folder = join(import.meta.dirname, "../../docs/api");
const pages = referencePages(await readEntries());
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder);
for (const [name, text] of pages) writeFileSync(join(folder, name), text);
