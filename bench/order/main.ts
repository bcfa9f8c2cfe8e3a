/** `npm run bench order`: how many states real nodes show that the writing node never had. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { UdpNetwork } from "../../runtime/lab/cluster/udp-network.ts";
import { benchSchema } from "../common/cluster-driver.ts";
import { has } from "../common/installed.ts";
import { corrosion, patina, type RealNode, type System } from "../world/systems.ts";
import { measure, phases, warmUp } from "./phases.ts";
import { orderSchema } from "./script.ts";

const usage = `usage: npm run bench order -- [OPTION…]
  --checkout DIR  also measures this checkout of another release; its packages must be installed
  --only NAME     patina, checkout or, with corrosion on the PATH, corrosion-plumtree or corrosion-default
`;

const regions = ["iad", "iad", "iad"];
const schema = benchSchema + orderSchema;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: { checkout: { type: "string" }, only: { type: "string" }, help: { type: "boolean" } },
  });
  if (values.help === true) return void process.stdout.write(usage);
  const systems = systemsWith(values.checkout);
  if (values.only !== undefined && !systems.has(values.only)) {
    const message = `--only takes ${[...systems.keys()].join(", ")}`;
    throw Object.assign(new Error(message), { code: "ERR_PARSE_ARGS" });
  }
  using dir = mkdtempDisposableSync(join(tmpdir(), "patina-order-"));
  printRow("", "phase", ["states seen", "never existed", "no instance", "blank row"]);
  for (const [name, system] of systems)
    if ((values.only ?? name) === name) await runPhases(name, system, join(dir.path, name));
}

function systemsWith(checkout: string | undefined): Map<string, System> {
  const from = (root: string): System => patina(resolve(root, "runtime/cli/main.ts"), schema);
  const systems = new Map([["patina", from(join(import.meta.dirname, "../.."))]]);
  if (checkout !== undefined) systems.set("checkout", from(checkout));
  if (has("corrosion"))
    for (const mode of ["plumtree", "default"] as const)
      systems.set(`corrosion-${mode}`, corrosion(mode, schema));
  return systems;
}

async function runPhases(name: string, system: System, dir: string): Promise<void> {
  const network = await UdpNetwork.open(regions.length, "order");
  const nodes: RealNode[] = [];
  try {
    const start = await system(dir, regions, network);
    for (const i of regions.keys()) nodes.push(await start(i));
    await measure(warmUp, nodes, network);
    for (const phase of phases) {
      const { seen, neverExisted, noInstance, blankRow } = await measure(phase, nodes, network);
      printRow(name, phase.name, [seen, neverExisted, noInstance, blankRow].map(String));
    }
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
    await network.close();
  }
}

function printRow(system: string, phase: string, cells: readonly string[]): void {
  console.log(
    system.padEnd(20) + phase.padEnd(8) + cells.map((cell) => cell.padStart(15)).join(""),
  );
}
