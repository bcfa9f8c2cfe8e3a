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
import { startCorrosion } from "../common/corrosion.ts";
import { cpuOfTree } from "../common/process-use.ts";
import { buildProgram } from "../common/programs.ts";

const usage = "npm run bench storm -- [--nodes 48] [--program PATH] [--corrosion] [--keep]";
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
      corrosion: { type: "boolean" },
      keep: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help === true || !(Number(values.nodes) >= 5)) return void print(usage);
  const dir = mkdtempSync(join(tmpdir(), "patina-storm-"));
  const names = Array.from({ length: Number(values.nodes) }, (_, n) => `n${n}`);
  const plans = await writeCluster({ dir, names, schema: benchSchema });
  const system =
    values.corrosion === true
      ? corrosion(plans)
      : patina(values.program ?? (await buildProgram(join(dir, "program"))));
  const fleet = new Fleet(plans, system);
  try {
    await fleet.recover("all start at once", () => fleet.start());
    await fleet.measureWrites();
    await fleet.kill(Math.floor(names.length / 5));
    await fleet.recover("they restart together", () => fleet.start());
    for (const node of fleet.nodes) process.kill(node.pid, "SIGSTOP");
    await sleep(pauseMs);
    await fleet.recover("all were paused", () =>
      fleet.nodes.forEach((node) => process.kill(node.pid, "SIGCONT")),
    );
  } finally {
    await Promise.all(fleet.nodes.map((node) => node.stop()));
    if (values.keep === true) print(`the logs are in ${dir}`);
    else rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

interface Running {
  readonly pid: number;
  readonly api: string;
  readonly stop: () => Promise<unknown>;
}

/** A system under test. Each node logs to its database's path with `.node.log`. */
interface System {
  start(plan: NodePlan): Promise<Running>;
  /** What its log says of a death. */
  readonly death: string;
  /** The query strings of the writes to measure. */
  readonly writes: readonly string[];
  /** How many members the node takes for alive, itself included. */
  alive(node: Running, log: string): Promise<number> | number;
}

function patina(program: string): System {
  return {
    async start({ name, configFile, dbPath }) {
      const node = await NodeProcess.start({
        name,
        configFile,
        logFile: `${dbPath}.node.log`,
        program,
      });
      return { pid: node.pid, api: node.api, stop: () => node.end("SIGKILL") };
    },
    death: "a member is down",
    writes: ["", "?wait=1"],
    async alive({ api }) {
      const status = (await (await fetch(`${api}/v1/status`)).json()) as {
        members: { alive: number };
      };
      return status.members.alive;
    },
  };
}

function corrosion(plans: readonly NodePlan[]): System {
  const seeds = plans.slice(0, 2).map(({ gossip }) => gossip);
  return {
    start: ({ dbPath, gossip }) => startCorrosion(`${dbPath}.node`, seeds, gossip),
    death: "Member Down",
    writes: [""],
    alive(_, log) {
      const reports = log.matchAll(/Member (Up|Down) .*?addr: (\S+)/g);
      const states = new Map(reports.map(([, state, address]) => [address, state]));
      return 1 + [...states.values()].filter((state) => state === "Up").length;
    },
  };
}

async function post({ api }: Running, path: string, body: unknown): Promise<string> {
  const headers = { "content-type": "application/json" };
  return await (
    await fetch(api + path, { method: "POST", headers, body: JSON.stringify(body) })
  ).text();
}

class Fleet {
  readonly nodes: Running[] = [];
  readonly #plans: readonly NodePlan[];
  readonly #system: System;
  #rows = 0;

  constructor(plans: readonly NodePlan[], system: System) {
    this.#plans = plans;
    this.#system = system;
  }

  /** Starts the nodes that are not running. */
  async start(): Promise<void> {
    const starts = this.#plans.slice(this.nodes.length).map((plan) => this.#system.start(plan));
    this.nodes.push(...(await Promise.all(starts)));
  }

  async kill(count: number): Promise<void> {
    const [before, begunMs] = [this.#deaths(), performance.now()];
    await Promise.all(this.nodes.splice(-count).map((node) => node.stop()));
    const all = before + count * this.nodes.length;
    while (this.#deaths() < all && performance.now() - begunMs < giveUpMs) await sleep(500);
    const known = this.#deaths() < all ? "not known" : "known";
    print(`${count} killed: ${known} to all after ${secondsSince(begunMs)} s`);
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
    for (const query of this.#system.writes) {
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
    await post(this.nodes[node] as Running, `/v1/transactions${query}`, [
      `INSERT INTO bench (id) VALUES (${++this.#rows})`,
    ]);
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
    const logs = this.#logs();
    for (const [n, node] of [...this.nodes.entries()].reverse()) {
      if ((await this.#system.alive(node, logs[n] ?? "")) < this.nodes.length) return false;
      const answer = await post(node, "/v1/queries", "SELECT count(*) FROM bench");
      if (!answer.includes(`[${this.#rows}]`)) return false;
    }
    return true;
  }

  #logs(): string[] {
    return this.#plans.map(({ dbPath }) =>
      readFileSync(`${dbPath}.node.log`, { encoding: "utf8", flag: "a+" }),
    );
  }

  #deaths(): number {
    return this.#logs().join("").split(this.#system.death).length - 1;
  }
}

function secondsSince(ms: number): number {
  return Math.round((performance.now() - ms) / 1000);
}
