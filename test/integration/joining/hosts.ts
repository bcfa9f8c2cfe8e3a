/** Hosts that are run by the command line alone, each in its folder and on ports of loopback. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { suiteFolder } from "../../support/folders.ts";
import { type Finished, main, patina } from "../../support/patina-process.ts";

export const patience = { timeout: 60_000, interval: 100 };

export class Host {
  readonly dir: string;
  gossip = "";
  api = "";
  /** Both outputs of all its runs. */
  log = "";
  #args: readonly string[] = [];
  #child: ChildProcess | null = null;

  constructor(dir: string) {
    this.dir = dir;
    mkdirSync(dir);
  }

  launch(args: readonly string[], env: NodeJS.ProcessEnv = {}, program = main): ChildProcess {
    this.#args = args;
    const set = ["--set", `gossip.addr=${this.gossip}`, "--set", `api.addr=${this.api}`];
    const child = spawn(
      process.execPath,
      [program, "agent", "--until-stdin-ends", ...set, ...args],
      { cwd: this.dir, env: { ...process.env, ...env } },
    );
    this.#child = child;
    for (const output of [child.stdout, child.stderr])
      output.on("data", (text) => (this.log += text));
    return child;
  }

  /** With the same arguments, as a service manager does. */
  restart(): Promise<void> {
    return this.start(this.#args);
  }

  async start(args: readonly string[], env: NodeJS.ProcessEnv = {}, program = main): Promise<void> {
    const child = this.launch(args, env, program);
    await expect
      .poll(async () => child.exitCode !== null || (await this.ask("/readyz")).ok, patience)
      .toBe(true);
    expect(child.exitCode, this.log).toBeNull();
  }

  async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.#child?.kill(signal)) await once(this.#child, "close");
  }

  run(...args: string[]): Promise<Finished> {
    return patina(args, { cwd: this.dir });
  }

  read(name: string): string {
    return readFileSync(join(this.dir, name), "utf8");
  }

  ask(path: string, body?: unknown, token?: string): Promise<Response> {
    const headers = new Headers({ "content-type": "application/json" });
    if (token !== undefined) headers.set("authorization", `Bearer ${token}`);
    else if (existsSync(join(this.dir, "patina.token")))
      headers.set("authorization", `Bearer ${this.read("patina.token").trim()}`);
    const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
    return fetch(`http://${this.api}${path}`, { headers, ...post });
  }

  async write(key: string): Promise<void> {
    const answer = await this.ask("/v1/transactions", [["INSERT INTO kv (k) VALUES (?)", [key]]]);
    expect(answer.status, await answer.text()).toBe(200);
  }

  async awaitRow(key: string): Promise<void> {
    await expect
      .poll(async () => (await this.ask("/v1/queries", "SELECT k FROM kv")).text(), patience)
      .toContain(`"${key}"`);
  }

  async metric(name: string): Promise<number> {
    const text = await (await this.ask("/metrics")).text();
    return Number(new RegExp(`^patina_${name} (.*)`, "m").exec(text)?.[1]);
  }
}

export const kvTable = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL);";

/** Its hosts are stopped when the suite ends. */
export function hostMaker(): () => Promise<Host> {
  const folder = suiteFolder();
  const hosts: Host[] = [];
  afterAll(() => Promise.all(hosts.map((host) => host.stop())));
  return async () => {
    const host = new Host(join(folder, `${hosts.length}`));
    hosts.push(host);
    [host.gossip = "", host.api = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    return host;
  };
}
