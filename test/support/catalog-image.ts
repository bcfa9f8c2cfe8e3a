/** The empty database of PostgreSQL's system catalogs. A node that lacks it spends seconds on creating it. */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { keptBuild } from "../../packaging/kept-builds.ts";

const sources = join(import.meta.dirname, "../../runtime/front/postgres/system-catalogs");

/** A folder like the package's `pg-catalog`. */
export function catalogImageFolder(): Promise<string> {
  const files = globSync("*.ts", { cwd: sources }).sort();
  const text = files.map((file) => readFileSync(join(sources, file), "utf8")).join();
  // In a process of its own, so that Vitest's configuration does not load the front end.
  const script = join(import.meta.dirname, "create-catalog-image.ts");
  return keptBuild(`pg-catalog-${hash("sha1", text)}`, (folder) =>
    promisify(execFile)(process.execPath, [script, folder]),
  );
}
