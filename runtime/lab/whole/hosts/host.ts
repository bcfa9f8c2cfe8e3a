/** A simulated machine with `patina agent` on it, as its operator and its programs use it. */
import { existsSync } from "node:fs";
import { extname, join } from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import type { Any } from "../../../../sim/protocol/api.ts";
import { programFolder } from "../../../base/program-folder.ts";
import type * as Client from "../../../client/client.ts";
import type { NodeProblem } from "../../../engine/observe/problem.ts";
import { timeoutSignal } from "../../os/builtins/timers.ts";
import type { Machine } from "../../os/kernel/machine.ts";
import type { ExitStatus, Process } from "../../os/kernel/process.ts";
import type { Simulation } from "../../os/simulation.ts";
import { dig, type DnsAnswer } from "../clients/dns.ts";
import { fetchOn, Reply } from "../clients/fetch.ts";
import { PgSession } from "../clients/postgres.ts";

/** The entry point of `patina`: the source file in a checkout, or the bundle in the installed package. */
const program = pathToFileURL(
  join(programFolder, `runtime/cli/main${extname(import.meta.filename)}`),
);

const clientFile = new URL("../../../client/client.ts", import.meta.url);
const clientModules = new WeakMap<Simulation, Promise<unknown>>();

/** The client's code, with the simulation's clock and randomness. Call on the outside thread. */
export function clientModule(simulation: Simulation): Promise<typeof Client> {
  if (!clientModules.has(simulation))
    clientModules.set(simulation, simulation.evaluate(simulation.outside, clientFile));
  return clientModules.get(simulation) as Promise<typeof Client>;
}

export const nodeFolder = "/var/lib/patina";
export const databaseFile = `${nodeFolder}/state.db`;
export const ports = { gossip: 8787, api: 8080, consul: 8500, dns: 8600, postgres: 5432 } as const;

/** Values by the keys of the configuration, such as `gossip.region`. */
export type NodeSettings = Readonly<Record<string, string | number | boolean>>;

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Methods that return a promise must be called on `Simulation.outside`, the thread that drives the simulation. */
export class WholeHost {
  readonly machine: Machine;
  apiPort: number = ports.api;
  /** The settings are passed in the environment, so a change takes a restart. For a reload, edit `patina.toml`. */
  settings: NodeSettings;
  /** The options of `patina agent`. */
  args: readonly string[] = [];
  /** All that the agent and its children have printed. */
  log = "";
  /** Hears of each addition to `log`. */
  logged: (text: string) => void = () => {};
  readonly #simulation: Simulation;
  readonly #fetch: typeof fetch;
  #agent: Process | null = null;
  #token: string | null = null;

  constructor(simulation: Simulation, machine: Machine, settings: NodeSettings) {
    this.#simulation = simulation;
    this.machine = machine;
    this.settings = settings;
    this.#fetch = fetchOn(machine);
    machine.disk.makeFolder(nodeFolder);
  }

  get name(): string {
    return this.machine.name;
  }

  get address(): string {
    return `${this.machine.ip}:${ports.gossip}`;
  }

  /** The last process of `patina agent`, which may have ended. */
  get agent(): Process | null {
    return this.#agent;
  }

  get isRunning(): boolean {
    return this.#agent?.status === null;
  }

