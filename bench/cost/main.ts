/** `npm run bench cost`: what a write, a start, a query and an idle second cost a node, beside releases and Corrosion. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { percentile } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { has } from "../common/installed.ts";
import { buildProgram } from "../common/programs.ts";
import { releases } from "../common/releases.ts";
import { corrosion, type System } from "../world/systems.ts";
import { packaged, programOf } from "./packages.ts";
import {
  measureCrowd,
  measureFleet,
  measureRequests,
  type Part,
  parts,
  type Plan,
  type Rows,
} from "./parts.ts";

const usage = `usage: npm run bench cost -- [PART…] [OPTION…]

Measures this checkout, the last release and, if it is on the PATH, corrosion. Patina is bundled,
and has TLS and signatures. No system waits for the disk. Needs Linux and an otherwise idle machine.

  writes           nodes that all write: CPU, wake-ups, packets, delay and memory
  idle             the same nodes without writes
  large            the same nodes receive one large write
  crowd            many nodes, at the lowest rate
  requests         one node: queries and transactions from 32 connections, by wrk if it is installed
  --nodes N        the nodes of writes, idle and large (default 8)
  --crowd N        the nodes of crowd (default 30)
  --rates N,N…     writes a second, at all nodes together (default 10,100)
  --seconds N      how long each rate lasts; the other periods scale with it (default 10)
  --warm-up N      seconds of writes before that; the other warm-ups scale with it (default 20)
  --mb N           the size of the large write (default 4)
  --release X      a commit, or the folder of an installed package (default: the last two releases);
                   may be repeated, but only the first runs other parts than requests
  --alone          measures only this checkout
  --set KEY=VALUE  a setting of Patina's nodes, such as gossip.transport=tcp; may be repeated
`;

const options = {
  nodes: { type: "string", default: "8" },
  crowd: { type: "string", default: "30" },
  rates: { type: "string", default: "10,100" },
  seconds: { type: "string", default: "10" },
  "warm-up": { type: "string", default: "20" },
  mb: { type: "string", default: "4" },
  release: { type: "string", multiple: true },
  alone: { type: "boolean", default: false },
  set: { type: "string", multiple: true },
  help: { type: "boolean", default: false },
} as const;

const stages = new Map<typeof measureFleet, readonly Part[]>([
  [measureFleet, ["writes", "idle", "large"]],
  [measureCrowd, ["crowd"]],
  [measureRequests, ["requests"]],
]);

interface Subject {
  readonly name: string;
  readonly system: System;
  readonly isForRequestsOnly?: boolean;
}

/** One subject at one stage. */
interface Run {
  readonly name: string;
  readonly column: number;
  readonly rows: Rows;
}

/** By label, the values of each subject. The table shows their median. */
type Samples = Map<string, (number[] | undefined)[]>;

export async function run(args: readonly string[]): Promise<void> {
  const { values, positionals } = parseArgs({ args: [...args], allowPositionals: true, options });
  const { set: settings = [], release: compared = releases.slice(-2).reverse() } = values;
  using dir = mkdtempDisposableSync(join(tmpdir(), "patina-cost-"));
  const plan: Plan = {
    parts: positionals.length === 0 ? parts : (positionals as Part[]),
    nodes: Number(values.nodes),
    crowd: Number(values.crowd),
    rates: values.rates.split(",").map(Number),
    seconds: Number(values.seconds),
    warmUpSeconds: Number(values["warm-up"]),
    largeMb: Number(values.mb),
    dir: dir.path,
  };
  if (values.help || !isValid(plan)) return refuse(usage);
  const others: Subject[] = [];
  for (const [i, release] of (values.alone ? [] : compared).entries()) {
    if (i > 0 && !plan.parts.includes("requests")) break;
    const program = await programOf(release, join(dir.path, `release-${i}`));
    if (program === null)
      return refuse(
        `bench cost: ${release} is neither an installed package nor a commit of this clone; use --release or --alone\n`,
      );
    others.push({
      name: basename(release),
      system: packaged(program, settings),
      isForRequestsOnly: i > 0,
    });
  }
  if (!values.alone && has("corrosion")) {
    process.env["RUST_LOG"] ??= "warn";
    const mode = process.env["CORROSION_BROADCAST"] === "plumtree" ? "plumtree" : "default";
    others.push({ name: "Corrosion", system: corrosion(mode) });
  }
  const system = packaged(await buildProgram(join(dir.path, "program")), settings);
  print(others, await measure([{ name: "Patina", system }, ...others], plan));
}

function isValid(plan: Plan): boolean {
  const amounts = [...plan.rates, plan.seconds, plan.warmUpSeconds, plan.largeMb];
  return (
    plan.parts.every((part) => parts.includes(part)) &&
    [plan.nodes, plan.crowd].every((count) => Number.isInteger(count) && count >= 2) &&
    amounts.every((amount) => Number.isFinite(amount) && amount > 0)
  );
}

function refuse(text: string): void {
  process.stderr.write(text);
  process.exitCode = 2;
}

/**
 * The machine's speed drifts by more than releases differ, so the subjects take turns at each stage. At requests they
 * do so after every row, since one idle node does not disturb another.
 */
async function measure(subjects: readonly Subject[], plan: Plan): Promise<Samples> {
  const samples: Samples = new Map();
  for (const [stage, itsParts] of stages) {
    const chosen = itsParts.filter((part) => plan.parts.includes(part));
    const runs = subjects.flatMap(({ name, system, isForRequestsOnly }, column) => {
      if (chosen.length === 0 || (isForRequestsOnly && stage !== measureRequests)) return [];
      return { name, column, rows: stage(system, plan) };
    });
    for (const together of stage === measureRequests ? [runs] : runs.map((run) => [run])) {
      const running = new Set(together);
      for (const { name } of running) process.stderr.write(`${name}: ${chosen.join(", ")}…\n`);
      while (running.size > 0)
        for (const run of running) if (!(await takeRow(run, samples))) running.delete(run);
    }
  }
  return samples;
}

/** @returns false if the run has ended. A failure leaves its cells empty. */
async function takeRow({ name, column, rows }: Run, samples: Samples): Promise<boolean> {
  try {
    const next = await rows.next();
    if (next.done === true) return false;
    const [label, value] = next.value;
    const row = samples.get(label) ?? [];
    (row[column] ??= []).push(value);
    samples.set(label, row);
    return true;
  } catch (error) {
    process.stderr.write(`${name} failed: ${(error as Error).message}\n`);
    process.exitCode = 1;
    return false;
  }
}

function print(others: readonly Subject[], samples: Samples): void {
  const head = ["for each node", "Patina", ...others.flatMap(({ name }) => [name, "ratio"])];
  const rows = [...samples].map(([label, columns]) => {
    const own = medianOf(columns[0]);
    const compared = others.flatMap((_, i) => {
      const other = medianOf(columns[i + 1]);
      return [shown(other), own && other ? (own / other).toFixed(2) : ""];
    });
    return [label, shown(own), ...compared];
  });
  const lines = formatTable(
    [head, ...rows],
    head.map((_, i) => (i === 0 ? "left" : "right")),
  );
  if (others.length > 0) lines.push("", "A ratio is Patina's figure divided by the other's.");
  process.stdout.write(`${lines.join("\n")}\n`);
}

function medianOf(values: readonly number[] | undefined): number | undefined {
  return values && percentile(values, 0.5);
}

function shown(value: number | undefined): string {
  return value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "";
}
