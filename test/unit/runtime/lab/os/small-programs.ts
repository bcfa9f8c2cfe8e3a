/** Writes a small program into a folder, and runs it on a simulated machine. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { onTestFinished } from "vitest";
import type { ProcessOptions } from "../../../../../runtime/lab/os/kernel/process.ts";
import { Simulation } from "../../../../../runtime/lab/os/simulation.ts";
import { allowAwait } from "../../../../../runtime/lab/run/allow-await.ts";
import { createRng } from "../../../../../sim/kernel/rng.ts";
import { Cuts } from "../../../../../sim/network/cuts.ts";
import { createLatencyModel } from "../../../../../sim/network/latency.ts";

export function folderWith(files: Record<string, string>): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "patina-program-")));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ "package.json": '{"type": "module"}', ...files })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

export interface Outcome {
  readonly stdout: string;
  readonly stderr: string;
  /** The exit code, or the signal; undefined if the first process has not ended. */
  readonly status: number | string | undefined;
  readonly fingerprint: string;
}

interface Options extends Partial<ProcessOptions> {
  readonly seed?: string;
  /** The machines on which it runs. */
  readonly hosts?: readonly string[];
}

/** Runs `main.js`, by default as a user's program, until nothing is left to do. */
export function simulate(
  folder: string,
  { seed = "1", hosts = ["a"], ...more }: Options = {},
): Promise<Outcome> {
  return allowAwait(() => {
    const latency = createLatencyModel({ min: 1, max: 1 }, () => 0);
    const simulation = new Simulation(createRng(seed), { cuts: new Cuts(), latency, loss: 0 });
    const printed = { stdout: "", stderr: "" };
    const print = (descriptor: number, text: string) =>
      void (printed[descriptor === 1 ? "stdout" : "stderr"] += text);
    const options = { args: [], env: {}, cwd: "/tmp", print, program: { name: "main" }, ...more };
    const script = pathToFileURL(join(folder, "main.js"));
    try {
      const [first] = hosts.map((name) =>
        simulation.spawn(simulation.addMachine(name), script, options),
      );
      // Not for ever, since a timer without a reference may repeat.
      simulation.run(30 * 86_400e6);
      const status = first?.status?.code ?? first?.status?.signal ?? undefined;
      return { ...printed, status, fingerprint: simulation.scheduler.fingerprint };
    } finally {
      simulation.close();
    }
  });
}
