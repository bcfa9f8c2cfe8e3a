/**
 * `npm run sim:zoo:real -- [--runs N] [--nodes N] [--set KEY=VALUE] [--keep DIR] [BUG...]` runs each planted bug on real
 * processes until it fails. It prints whether the failure repeats, how far it shrinks, and the verdict without the bug.
 */
import { cpSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildProgram } from "../../../bench/common/programs.ts";
import { withScratchFolder } from "../../../runtime/cli/common/scratch-folder.ts";
import { moduleOf } from "../../../runtime/cli/sim/module-file.ts";
import { bundleFolder, ensureBundle } from "../../../runtime/front/http/pages/bundle.ts";
import { patina, printedJson } from "../../support/patina-process.ts";

interface Printed {
  readonly violations?: readonly { readonly check: string }[];
  readonly verdict?: string;
  readonly steps?: number;
  readonly shrunk?: { readonly steps: number; readonly continues: boolean };
}

const stepsAimedAt = 50;
const { values, positionals: chosen } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "5" },
    nodes: { type: "string" },
    set: { type: "string", multiple: true, default: [] },
    keep: { type: "string" },
  },
});

/** The same protocol without the bug. */
function mendOf(bug: string, isRaft: boolean): string {
  if (!isRaft) return bug.split("-")[0] as string;
  return /^(read|lease)-/.test(bug) ? "none-with-lease" : "none";
}

async function cellsOf(
  program: string,
  folder: string,
  use: string,
  bug: string,
): Promise<unknown[]> {
  const command = async (...words: string[]): Promise<Printed> =>
    printedJson(await patina([...words, "--json"], { program }));
  const nodes = values.nodes ?? (bug === "half-is-majority" ? "4" : "3");
  const sets = [`params.bug=${bug}`, ...values.set].map((one) => `--set=${one}`);
  for (let run = 1; run <= Number(values.runs); run++) {
    const dir = join(folder, `${bug}-${run}`);
    const real = await command("run", "--use", use, "--nodes", nodes, "--record", dir, ...sets);
    if (real.violations?.length === 0) continue;
    const { verdict, steps, shrunk } = await command("repeat", dir);
    const mend = `--set=params.bug=${mendOf(bug, use.endsWith("zoo.ts"))}`;
    const mended = await command("repeat", dir, mend, "--no-shrink");
    const isShort = shrunk !== undefined && shrunk.steps < stepsAimedAt;
    if (verdict !== "repeats" || !isShort || mended.verdict !== "gone") process.exitCode = 1;
    const size = `${shrunk?.steps ?? "not shrunk"}${shrunk?.continues ? ", then no faults" : ""}`;
    return [run, verdict, steps, size, mended.verdict];
  }
  return [`none of ${values.runs}`, "", "", "", ""];
}

await withScratchFolder(tmpdir(), async (scratch) => {
  // From its sources a node starts so slowly that few calls succeed between the crashes.
  const program = await buildProgram(scratch);
  await ensureBundle();
  cpSync(bundleFolder, join(scratch, "dist/visualizer/dist"), { recursive: true });
  const folder = values.keep ?? scratch;
  mkdirSync(folder, { recursive: true });
  console.log("| bug | first run that fails | verdict | steps | shrunk to | without the bug |");
  console.log("| --- | ---: | --- | ---: | ---: | --- |");
  for (const file of ["../../../experiments/examples/zoo.ts", "./others.ts"]) {
    const use = join(import.meta.dirname, file);
    // Loaded as by `--use` first, which resolves its import of `patina/sim` without a build.
    await moduleOf({ use, doublecheck: false });
    const { bugs } = (await import(file)) as { bugs: object };
    for (const bug of Array.isArray(bugs) ? (bugs as string[]) : Object.keys(bugs)) {
      // The backups need `node.kv`, which real nodes lack.
      if (bug.startsWith("backup-") || (chosen.length > 0 && !chosen.includes(bug))) continue;
      console.log(`| \`${bug}\` | ${(await cellsOf(program, folder, use, bug)).join(" | ")} |`);
    }
  }
});
