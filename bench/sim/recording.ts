/** What recording costs `patina run`, with clients that never pause: `npm run bench recording [ROUNDS]`. */
import { spawnSync } from "node:child_process";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withScratchFolder } from "../../runtime/cli/common/scratch-folder.ts";
import type { RunResult } from "../../sim/measure/result.ts";
import { buildProgram } from "../common/programs.ts";

const durationMs = 3000;
const raft = JSON.stringify(join(import.meta.dirname, "../../experiments/examples/raft.ts"));

/** The relay does nothing but pass messages, so recording has its largest share there. */
const modules = {
  raft: `import raft from ${raft};
    export default { ...raft, workload: { name: "kv", clients: 4, pauseMs: 1 } };`,
  relay: `let last = 0;
    export default {
      workload: { name: "unique-ids", clients: 16, pauseMs: 1 },
      protocol: (node) => ({
        answer: () => 3 * ++last + node.n,
        async request() {
          const reply = await node.call((node.n + 1) % 3, { kind: "next" });
          return reply.ok ? reply.value : reply;
        },
      }),
    };`,
};

/** Returns the number of calls that succeeded. */
function measure(program: string, use: string, recordFlag: string): number {
  const words = [
    "run",
    "--use",
    use,
    "--seed=1",
    "--set=faults=[]",
    `--set=durationMs=${durationMs}`,
  ];
  const { stdout, stderr } = spawnSync(
    process.execPath,
    [program, ...words, recordFlag, "--json"],
    { encoding: "utf8" },
  );
  if (stdout === "") throw new Error(stderr);
  return (JSON.parse(stdout) as RunResult).calls?.ok ?? 0;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

function rateText(counts: readonly number[]): string {
  const rate = (count: number): string => ((1000 * count) / durationMs).toFixed(0);
  return `${rate(sum(counts) / counts.length)} (${rate(Math.min(...counts))} to ${rate(Math.max(...counts))})`;
}

export async function run(args: readonly string[]): Promise<void> {
  const rounds = Number(args[0] ?? 4);
  if (!(rounds >= 1)) return console.log("usage: npm run bench recording [ROUNDS]    default 4");
  await withScratchFolder(tmpdir(), async (folder) => {
    const program = await buildProgram(folder);
    const dir = join(folder, "recording");
    console.log("| 3 nodes | calls/s, not recorded | calls/s, recorded | cost | bytes a call |");
    console.log("| --- | ---: | ---: | ---: | ---: |");
    for (const [name, text] of Object.entries(modules)) {
      const use = join(folder, `${name}.ts`);
      writeFileSync(use, text);
      const plain: number[] = [];
      const recorded: number[] = [];
      let bytes = 0;
      for (let round = 0; round < rounds; round++) {
        // The order alternates, so that a machine that warms up favours neither.
        if (round % 2 === 0) plain.push(measure(program, use, "--no-record"));
        recorded.push(measure(program, use, `--record=${dir}`));
        if (round % 2 === 1) plain.push(measure(program, use, "--no-record"));
        bytes += sum(readdirSync(dir).map((file) => statSync(join(dir, file)).size));
        rmSync(dir, { recursive: true });
      }
      const cost = `${(100 * (1 - sum(recorded) / sum(plain))).toFixed(1)} %`;
      const cells = [
        name,
        rateText(plain),
        rateText(recorded),
        cost,
        Math.round(bytes / sum(recorded)),
      ];
      console.log(`| ${cells.join(" | ")} |`);
    }
  });
}
