/** An autoscaling group of whole simulated nodes. Nobody forgets a member, and the first host, the issuer, stays. */
import type { Rng } from "../../../core/base/rng.ts";
import { sleep } from "../../../runtime/lab/os/builtins/timers.ts";
import { until, type WholeCluster } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import type { Application } from "./application.ts";

/** How the old hosts of ten replacements go. A host that hands on its name is lost too, but its successor says so. */
const tenEnds = [
  ...(["lost", "hands-on-name", "hands-on-name"] as const),
  ...(["stops", "stops", "stops", "leaves", "leaves", "leaves", "leaves"] as const),
];

export type End = (typeof tenEnds)[number];

/** The time in which a new host must become ready, and a lost one be taken for down. */
const bootMs = 120_000;

export class Fleet {
  readonly issuer: WholeHost;
  /** The running hosts, apart from the issuer. */
  readonly #group: WholeHost[];
  readonly #cluster: WholeCluster;
  readonly #application: Application;
  readonly #rng: Rng;
  #ends: End[] = [];
  /** A member that is switched off for a while, and so misses a release. */
  #sleeper: WholeHost | null = null;

  constructor(cluster: WholeCluster, application: Application, rng: Rng) {
    [this.issuer, ...this.#group] = cluster.hosts as [WholeHost, ...WholeHost[]];
    this.#cluster = cluster;
    this.#application = application;
    this.#rng = rng;
  }

  get running(): readonly WholeHost[] {
    return [this.issuer, ...this.#group];
  }

  get newest(): WholeHost {
    return this.#group.at(-1) as WholeHost;
  }

  async begin(): Promise<void> {
    this.#cluster.joinToken = await this.#newToken("--expires", "3650d", "--uses", "1000000");
    for (const host of this.running) this.#application.boot(host);
  }

  /** Ends a random host, and waits until its successor is ready. @throws Error if either fails */
  async replaceOne(): Promise<void> {
    if (this.#ends.length === 0) this.#ends = [...tenEnds];
    const end = this.#takeAny(this.#ends);
    const old = this.#takeAny(this.#group);
    this.#application.shutDown(old);
    if (end === "stops") await old.stop();
    else if (end === "leaves") await this.#leave(old);
    this.#scrap(old);

    const isHeir = end === "hands-on-name";
    const number = this.#cluster.simulation.machines.length;
    const host = this.#cluster.addHost(isHeir ? old.name : `host-${number}`);
    if (isHeir) await this.#awaitDown(old);
    const token = isHeir ? await this.#newToken("--name", old.name) : this.#cluster.joinToken;
    host.args = ["--join", this.issuer.address, "--token", token];
    await this.#boot(host);
  }

  async switchOneOff(): Promise<void> {
    if (this.#sleeper !== null) return;
    this.#sleeper = this.#takeAny(this.#group);
    this.#application.shutDown(this.#sleeper);
    await this.#sleeper.stop();
    this.#sleeper.machine.powerOff();
  }

  async switchOn(): Promise<void> {
    const host = this.#sleeper;
    this.#sleeper = null;
    if (host !== null) await this.#boot(host);
  }

  async restartIssuer(): Promise<void> {
    this.#application.shutDown(this.issuer);
    await this.issuer.stop();
    this.issuer.start();
    this.#application.boot(this.issuer);
    await this.#cluster.ready(this.issuer, bootMs);
  }

  /** Lets time pass at no cost: all hosts are suspended together, and their clocks go on. */
  async skip(ms: number): Promise<void> {
    for (const { machine } of this.running) machine.isPaused = true;
    await sleep(ms);
    for (const { machine } of this.running) machine.isPaused = false;
  }

  async #boot(host: WholeHost): Promise<void> {
    host.start();
    this.#group.push(host);
    this.#application.boot(host);
    await this.#cluster.ready(host, bootMs);
  }

  async #leave(host: WholeHost): Promise<void> {
    const { code, stderr } = await host.run("leave");
    if (code !== 0) throw new Error(`${host.name} could not leave: ${stderr.trim()}`);
  }

  /** An issuer does not give away the name of a member that seems to run. */
  #awaitDown({ name, address }: WholeHost): Promise<void> {
    const isDown = async (): Promise<boolean> => {
      const members: { addr: string; state: string }[] = (
        await this.issuer.get("/v1/members")
      ).required().json;
      return !members.some(({ addr, state }) => addr === address && /alive|suspect/.test(state));
    };
    return until(`${name} is taken for down`, isDown, bootMs);
  }

  async #newToken(...terms: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.issuer.run("join-token", "create", ...terms);
    if (code !== 0) throw new Error(`no join token was made: ${stderr.trim()}`);
    return stdout.trim();
  }

  /** Frees the host's files and memory, of which a thousand would not fit. */
  #scrap(host: WholeHost): void {
    const { hosts } = this.#cluster;
    host.machine.powerOff();
    hosts.splice(hosts.indexOf(host), 1);
    void sleep(1000).then(() => host.machine.disk.remove("/"));
  }

  #takeAny<T>(items: T[]): T {
    return items.splice(this.#rng.below(items.length), 1)[0] as T;
  }
}
