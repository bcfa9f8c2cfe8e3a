/** Runs and type-checks the manual's complete programs in a folder. */
import { execFile } from "node:child_process";
import { globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { API, type Project } from "typescript/unstable/sync";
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

/** What the compiler reports about the folder's programs. `tsc` would also check all the sources that they import. */
export function typeErrors(folder: string): string[] {
  const project = {
    extends: join(root, "tsconfig.base.json"),
    compilerOptions: { types: ["node"] },
    include: ["*.ts", join(root, "runtime/**/*.d.ts")],
  };
  const config = join(folder, "tsconfig.json");
  writeFileSync(config, JSON.stringify(project));
  const api = new API({ cwd: folder });
  try {
    const [{ program }] = api.updateSnapshot({ openProjects: [config] }).getProjects() as [Project];
    const inFiles = globSync("*.ts", { cwd: folder }).flatMap((name) => [
      ...program.getSyntacticDiagnostics(join(folder, name)),
      ...program.getSemanticDiagnostics(join(folder, name)),
    ]);
    const inProject = [
      ...program.getConfigFileParsingDiagnostics(),
      ...program.getProgramDiagnostics(),
    ];
    return [...inProject, ...inFiles].map(({ fileName = config, text }) => `${fileName}: ${text}`);
  } finally {
    api.close();
  }
}