  /** The host's admin token; null until it has founded or joined a cluster. */
  get token(): string | null {
    const { disk } = this.machine;
    const path = `${nodeFolder}/patina.token`;
    const has = (name: string): boolean => existsSync(disk.realPath(name, nodeFolder));
    // A first start that was interrupted makes another token.
    if (this.#token === null && has(path) && (has("patina.toml") || !has("joining.key")))
      this.#token = disk.read(path).trim();
    // An open node has no token, and takes any.
    const isOpen = String(this.settings["api.open"]) === "true";
    if (isOpen && has("patina.toml")) this.#token ??= "any";
    return this.#token;
  }

  get lastWords(): string {
    return this.log.trim().split("\n").at(-1) ?? "";
  }

  /** A running child of the agent. */
  child(part: "writer" | "readers" | "live"): Process | undefined {
    // An application's program may have such a folder too.
    const script = new RegExp(`/${part}/(process/)?main\\.[jt]s$`);
    return this.machine.processes
      .values()
      .find(({ options }) => script.test(options.args[0] ?? ""));
  }

  /** Switches the machine on if it is off, and starts the agent. */
  start(): Process {
    this.machine.powerOn();
    this.#token = null;
    this.#agent = this.#spawn(["agent", ...this.args], (_descriptor, text) => {
      this.log += text;
      this.logged(text);
    });
    return this.#agent;
  }

  /** Signals the agent, and waits for its end. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<ExitStatus> {
    const exit = this.#exitOf(this.#agent as Process);
    this.#agent?.kill(signal);
    return exit;
  }

  /** Runs `patina` with these arguments, in the node's folder. */
  async run(...args: string[]): Promise<CommandResult> {
    const printed = { stdout: "", stderr: "" };
    const command = this.#spawn(args, (descriptor, text) => {
      printed[descriptor === 1 ? "stdout" : "stderr"] += text;
    });
    const { code } = await this.#exitOf(command);
    return { code, ...printed };
  }

  /** A client of the node. By default it neither retries, nor asks whether a node that is slow to answer still runs. */
  async client(options?: Partial<Client.ClientOptions>): Promise<Client.PatinaClient> {
    const { PatinaClient } = await clientModule(this.#simulation);
    const { token } = this;
    return new PatinaClient({
      address: `127.0.0.1:${this.apiPort}`,
      fetch: this.#fetch,
      retries: 0,
      stallTimeout: 0,
      ...(token !== null && { token }),
      ...options,
    });
  }

  /** With the host's token. A request that has a body is a POST of JSON, unless it says otherwise. */
  fetch(path: string, init: RequestInit = {}, port: number = this.apiPort): Promise<Response> {
    const { token } = this;
    const hasBody = init.body !== undefined;
    const headers = {
      ...(hasBody && { "content-type": "application/json" }),
      ...(token !== null && { authorization: `Bearer ${token}` }),
      ...(init.headers as Record<string, string>),
    };
    const method = init.method ?? (hasBody ? "POST" : "GET");
    return this.#fetch(`http://127.0.0.1:${port}${path}`, { ...init, method, headers });
  }

  get(path: string, init?: RequestInit): Promise<Reply> {
    return Reply.of(this.fetch(path, init));
  }

  post(
    path: string,
    json: unknown,
    { signal = null, headers = {} }: RequestInit = {},
  ): Promise<Reply> {
    return Reply.of(this.fetch(path, { signal, headers, body: JSON.stringify(json) }));
  }

  consul(method: string, path: string, json?: unknown, init?: RequestInit): Promise<Reply> {
    const body = json === undefined ? {} : { body: JSON.stringify(json) };
    return Reply.of(this.fetch(path, { method, ...body, ...init }, ports.consul));
  }

  /** @param query such as `?wait=all` */
  write(statements: readonly unknown[], query = "", init?: RequestInit): Promise<Reply> {
    return this.post(`/v1/transactions${query}`, statements, init);
  }

  /** @throws PatinaError */
  async rows(statement: unknown): Promise<Any[][]> {
    const client = await this.client();
    return (await client.query(statement as Client.Sql).all()) as Any[][];
  }

  async isReady(): Promise<boolean> {
    return (await this.get("/readyz", { signal: timeoutSignal(1000) })).status === 200;
  }

  /** The answer of `/v1/status`. @throws Error if there is none */
  async status(): Promise<Any> {
    return (await this.get("/v1/status", { signal: timeoutSignal(10_000) })).required().json;
  }

  async problems(): Promise<NodeProblem[]> {
    return (await this.status()).problems;
  }

  dig(name: string): Promise<DnsAnswer> {
    return dig(this.machine, ports.dns, name);
  }

  session(user?: string): PgSession {
    return new PgSession(this.machine, ports.postgres, this.token ?? "", user);
  }

  /**
   * Begins a write transaction on the node's file, as the `sqlite3` shell might.
   * @param forMs when it ends by itself. `machine.disk.foreignLock` can end it sooner
   * @returns false if the file is missing or locked
   */
  lockDatabase(forMs = Infinity): boolean {
    const { disk, scheduler } = this.machine;
    const path = disk.realPath(databaseFile);
    if (!existsSync(path)) return false;
    const db = new Database(path, { timeout: 0 });
    const release = (): void => {
      if (db.open && db.inTransaction) disk.foreignLock = null;
      db.close();
    };
    try {
      db.exec("BEGIN IMMEDIATE");
    } catch {
      release();
      return false;
    }
    disk.foreignLock = { untilUs: scheduler.nowUs + forMs * 1000, release };
    if (forMs !== Infinity) scheduler.at(disk.foreignLock.untilUs, release);
    return true;
  }

  #spawn(args: readonly string[], print: (descriptor: number, text: string) => void): Process {
    const env: NodeJS.ProcessEnv = {};
    for (const [key, value] of Object.entries(this.settings))
      env[`PATINA__${key.replaceAll(".", "__").toUpperCase()}`] = String(value);
    return this.#simulation.spawn(this.machine, program, { args, env, cwd: nodeFolder, print });
  }

  #exitOf(process: Process): Promise<ExitStatus> {
    return new Promise((resolve) => {
      if (process.status !== null) resolve(process.status);
      else process.onExit((status) => this.#simulation.outside.deliver(() => resolve(status)));
    });
  }
}
