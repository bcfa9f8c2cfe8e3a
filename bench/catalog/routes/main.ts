/** `npm run bench catalog routes`: what the catalog of a fleet of 800 costs one host, beside the last release and Corrosion. */
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatCount } from "../../../runtime/cli/common/format.ts";
import { buildProgram } from "../../common/programs.ts";
import { programOf } from "../../cost/packages.ts";
import { measureCorrosion } from "./corrosion.ts";
import type { Figures } from "./live-measures.ts";
import { measurePatina } from "./patina.ts";
import { OptionError, type Plan, planOf, usage } from "./plan.ts";
import { type Column, type Figure, lineOf, tableOf } from "./table.ts";

interface Subject {
  readonly name: string;
  /** Nothing runs until the first figure is asked for. */
  readonly figures: Figures;
}

export async function run(args: readonly string[]): Promise<void> {
  try {
    const plan = planOf(args);
    if (plan === null) process.stdout.write(usage);
    else await compare(plan);
  } catch (error) {
    if (!(error instanceof OptionError)) throw error;
    process.stderr.write(`bench catalog routes: ${error.message}\n`);
    process.exitCode = 2;
  }
}

/** The systems run one after the other, so that they do not compete for the cores. */
async function compare(plan: Plan): Promise<void> {
  using dir = mkdtempDisposableSync(join(tmpdir(), "patina-routes-"));
  const columns: Column[] = [];
  for (const subject of await subjectsOf(plan, dir.path)) columns.push(await measure(subject));
  const title = `${formatCount(plan.catalog.instances)} instances`;
  const lines = tableOf(title, columns[0] as Column, columns.slice(1));
  process.stdout.write(`${lines.join("\n")}\n`);
}

/** @throws OptionError */
async function subjectsOf(plan: Plan, dir: string): Promise<Subject[]> {
  const subjects: Subject[] = [];
  if (plan.systems.has("release")) subjects.push(await releaseOf(plan, dir));
  if (plan.systems.has("patina")) {
    const program = await buildProgram(join(dir, "program"));
    subjects.unshift({ name: "Patina", figures: measurePatina(program, join(dir, "own"), plan) });
  }
  if (plan.systems.has("corrosion")) {
    process.env["RUST_LOG"] ??= "warn";
    subjects.push({ name: "Corrosion", figures: measureCorrosion(join(dir, "corrosion"), plan) });
  }
  return subjects;
}

/** @throws OptionError */
async function releaseOf(plan: Plan, dir: string): Promise<Subject> {
  const program = await programOf(plan.release, join(dir, "released-program"));
  if (program === null)
    throw new OptionError(
      `${plan.release} is neither an installed package nor a commit of this clone; use --release or --systems`,
    );
  const manifest = readFileSync(join(program, "../../package.json"), "utf8");
  const { version } = JSON.parse(manifest) as { version: string };
  // The joins are there for the comparison with Corrosion, and beside another measure they would cost a restart.
  const measures = new Set(plan.measures);
  if (measures.size > 1) measures.delete("joins");
  const figures = measurePatina(program, join(dir, "release"), { ...plan, measures });
  return { name: version, figures };
}

/** Prints each figure as progress. A failure leaves the remaining cells empty. */
async function measure({ name, figures }: Subject): Promise<Column> {
  process.stderr.write(`${name}…\n`);
  const taken: Figure[] = [];
  try {
    for await (const figure of figures) {
      process.stderr.write(`  ${lineOf(figure)}\n`);
      taken.push(figure);
    }
  } catch (error) {
    process.stderr.write(`${name} failed: ${(error as Error).message}\n`);
    process.exitCode = 1;
  }
  return { name, figures: taken };
}
