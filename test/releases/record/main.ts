/** Records what this checkout stores, and its names, under its version without `-dev`: `npx node test/releases/record/main.ts`. */
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import { storedPath } from "../stored-files.ts";
import { recordCluster } from "./cluster.ts";
import { currentNames, namesFile } from "./names.ts";
import { recordRuns } from "./runs.ts";

const release = packageJson.version.replace("-dev", "");

async function archive(
  name: string,
  write: (folder: string, scratch: string) => Promise<void>,
): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "patina-record-"));
  using scratch = mkdtempDisposableSync(join(tmpdir(), "patina-record-"));
  await write(folder.path, scratch.path);
  const path = storedPath(`${release}-${name}`);
  execFileSync("tar", ["-czf", path, "--numeric-owner", "-C", folder.path, "."]);
  console.log(path);
}

await archive("disks", recordCluster);
await archive("runs", recordRuns);
writeFileSync(namesFile, `${(await currentNames()).join("\n")}\n`);
console.log(namesFile);
