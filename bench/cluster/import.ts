/** `npm run bench import`: how long a CSV file takes to be on three nodes, and what the importer uses. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatBytes, formatCount } from "../../runtime/cli/common/format.ts";
import { OwnCluster, untilStatus } from "../common/cluster-own.ts";

const usage = `npm run bench import -- [--rows N] [--no-key]
  --rows    default 1,000,000
  --no-key  a file without an id, so that the importer keeps a journal
`;

/** Loaded into the importer, to report its own use when it ends. */
const report = `data:text/javascript,process.on("exit",()=>console.log(JSON.stringify(process.resourceUsage())))`;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "1000000" },
      "no-key": { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return;
  }
  const rows = Number(values.rows);
  await using cluster = await OwnCluster.make(3);
  const file = join(cluster.dir, "people.csv");
  writePeople(file, rows, values["no-key"] ? "number" : "id");
  const program = await cluster.build();
  await cluster.form();
  const [beganMs, cpuBefore] = [performance.now(), cluster.cpu()];
  const seconds = (): string => ((performance.now() - beganMs) / 1000).toFixed(1);
  const words = ["import", file, "--create", "--quiet", "--api-addr", cluster.node(0).api];
  const importer = spawn(process.execPath, ["--import", report, program, ...words], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, XDG_STATE_HOME: cluster.dir },
  });
  const [output, [code]] = await Promise.all([importer.stdout.toArray(), once(importer, "exit")]);
  if (code !== 0) throw new Error(`the importer ended with ${code}`);
  const onOne = seconds();
  for (const i of [0, 1, 2]) await untilStatus(cluster.node(i), ({ db }) => db.rows >= rows);
  const use = JSON.parse(output.join("").trim().split("\n").at(-1) ?? "") as NodeJS.ResourceUsage;
  const cpu = (use.userCPUTime + use.systemCPUTime) / 1e6;
  process.stdout.write(
    `${formatCount(rows)} rows of 5 columns, ${formatBytes(statSync(file).size)}\n` +
      `on one node after ${onOne} s, on all three after ${seconds()} s\n` +
      `importer: ${cpu.toFixed(1)} s of CPU, at most ${formatBytes(use.maxRSS * 1024)}\n` +
      `nodes: ${(cluster.cpu() - cpuBefore).toFixed(1)} s of CPU together\n`,
  );
}

function writePeople(file: string, rows: number, first: string): void {
  let text = `${first},name,city,balance,joined\n`;
  for (let i = 1; i <= rows; i++) {
    text += `${i},Person ${i},City ${i % 1000},${(i % 99_991) / 100},2024-0${1 + (i % 9)}-1${i % 10}\n`;
    if (i % 10_000 !== 0 && i < rows) continue;
    appendFileSync(file, text);
    text = "";
  }
}
