/** A node of an installed package, with the catalog and DNS, and otherwise with the default settings. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, globSync, openSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { type NodePlan, writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { until } from "../../../runtime/lab/cluster/until.ts";
import { benchSchema } from "../../common/cluster-driver.ts";
import { Server } from "../fleets.ts";
import { valueOf } from "./api.ts";

const startTimeoutMs = 600_000;

export class PatinaHost {
  readonly #program: string;
  readonly #plan: NodePlan;
  readonly #server: Server;
  #child: ChildProcess | null = null;

  private constructor(program: string, plan: NodePlan, server: Server) {
    this.#program = program;
    this.#plan = plan;
    this.#server = server;
  }

  /** Writes the files of a cluster of two, but starts neither node. */
  static async pair(program: string, dir: string): Promise<[PatinaHost, PatinaHost]> {
    const plans = await writeCluster({ dir, names: ["writer", "measured"], schema: benchSchema });
    const servers = await Server.onFreePorts(plans.length);
    const host = (i: number): PatinaHost =>
      new PatinaHost(program, plans[i] as NodePlan, servers[i] as Server);
    return [host(0), host(1)];
  }

  get api(): string {
    return `http://${this.#plan.api}`;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get #logFile(): string {
    return `${this.#plan.configFile}.log`;
  }

  /** Returns at once. @param seed the host to join */
  start(seed?: PatinaHost): void {
    const { configFile } = this.#plan;
    const words = [this.#program, "agent", "-c", configFile, "--until-stdin-ends"];
    words.push("--set", `gossip.bootstrap=${seed === undefined ? "" : seed.#plan.gossip}`);
    words.push("--set", `catalog.dns_addr=127.0.0.1:${this.#server.dnsPort}`);
    const log = openSync(this.#logFile, "a");
    this.#child = spawn(process.execPath, words, {
      stdio: ["pipe", log, log],
      // The first node of each package fills a compile cache of its own.
      env: { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR: dirname(configFile) },
    });
    closeSync(log);
  }

  untilApiAnswers(): Promise<void> {
    return this.#until("the API to answer", () =>
      valueOf(this.api, "SELECT count(*) FROM catalog_nodes").then(
        () => true,
        () => false,
      ),
    );
  }

  untilDnsAnswers(service: string): Promise<void> {
    return this.#until(
      "DNS to answer",
      async () => (await this.#server.addresses(service)).length > 0,
    );
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.#child?.kill(signal) === true) await once(this.#child, "exit");
  }

  /** A subscription outlasts its client and a restart, and would weigh on the next measure. The node must be stopped. */
  discardSubscriptions(): void {
    for (const file of globSync(`${this.#plan.dbPath}-live*`)) rmSync(file, { recursive: true });
  }

  #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const holdsWhileRunning = (): Promise<boolean> => {
      if (this.#child?.exitCode === null && this.#child.signalCode === null) return holds();
      throw new Error(`a node has ended: ${readFileSync(this.#logFile, "utf8").trim()}`);
    };
    return until(what, holdsWhileRunning, { everyMs: 20, timeoutMs: startTimeoutMs });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop("SIGKILL");
  }
}
