/**
 * `npm run bench storm`: how a fleet of real nodes on one machine recovers when all start at once, when a fifth restart,
 * and when all were paused; and what a lone write costs it. Linux only.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type NodePlan, writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { benchSchema } from "../common/cluster-driver.ts";
import { cpuOfTree } from "../common/process-use.ts";

const usage = "npm run bench storm -- [--nodes 48] [--program dist/runtime/cli/main.js] [--keep]";
/** The fleet is calm when it uses less than this share of the machine, and every node sees all others alive. */
const calmShare = 0.7;
const sampleMs = 5000;
const giveUpMs = 180_000;
const pauseMs = 30_000;
const loneWrites = 20;

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      nodes: { type: "string", default: "48" },
      program: { type: "string" },
      keep: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help === true || !(Number(values.nodes) >= 5)) return void print(usage);
  const dir = mkdtempSync(join(tmpdir(), "patina-storm-"));
  const names = Array.from({ length: Number(values.nodes) }, (_, n) => `n${n}`);
  const fleet = new Fleet(await writeCluster({ dir, names, schema: benchSchema }), values.program);
  try {
    await fleet.recover("all start at once", () => fleet.start());
    await fleet.measureWrites();
    await fleet.kill(Math.floor(names.length / 5));
    await fleet.recover("they restart together", () => fleet.start());
    for (const node of fleet.nodes) node.poke("SIGSTOP");
    await sleep(pauseMs);
    await fleet.recover("all were paused", () =>
      fleet.nodes.forEach((node) => node.poke("SIGCONT")),
    );
  } finally {
    await Promise.all(fleet.nodes.map((node) => node.end("SIGKILL")));
    if (values.keep === true) print(`the logs are in ${dir}`);
    else rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

class Fleet {
  readonly nodes: NodeProcess[] = [];
  readonly #plans: readonly NodePlan[];
  readonly #program: string | undefined;
  #rows = 0;

  constructor(plans: readonly NodePlan[], program: string | undefined) {
    this.#plans = plans;
    this.#program = program;
  }

  /** Starts the nodes that are not running. */
  async start(): Promise<void> {
    const starts = this.#plans.slice(this.nodes.length).map(({ name, configFile }) =>
      NodeProcess.start({
        name,
        configFile,
        logFile: `${configFile}.log`,
        program: this.#program,
      }),
    );
    this.nodes.push(...(await Promise.all(starts)));
  }

  async kill(count: number): Promise<void> {
    const [before, begunMs] = [this.#deaths(), performance.now()];
    await Promise.all(this.nodes.splice(-count).map((node) => node.end("SIGKILL")));
    const all = before + count * this.nodes.length;
    while (this.#deaths() < all && performance.now() - begunMs < giveUpMs) await sleep(500);
    print(`${count} killed: known to all after ${secondsSince(begunMs)} s`);
    for (let i = 0; i < 50; i++) await this.#write(0, "");
  }

  async recover(what: string, event: () => unknown): Promise<void> {
    const [before, begunMs] = [this.#deaths(), performance.now()];
    await event();
    const upSeconds = secondsSince(begunMs);
    const shares: number[] = [];
    let isCalm = false;
    while (!isCalm && performance.now() - begunMs < giveUpMs) {
      const { cpuMs, ms } = await this.#use(() => sleep(sampleMs));
      const share = (cpuMs * this.nodes.length) / ms / availableParallelism();
      shares.push(Math.round(share * 100));
      isCalm = share < calmShare && (await this.#agrees());
    }
    print(
      `${what}: running after ${upSeconds} s, ${isCalm ? "" : "not "}calm after ${secondsSince(begunMs)} s, ` +
        `${this.#deaths() - before} reports of a death; load ${shares.join(" ")} %`,
    );
  }

  async measureWrites(): Promise<void> {
    // Until all pairs have connected, and the broadcast tree has formed.
    for (let i = 0; i < this.nodes.length / 2; i++)
      await Promise.all([this.#write(i % 4, ""), sleep(1000)]);
    await sleep(15_000);
    const idle = await this.#use(() => sleep(10_000));
    print(`idle: ${((100 * idle.cpuMs) / idle.ms).toFixed(2)} % of a core at each node`);
    for (const query of ["", "?wait=1"]) {
      const tookMs: number[] = [];
      const { cpuMs, ms } = await this.#use(async () => {
        for (let i = 0; i < loneWrites; i++) {
          tookMs.push(await this.#write(i % 4, query));
          await sleep(500);
        }
      });
      const eachMs = (cpuMs - (idle.cpuMs * ms) / idle.ms) / loneWrites;
      const medianMs = tookMs.sort((a, b) => a - b)[loneWrites / 2] as number;
      print(
        `a lone write${query}: answered after ${medianMs.toFixed(1)} ms, ${eachMs.toFixed(1)} ms of CPU at each node`,
      );
    }
  }

  /** @returns how long it took, in ms */
  async #write(node: number, query: string): Promise<number> {
    const begunMs = performance.now();
    await this.nodes[node]?.transact([`INSERT INTO bench (id) VALUES (${++this.#rows})`], query);
    return performance.now() - begunMs;
  }

  /** The CPU time of the average node during `work`. */
  async #use(work: () => Promise<void>): Promise<{ cpuMs: number; ms: number }> {
    const cpuMs = (): number => this.nodes.reduce((sum, { pid }) => sum + cpuOfTree(pid) * 1000, 0);
    const [before, begunMs] = [cpuMs(), performance.now()];
    await work();
    return { cpuMs: (cpuMs() - before) / this.nodes.length, ms: performance.now() - begunMs };
  }

  async #agrees(): Promise<boolean> {
    for (const { api } of this.nodes.toReversed()) {
      const status = await (await fetch(`${api}/v1/status`)).json();
      const { members, db } = status as { members: { alive: number }; db: { rows: number } };
      if (members.alive < this.nodes.length || db.rows < this.#rows) return false;
    }
    return true;
  }

  #deaths(): number {
    const logs = this.#plans.map(({ configFile }) =>
      readFileSync(`${configFile}.log`, { encoding: "utf8", flag: "a+" }),
    );
    return logs.join("").split("a member is down").length - 1;
  }
}

function secondsSince(ms: number): number {
  return Math.round((performance.now() - ms) / 1000);
}
