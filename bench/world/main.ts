/** `npm run bench world`: how long a write takes to reach every node of a cluster that spans the world. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { regionNames } from "../../sim/network/regions.ts";
import { buildProgram } from "../common/programs.ts";
import { has } from "../common/installed.ts";
import { delayMs, living, type Measured, type Phase, phases, type Plan, writesOf } from "./plan.ts";
import { RealWorld } from "./real.ts";
import { simulate } from "./simulated.ts";
import { corrosion, patina } from "./systems.ts";
import { measureOutages } from "./outages.ts";

const usage = `usage: npm run bench world -- [OPTION…]
  --nodes N       default 16
  --regions LIST  airport codes, which the nodes take in turn; a single one means plain loopback
  --mbits N       the bandwidth of each link; default 1000
  --rate N        small writes a second; default 10
  --seconds N     the length of a phase; default 30
  --warm-up N     seconds of writes before the first phase; default 45
  --starts N      how many clusters of each system are measured; default 1
  --phases LIST   of ${Object.keys(phases).join(", ")}; default all
  --systems LIST  of simulator, patina and, with corrosion on the PATH, corrosion-plumtree, corrosion-default; default all
  --outages LIST  of the profiles lan and wan: measures instead how soon Patina's catalog drops unreachable hosts
`;

export async function run(args: readonly string[]): Promise<void> {
  const options = readOptions(args);
  if (options === null) return void process.stdout.write(usage);
  const { plan, chosen, systems, starts, profiles } = options;
  using dir = mkdtempDisposableSync(join(tmpdir(), "patina-world-"));
  if (profiles.length > 0) {
    const program = await buildProgram(join(dir.path, "program"));
    for (const profile of profiles) {
      console.log(`profile ${profile}`);
      const system = patina(program, "", { "catalog.enabled": true, "gossip.profile": profile });
      await measureOutages(plan, system, join(dir.path, profile));
    }
    return;
  }
  printRow("", "phase", ["direct ms", "median ms", "p99 ms", "bytes", "CPU ms", "large ms"]);
  for (const name of systems) {
    if (name === "simulator") {
      for (let start = 0; start < starts; start++)
        for (const [label, phase] of chosen)
          printRow(name, label, figures(plan, phase, simulate(plan, phase, `${start}`)));
      continue;
    }
    const system =
      name === "patina"
        ? patina(await buildProgram(join(dir.path, "program")))
        : corrosion(name === "corrosion-plumtree" ? "plumtree" : "default");
    for (let start = 0; start < starts; start++) {
      await using world = new RealWorld(plan);
      await world.start(system, join(dir.path, `${name}${start}`));
      printRow(name, "start", ["", "", "", "", rank(world.startCpuMs, 0.5)]);
      for (const [label, phase] of chosen)
        printRow(name, label, figures(plan, phase, await world.measure(phase)));
    }
  }
  console.log(
    "Bytes and CPU are for one node and one small write; with a large write, for one node and the whole phase.",
  );
}

/** Null for `--help`. */
function readOptions(args: readonly string[]) {
  const systems = [
    "simulator",
    "patina",
    ...(has("corrosion") ? ["corrosion-plumtree", "corrosion-default"] : []),
  ];
  const text = (initial: string) => ({ type: "string", default: initial }) as const;
  const { values } = parseArgs({
    args: [...args],
    options: {
      nodes: text("16"),
      regions: text("iad,ams,sjc,sin,gru,nrt,fra,syd"),
      mbits: text("1000"),
      rate: text("10"),
      seconds: text("30"),
      "warm-up": text("45"),
      starts: text("1"),
      phases: text(Object.keys(phases).join()),
      systems: text(systems.join()),
      outages: text(""),
      help: { type: "boolean" },
    },
  });
  if (values.help === true) return null;
  type Name = Exclude<keyof typeof values, "help">;
  const refuse = (message: string): never => {
    throw Object.assign(new Error(message), { code: "ERR_PARSE_ARGS" });
  };
  const number = (name: Name, least = 1): number =>
    /^\d+$/.test(values[name]) && Number(values[name]) >= least
      ? Number(values[name])
      : refuse(`--${name} must be an integer of at least ${least}`);
  const list = (name: Name, known: readonly string[]): string[] =>
    values[name]
      .split(",")
      .map((one) =>
        known.includes(one) ? one : refuse(`--${name} takes ${known.join(", ")}, not "${one}"`),
      );
  const regions = list("regions", regionNames);
  const plan: Plan = {
    regions: Array.from(
      { length: number("nodes", 4) },
      (_, i) => regions[i % regions.length] as string,
    ),
    bytesPerSec: number("mbits") * 125_000,
    perSecond: number("rate"),
    seconds: number("seconds"),
    warmUpSeconds: number("warm-up"),
  };
  const labels = list("phases", Object.keys(phases));
  const applies = ({ loss, isCut }: Phase): boolean =>
    new Set(plan.regions).size > 1 || (loss ?? isCut) === undefined;
  const chosen = Object.entries(phases).filter(
    ([label, phase]) => labels.includes(label) && applies(phase),
  );
  const profiles = values.outages === "" ? [] : list("outages", ["lan", "wan"]);
  return { plan, chosen, profiles, systems: list("systems", systems), starts: number("starts") };
}

function figures(
  plan: Plan,
  phase: Phase,
  { ms, largeMs, bytes, cpuMs = Number.NaN }: Measured,
): string[] {
  const nodes = living(plan, phase);
  const direct = writesOf(plan, phase).map(({ node }) =>
    Math.max(...nodes.map((to) => delayMs(plan, node, to))),
  );
  const each = (total: number, digits: number): string =>
    Number.isNaN(total)
      ? ""
      : (total / (largeMs === undefined ? nodes.length * ms.length : nodes.length - 1)).toFixed(
          digits,
        );
  return [
    rank(direct, 0.5),
    rank(ms, 0.5),
    rank(ms, 0.99),
    each(bytes, 0),
    each(cpuMs, 1),
    largeMs?.toFixed(0) ?? "",
  ];
}

/** The nearest rank, since a value may be infinite. */
function rank(values: readonly number[], share: number): string {
  return values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1]?.toFixed(0) ?? "";
}

function printRow(system: string, phase: string, cells: readonly string[]): void {
  console.log(
    system.padEnd(20) + phase.padEnd(6) + cells.map((cell) => cell.padStart(11)).join(""),
  );
}
