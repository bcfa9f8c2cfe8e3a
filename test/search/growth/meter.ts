/** Counts the work of all simulated nodes. Unlike time, the counts are the same on every machine and in every run. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { Session } from "node:inspector";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { programFolder } from "../../../runtime/base/program-folder.ts";
import { compiledSuffix } from "../../../runtime/lab/os/program/compile.ts";
import type { Simulation } from "../../../runtime/lab/os/simulation.ts";

/** Steps of SQLite's virtual machine, blocks of the nodes' JavaScript, and bytes between hosts. */
export const units = ["steps", "blocks", "bytes"] as const;
export type Unit = (typeof units)[number];

export interface Count {
  readonly amount: number;
  /** The statement or function that has the largest share; empty if that is not known. */
  readonly dearest: string;
}

export type Work = Readonly<Record<Unit, Count>>;

/** Make it before the first simulation of the process, or V8 does not count the blocks of files that it has compiled. */
export class Meter {
  readonly #session = new Session();
  readonly #steps = loadStepCounter();
  #bytes = 0;

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  }

  watch({ scheduler }: Simulation): void {
    const record = scheduler.record.bind(scheduler);
    scheduler.record = (data) => {
      if (typeof data !== "string") this.#bytes += data.length;
      record(data);
    };
  }

  /** The work since the last call. */
  take(): Work {
    const [, steps, statement = ""] = /^(\d+) (.*)/s.exec(this.#steps.get() as string) ?? [];
    const bytes = { amount: this.#bytes, dearest: "" };
    this.#bytes = 0;
    const dearest = statement.replaceAll(/\s+/g, " ");
    return { steps: { amount: Number(steps), dearest }, blocks: this.#blocks(), bytes };
  }

  #blocks(): Count {
    let [amount, most, dearest] = [0, 0, ""];
    this.#session.post("Profiler.takePreciseCoverage", (_error, { result }) => {
      for (const { url, functions } of result.filter((one) => one.url.endsWith(compiledSuffix))) {
        for (const { functionName, ranges } of functions) {
          const blocks = ranges.reduce((sum, { count }) => sum + count, 0);
          amount += blocks;
          if (blocks <= most) continue;
          const file = url.slice(
            url.indexOf(programFolder) + programFolder.length,
            -compiledSuffix.length,
          );
          [most, dearest] = [blocks, `${functionName || "a function"} in ${file}`];
        }
      }
    });
    return { amount, dearest };
  }
}

function loadStepCounter(): Database.Statement {
  const folder = mkdtempSync(join(tmpdir(), "patina-steps-"));
  try {
    const library = join(folder, "steps.so");
    const headers = join(programFolder, "node_modules/better-sqlite3/deps/sqlite3");
    const source = join(import.meta.dirname, "sqlite-steps.c");
    execFileSync("cc", ["-shared", "-fPIC", "-O2", "-I", headers, "-o", library, source]);
    return new Database(":memory:").loadExtension(library).prepare("SELECT take_steps()").pluck();
  } finally {
    rmSync(folder, { recursive: true });
  }
}
