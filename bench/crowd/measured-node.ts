/** The one real node: started as a user starts it, but confined to a core. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import type { NodePlan } from "../../runtime/lab/cluster/cluster-files.ts";

export interface NodeOptions {
  /** The path of a package's `patina`. */
  readonly program: string;
  readonly plan: NodePlan;
  /** An empty folder, for the database, the log and the compile cache. */
  readonly dir: string;
  readonly seed: string;
  readonly core: number;
  readonly settings: readonly string[];
}

export class MeasuredNode {
  readonly dbPath: string;
  readonly #options: NodeOptions;
  #child: ChildProcess | null = null;
  #exited: Promise<null> = Promise.resolve(null);

  constructor(options: NodeOptions) {
    this.#options = options;
    this.dbPath = join(options.dir, "node.db");
  }

  get pid(): number {
    return this.#child?.pid as number;
  }

  async start(): Promise<void> {
    const { program, plan, dir, seed, core, settings } = this.#options;
    const words = [program, "agent", "-c", plan.configFile, "--json", "--until-stdin-ends"];
    for (const setting of [`db.path=${this.dbPath}`, `gossip.bootstrap=${seed}`, ...settings])
      words.push("--set", setting);
    const logFile = join(dir, "node.log");
    const log = openSync(logFile, "a");
    const child = spawn("taskset", ["-c", String(core), process.execPath, ...words], {
      stdio: ["pipe", "pipe", log],
      env: { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR: dir },
    });
    closeSync(log);
    this.#child = child;
    this.#exited = once(child, "exit").then(() => null);
    if ((await Promise.race([once(child.stdout as Readable, "data"), this.#exited])) === null)
      throw new Error(`the node did not start: ${readFileSync(logFile, "utf8").trim()}`);
  }

  async isReady(): Promise<boolean> {
    const response = await fetch(`http://${this.#options.plan.api}/readyz`);
    await response.arrayBuffer();
    return response.ok;
  }

  /** The bytes that the node has sent to its peers and received from them. */
  async traffic(): Promise<{ readonly sent: number; readonly received: number }> {
    const metrics = await (await fetch(`http://${this.#options.plan.api}/metrics`)).text();
    const bytes = (direction: string): number =>
      Number(
        new RegExp(`^patina_transport_${direction}_bytes_total (\\S+)`, "m").exec(metrics)?.[1],
      );
    return { sent: bytes("sent"), received: bytes("received") };
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#child?.kill(signal);
    await this.#exited;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop("SIGKILL");
  }
}
