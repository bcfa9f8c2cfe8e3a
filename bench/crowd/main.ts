/** `npm run bench crowd`: what one real node pays for being in a large fleet, beside the last release. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { has } from "../common/installed.ts";
import { buildProgram } from "../common/programs.ts";
import { releases } from "../common/releases.ts";
import { programOf } from "../cost/packages.ts";
import { vacateCore } from "./cores.ts";
import { History } from "./history.ts";
import { hostsPerRegion, makeHosts, maxFleetSize, type Role, roles } from "./hosts.ts";
import { measure, type Part, parts, type Plan, type Stage, writesFor } from "./phases.ts";

const minFleetSize = 4;

const usage = `usage: npm run bench crowd -- [PART…] [OPTION…]

Measures one node of this checkout, and one of the last release, among light peers on loopback. The
node is bundled, has the catalog, TLS and signatures, and a core to itself. Needs Linux, taskset, two
cores, an otherwise idle machine, and two open files for each peer.

  idle             nobody writes
  rates            the peers write at steady rates: CPU, delay, traffic and memory
  highest          the peers write as fast as the node stores
  away             the node starts, and fetches what the peers wrote at 100 writes a second
  --hosts N        the size of the fleet, from ${minFleetSize} to ${maxFleetSize}; a region has ${hostsPerRegion} hosts (default 800)
  --role X         member or gateway (default: one after the other)
  --rates N,N…     writes a second, in the whole fleet (default 100,1000)
  --seconds N      how long the warm-up, each rate and the idle time last (default 6)
  --away N         the minutes of writes that the node has missed; they are not waited for (default 10)
  --release X      a commit, or the folder of an installed package (default: the last release)
  --alone          measures only this checkout
  --set KEY=VALUE  a setting of the node, such as db.synchronous=normal; may be repeated
`;

const options = {
  hosts: { type: "string", default: "800" },
  role: { type: "string" },
  rates: { type: "string", default: "100,1000" },
  seconds: { type: "string", default: "6" },
  away: { type: "string", default: "10" },
  release: { type: "string", default: releases.at(-1) as string },
  alone: { type: "boolean", default: false },
  set: { type: "string", multiple: true },
  help: { type: "boolean", default: false },
} as const;

interface Subject {
  readonly name: string;
  readonly program: string;
}

export async function run(args: readonly string[]): Promise<void> {
  const { values, positionals } = parseArgs({ args: [...args], allowPositionals: true, options });
  const size = Number(values.hosts);
  const chosenRoles = roles.filter((role) => role === (values.role ?? role));
  const plan: Plan = {
    parts: positionals.length === 0 ? parts : (positionals as Part[]),
    rates: values.rates.split(",").map(Number),
    seconds: Number(values.seconds),
    awayMinutes: Number(values.away),
    settings: values.set ?? [],
  };
  if (values.help || chosenRoles.length === 0 || !isValid(size, plan)) return refuse(usage);
  if (!has("taskset")) return refuse("bench crowd: taskset is not installed\n");
  using dir = mkdtempDisposableSync(join(tmpdir(), "patina-crowd-"));
  const others: Subject[] = [];
  if (!values.alone) {
    const program = await programOf(values.release, join(dir.path, "release"));
    if (program === null)
      return refuse(
        `bench crowd: ${values.release} is neither an installed package nor a commit of this clone; use --release or --alone\n`,
      );
    others.push({ name: basename(values.release), program });
  }
  const own = { name: "Patina", program: await buildProgram(join(dir.path, "program")) };
  const hosts = await makeHosts(join(dir.path, "hosts"), size);
  const history = new History(hosts.peers, writesFor(plan));
  const stage = { hosts, history, dir: dir.path, core: vacateCore() };
  for (const role of chosenRoles) {
    const rows = await measureAll([own, ...others], role, stage, plan);
    print(`a ${role} among ${size} hosts`, others, rows);
  }
}

function isValid(size: number, plan: Plan): boolean {
  const amounts = [...plan.rates, plan.seconds, plan.awayMinutes];
  return (
    Number.isInteger(size) &&
    size >= minFleetSize &&
    size <= maxFleetSize &&
    plan.parts.every((part) => parts.includes(part)) &&
    amounts.every((amount) => Number.isFinite(amount) && amount > 0)
  );
}

function refuse(text: string): void {
  process.stderr.write(text);
  process.exitCode = 2;
}

/** By label, the value of each subject. A failure leaves the rest of its cells empty. */
type Rows = Map<string, (number | undefined)[]>;

async function measureAll(
  subjects: readonly Subject[],
  role: Role,
  stage: Stage,
  plan: Plan,
): Promise<Rows> {
  const rows: Rows = new Map();
  for (const [column, { name, program }] of subjects.entries()) {
    process.stderr.write(`${name} as a ${role}…\n`);
    try {
      for await (const [label, value] of measure(program, role, stage, plan)) {
        const row = rows.get(label) ?? [];
        row[column] = value;
        rows.set(label, row);
      }
    } catch (error) {
      process.stderr.write(`${name} failed: ${(error as Error).message}\n`);
      process.exitCode = 1;
    }
  }
  return rows;
}

function print(title: string, others: readonly Subject[], rows: Rows): void {
  const head = [title, "Patina", ...others.flatMap(({ name }) => [name, "ratio"])];
  const cells = [...rows].map(([label, [own, other]]) => {
    const ratio = own && other ? (own / other).toFixed(2) : "";
    return [label, shown(own), ...others.flatMap(() => [shown(other), ratio])];
  });
  const alignments = head.map((_, i) => (i === 0 ? "left" : "right"));
  process.stdout.write(`${formatTable([head, ...cells], alignments).join("\n")}\n\n`);
}

function shown(value: number | undefined): string {
  return value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "";
}
