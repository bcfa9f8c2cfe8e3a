/** Starts, signals and kills the nodes of `patina run`, each of which is a child process on this machine. */
import type { ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { getCompileCacheDir } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { address } from "../../../core/base/ids.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { spawnTied } from "../../base/process/spawn-tied.ts";
import { machineMs } from "../../base/process/clock.ts";
import { makeAuthority, makeNodeCertificate } from "../../engine/security/certificates.ts";
import { freePorts } from "../../lab/cluster/free-ports.ts";
import type { RealNodeOptions } from "../../lab/real/real-node.ts";
import type { RecordOptions } from "../../lab/real/recording.ts";
import { endedText, type Link, type Listener, type Order } from "../../lab/real/reports.ts";
import { CliError, exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";
import { maxLocalNodes } from "./command.ts";
import { nodeFolderMode } from "../../engine/store/file/private-files.ts";

const script = new URL("./protocol-process.ts", import.meta.url);

/** Creates the folder, and returns the path of node `n`'s disk in it. */
export function diskIn(dir: string, n: number): string {
  orUsageError(`--dir: cannot create ${dir}`, () =>
    mkdirSync(dir, { recursive: true, mode: nodeFolderMode }),
  );
  return join(dir, `n${n}.disk`);
}

export async function localLinks(
  use: string,
  scenario: Scenario,
  seed: string,
  dir: string,
  record: RecordOptions | null,
): Promise<Link[]> {
  const { length } = scenario.nodes;
  if (length > maxLocalNodes)
    throw usageError(`at most ${maxLocalNodes} nodes run on one machine, not ${length}`);
  const peers = (await freePorts(length)).map((port) => address(`127.0.0.1:${port}`));
  const nowMs = Date.now();
  const authority = await makeAuthority({ cluster: "run", nowMs });
  const all: RealNodeOptions[] = [];
  for (const n of peers.keys()) {
    const file = diskIn(dir, n);
    if (existsSync(file))
      throw usageError(`--dir: ${file} exists, and a run begins with empty disks`);
    const own = await makeNodeCertificate({
      authority,
      name: `n${n}`,
      hosts: ["127.0.0.1"],
      nowMs,
    });
    all.push({ n, peers, seed, scenario, file, record, tls: { ca: authority.cert, ...own } });
  }
  return all.map((options) => new ProcessLink(use, options, scenario.faults.length > 0));
}

class ProcessLink implements Link {
  readonly #use: string;
  readonly #options: RealNodeOptions;
  #listener: Listener = () => {};
  #child: ChildProcess | null = null;
  /** The next process, which has only loaded its code. Many bugs show only if a killed node restarts very quickly. */
  #spare: ChildProcess | null = null;
  /** Resolves when all processes that were killed have freed the port and the disk. */
  #freed: Promise<unknown> = Promise.resolve();

  constructor(use: string, options: RealNodeOptions, hasFaults: boolean) {
    this.#use = use;
    this.#options = options;
    if (hasFaults) this.#spare = this.#spawn();
  }

  open(listener: Listener): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#listener = (_atMs, [report]) => {
        if (report?.type === "failed") reject(new CliError(exitCodes.failure, report.text));
        if (report?.type !== "pong") return;
        this.#listener = listener;
        resolve();
      };
      this.order({ type: "ping" });
    });
  }

  order(order: Order): void {
    this.#child ??= this.#start();
    // A failure to send is followed by the process's exit, which is reported.
    this.#child.send(order, () => {});
  }

  signal(name: NodeJS.Signals): void {
    this.#child?.kill(name);
  }

  kill(losesDisk: boolean): void {
    const child = this.#child;
    this.#child = null;
    const exited = child?.kill("SIGKILL") && new Promise((resolve) => child.once("exit", resolve));
    this.#freed = this.#freed
      .then(() => exited)
      .then(() => {
        if (losesDisk)
          for (const end of ["", "-wal", "-journal"])
            rmSync(this.#options.file + end, { force: true });
      });
  }

  async close(): Promise<void> {
    this.#spare?.kill("SIGKILL");
    this.kill(false);
    await this.#freed;
  }

  #start(): ChildProcess {
    const child = this.#spare?.connected ? this.#spare : this.#spawn();
    this.#spare &&= this.#spawn();
    void this.#freed.then(() => child.send(this.#options, () => {}));
    return child;
  }

  #spawn(): ChildProcess {
    // What a module prints goes to standard error, so that it does not spoil --json.
    const child = spawnTied([process.execPath, fileURLToPath(script), this.#use], {
      stdio: ["ignore", 2, 2, "ipc"],
      env: { ...process.env, NODE_COMPILE_CACHE: getCompileCacheDir() },
      serialization: "advanced",
    });
    const hear: Listener = (...heard) => {
      if (child === this.#child) this.#listener(...heard);
    };
    const ended = (why: string): void =>
      hear(machineMs(), [{ type: "failed", text: endedText(this.#options.n, why) }]);
    child.on("message", (message) => hear(...(message as Parameters<Listener>)));
    child.on("error", ({ message }) => ended(message));
    child.on("exit", (code, signal) => ended(signal ?? `exit code ${code}`));
    return child;
  }
}
