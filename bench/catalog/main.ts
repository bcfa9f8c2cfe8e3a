/** `npm run bench catalog`: service discovery on three nodes, and then on three Consul servers if `consul` is installed. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { blocking, checks, killed, scale } from "./alone.ts";
import { dns, type Figure, health, type Plan, twoDown, watch } from "./compared.ts";
import { ConsulFleet, type Fleet, PatinaFleet } from "./fleets.ts";
import { run as runRoutes } from "./routes/main.ts";

const usage = `usage: npm run bench catalog -- [PART…] [--seconds N] [--no-consul]
       npm run bench catalog -- routes [--help]

  dns          answers with 10 A and 10 SRV records, using dnsperf
  health       health/service, using wrk
  watch        from a registration to a watcher on another node
  blocking     10,000 blocking queries on one node (Patina only)
  checks       the latency of queries with and without 1,000 checks (Patina only)
  killed       from a node's being declared down until it is out of DNS (Patina only)
  two-down     what works on the third node while two are down
  scale        time and memory at 10,000 and 100,000 instances (Patina only)
  --seconds N  how long each load lasts (default 3)
  --no-consul  leave Consul out even if it is installed

routes is a benchmark of its own: one host of a fleet of 800, beside the last release and Corrosion.
`;

type Parts<Of> = Readonly<Record<string, (fleet: Of, plan: Plan) => Promise<Figure[]>>>;

// In this order, because the last ones kill nodes.
const ofConsul: Parts<Fleet> = { dns, health, watch, "two-down": twoDown };
const ofPatina: Parts<PatinaFleet> = { dns, health, watch, blocking, checks, killed, ...ofConsul };
const programs: Readonly<Record<string, string>> = { dns: "dnsperf", health: "wrk" };

export async function run(args: readonly string[]): Promise<void> {
  if (args[0] === "routes") return await runRoutes(args.slice(1));
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      seconds: { type: "string", default: "3" },
      "no-consul": { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const known = [...Object.keys(ofPatina), "scale"];
  const isKnown = positionals.every((part) => known.includes(part));
  if (values.help || !isKnown || !/^[1-9]\d*$/.test(values.seconds)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const parts = (positionals.length === 0 ? known : positionals).filter((part) => {
    const program = programs[part];
    return program === undefined || isInstalled(program, part);
  });
  const dir = mkdtempSync(join(tmpdir(), "patina-bench-"));
  const plan = { seconds: Number(values.seconds), dir };
  try {
    const own = await measure("Patina", () => PatinaFleet.make(dir, 3), ofPatina, parts, plan);
    if (parts.includes("scale")) own.push(...(await shown("Patina: scale", scale(plan))));
    const other =
      !values["no-consul"] && isInstalled("consul", "Consul")
        ? await measure("Consul", () => ConsulFleet.make(dir), ofConsul, parts, plan)
        : [];
    const theirs = new Map(other.map(([label, value]) => [label, value]));
    const rows = own.map(([label, value, aim = ""]) => [
      label,
      value,
      theirs.get(label) ?? "",
      aim,
    ]);
    const head = ["", "Patina", other.length > 0 ? "Consul" : "", "aim"];
    const lines = formatTable([head, ...rows], ["left", "right", "right", "right"]);
    process.stdout.write(`${lines.join("\n")}\n`);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** The systems run one after the other, so that they do not compete for the cores. */
async function measure<Of extends Fleet>(
  system: string,
  make: () => Promise<Of>,
  all: Parts<Of>,
  names: readonly string[],
  plan: Plan,
): Promise<Figure[]> {
  const parts = Object.entries(all).filter(([name]) => names.includes(name));
  if (parts.length === 0) return [];
  process.stderr.write(`${system}: three nodes, 1,000 instances…\n`);
  const fleet = await make();
  try {
    await fleet.start();
    await fleet.fill();
    const figures: Figure[] = [];
    for (const [name, part] of parts)
      figures.push(...(await shown(`${system}: ${name}`, part(fleet, plan))));
    return figures;
  } finally {
    await fleet.dispose();
  }
}

/** Prints a part's figures as progress, so that they survive a later failure. */
export async function shown(title: string, part: Promise<Figure[]>): Promise<Figure[]> {
  process.stderr.write(`${title}…\n`);
  const figures = await part;
  for (const [label, value] of figures) process.stderr.write(`  ${label}: ${value}\n`);
  return figures;
}

export function isInstalled(program: string, what: string): boolean {
  if (spawnSync(program, ["-h"], { stdio: "ignore" }).error === undefined) return true;
  process.stderr.write(`skipping ${what}: ${program} is not installed\n`);
  return false;
}
