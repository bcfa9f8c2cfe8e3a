/** Runs and type-checks the manual's complete programs in a folder. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { root } from "./examples.ts";

/** Makes a program import the package from its sources, and use the node at `address`. */
export function inClone(program: string, address: string): string {
  return program
    .replaceAll("127.0.0.1:8080", address)
    .replace('from "patina"', 'from "patina/main"')
    .replace(/"patina\/(\w+)"/g, `"${root}/packaging/exports/$1.ts"`);
}

export async function outputOf(
  folder: string,
  program: string,
  ...args: string[]
): Promise<string> {
  const env = { ...process.env, no_proxy: "*", NO_COLOR: "1", FORCE_COLOR: undefined };
  return (await promisify(execFile)(program, args, { cwd: folder, env })).stdout;
}

/** What the compiler reports about the folder's programs. */
export function typeErrors(folder: string): Promise<string> {
  const project = {
    extends: join(root, "tsconfig.base.json"),
    compilerOptions: { types: ["node"] },
    include: ["*.ts", join(root, "runtime/**/*.d.ts")],
  };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(project));
  const checked = outputOf(folder, process.execPath, join(root, "node_modules/typescript/bin/tsc"));
  return checked.catch((error: Error & { stdout: string }) => error.stdout || error.message);
}
