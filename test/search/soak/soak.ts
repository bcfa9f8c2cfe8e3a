/**
 * A cluster of real nodes under writes and random faults from a seed: kills, stops of the process,
 * restart storms, orderly stops, new certificates, clients that do not read, a full disk, an overloaded machine; and side by
 * side with them cuts, slow links and bad weather of the network, and schema files with random tables that reach the
 * nodes at different times, over which random SQL is run. No node may end by itself. At the end all run and
 * reach each other again, and every write that was acknowledged must be on every node, with equal state
 * hashes; each database must pass the check of every row, and the files must show equal tables. Services
 * register throughout, and the catalog must list exactly the living ones. Clients take locks throughout, and their
 * history must be linearizable. No node may show another's writes out of order.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import seedrandom from "seedrandom";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import {
  type FileLook,
  readFileContents,
} from "../../../runtime/engine/store/file/file-contents.ts";
import { firstDifference } from "../../../sim/check/equal-tables.ts";
import { Load, loadSchema } from "../../support/chaos/load.ts";
import { Namespaces } from "../../support/chaos/namespaces.ts";
import type { BadNetwork } from "../../../runtime/lab/cluster/bad-network.ts";
import { overload } from "../../support/chaos/overload.ts";
import { SlowReader } from "../../support/chaos/slow-reader.ts";
import { SmallDisk, whyNoSmallDisk } from "../../support/chaos/small-disk.ts";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { until } from "../../support/chaos/until.ts";
import { Services } from "../nemesis/services.ts";
import { OrderCheck } from "../order/order-check.ts";
import { orderSchema } from "../../../bench/order/script.ts";
import { patina } from "../../support/patina-process.ts";
import { startGroup } from "../../support/agreement-cluster.ts";
import { AgreedLoad, agreedPrefix } from "./agreed-load.ts";
import { GrowingSchema } from "./growing-schema.ts";
import { RandomWriters } from "./random-writers.ts";
import { SchemaFiles } from "./schema-files.ts";
import { SickHost } from "./sick-host.ts";

export type SoakNetwork = "none" | "proxies" | "namespaces";

export interface SoakPlan {
  readonly seed: string;
  readonly nodes: number;
  /** Adds a host that can store nothing until the other faults are over. */
  readonly hasSickHost?: boolean;
  /** How long faults and writes go on. */
  readonly ms: number;
  /** Is made, and removed when all went well. */
  readonly dir: string;
  readonly network: SoakNetwork;
  /** One pause of a process lasts this long; the others some seconds. */
  readonly longPauseMs?: number;
  /** Between two writes of each node's writer; 5 where left out. */
  readonly writePauseMs?: number;
  readonly tell: (line: string) => void;
}

export interface SoakResult {
  readonly acknowledged: number;
  readonly refused: number;
  /** Acknowledged only at a second try, under the same idempotency key. */
  readonly retried: number;
  /** Transactions of random SQL over random tables. */
  readonly random: { readonly done: number; readonly refused: number };
  /** Requests for agreed keys. */
  readonly agreed: { readonly answered: number; readonly unknown: number };
  readonly order: OrderCheck["counts"];
  readonly faults: Readonly<Record<Fault, number>>;
  /** Null when all is well; else what is wrong. */
  readonly wrong: string | null;
}

const nodeFaults = [
  "kill",
  "pause",
  "storm",
  "stop",
  "rotate",
  "slow",
  "full",
  "overload",
] as const;
const networkFaults = ["cut", "weather", "slow link"] as const;
/** Other schema files for some of the nodes. */
const schemaFault = "schema";
type NodeFault = (typeof nodeFaults)[number];
type NetworkFault = (typeof networkFaults)[number];
export type Fault = NodeFault | NetworkFault | typeof schemaFault;

/** Between two transactions of random SQL through a node. */
const randomPauseMs = 20;
/** Slow enough that no check counts as flapping: a kill would lose its delayed recovery. */
const servicePauseMs = 1000;
const orderPauseMs = 500;
const schema = loadSchema + orderSchema;

export async function runSoak(plan: SoakPlan): Promise<SoakResult> {
  const { dir } = plan;
  const nodes = plan.nodes + (plan.hasSickHost ? 1 : 0);
  const network = await networkOf({ ...plan, nodes });
  // Nodes in namespaces are asked from outside; the proxies carry UDP alone.
  const settings = { "api.open": true, "catalog.enabled": true };
  const cluster = await LocalCluster.create({ dir, nodes, schema, settings, network });
  const soak = new Soak(plan, network, cluster);
  const order = await OrderCheck.open(cluster, {
    dbPath: (i) => soak.dbPath(i),
    // These writers never give up, and a write to a locked file waits for minutes.
    isWritten: (i) => i < plan.nodes,
  });
  const { argsOf } = cluster;
  cluster.argsOf = (i) => [...argsOf(i), ...order.argsOf(i)];
  let wrong: string | null = "it did not come to an end";
  try {
    const voters = plan.nodes < 3 ? 1 : 3;
    const { consul } = await startGroup(cluster, { voters, prefixes: [agreedPrefix] });
    await soak.run(consul, order);
    wrong = await soak.verdict(order);
    return { ...soak.counts, order: order.counts, wrong };
  } finally {
    order.close();
    await soak.end();
    await network?.close();
    if (wrong === null) rmSync(plan.dir, { recursive: true, force: true });
    else plan.tell(`logs and databases are kept in ${plan.dir}`);
  }
}

async function networkOf({ network, nodes, seed }: SoakPlan): Promise<BadNetwork | undefined> {
  if (network === "none") return undefined;
  return network === "proxies" ? await UdpNetwork.open(nodes, seed) : new Namespaces(nodes);
}

class Soak {
  readonly #plan: SoakPlan;
  readonly #cluster: LocalCluster;
  readonly #network: BadNetwork | undefined;
  readonly #random: () => number;
  /** The network's faults are drawn by themselves: they run beside the others. */
  readonly #networkRandom: () => number;
  readonly #schemaRandom: () => number;
  readonly #growing: GrowingSchema;
  readonly #files: SchemaFiles;
  readonly #faults: Record<Fault, number>;
  readonly #disk: SmallDisk | null;
  readonly #services: Services;
  readonly #sick: SickHost | null;
  /** The nodes that get new schema files. The sick host gets their tables from the cluster, once it is cured. */
  readonly #healthy: readonly number[];
  #agreed: AgreedLoad | null = null;
  #load: Load | null = null;
  #writers: RandomWriters | null = null;
  #wrong: string | null = null;
  #longPauseLeft: boolean;

  constructor(plan: SoakPlan, network: BadNetwork | undefined, cluster: LocalCluster) {
    this.#plan = plan;
    this.#network = network;
    this.#cluster = cluster;
    cluster.argsOf = (i) => this.#args(i);
    this.#random = seedrandom.alea(plan.seed);
    this.#networkRandom = seedrandom.alea(`${plan.seed} network`);
    this.#schemaRandom = seedrandom.alea(`${plan.seed} schema`);
    this.#services = new Services(
      {
        process: (i) => cluster.node(i),
        until: (amiss) => until(amiss, () => this.#failure),
      },
      plan.seed,
      () => {},
    );
    this.#growing = new GrowingSchema(plan.seed);
    this.#files = new SchemaFiles(plan.dir, schema, this.#growing, cluster.plans.length);
    const failure = () => this.#failure;
    this.#sick = plan.hasSickHost ? new SickHost({ ...plan, cluster, failure }) : null;
    this.#healthy = [...cluster.plans.keys()].slice(0, plan.nodes);
    const none = [...nodeFaults, ...networkFaults, schemaFault].map((kind) => [kind, 0]);
    this.#faults = Object.fromEntries(none) as Record<Fault, number>;
    this.#disk = whyNoSmallDisk() === null ? new SmallDisk(join(plan.dir, "disk")) : null;
    this.#longPauseLeft = plan.longPauseMs !== undefined;
  }

  get counts(): Omit<SoakResult, "order" | "wrong"> {
    const { acknowledged = 0, refused = 0, retried = 0 } = this.#load ?? {};
    const random = { done: this.#writers?.done ?? 0, refused: this.#writers?.refused ?? 0 };
    const agreed = this.#agreed?.counts ?? { answered: 0, unknown: 0 };
    return { acknowledged, refused, retried, random, agreed, faults: this.#faults };
  }

  /** Writes and faults side by side, until the time is over and the last fault with it. */
  async run(consul: (node: number) => string, order: OrderCheck): Promise<void> {
    await this.#withSickHost((sick) => sick.fallSick());
    const urls = this.#cluster.plans.map((_, i) => consul(i));
    const agreed = new AgreedLoad(urls, this.#plan.seed);
    this.#agreed = agreed;
    agreed.start(100);
    const untilMs = performance.now() + this.#plan.ms;
    const nodes = this.#cluster.plans.map((_, i) => () => this.#cluster.running(i));
    this.#load = new Load({ nodes, pauseMs: this.#plan.writePauseMs ?? 5 });
    this.#writers = new RandomWriters({
      seed: this.#plan.seed,
      nodes: nodes.slice(0, this.#plan.nodes),
      shapes: (node) => this.#files.shapes(node),
      pauseMs: randomPauseMs,
      // The disk of the first node is full now and then.
      mayAnswer: (node) => (node === 0 ? ["disk_full", "store_failed"] : []),
    });
    await order.during(orderPauseMs, () =>
      Promise.all([
        this.#nodeFaults(untilMs),
        this.#networkFaults(untilMs),
        this.#schemaChanges(untilMs),
        this.#withSickHost((sick) => sick.judgeUnderFaults(consul, untilMs)),
        // A host with a full disk acknowledges no registration.
        ...this.#healthy.map((i) => this.#serviceChanges(i, untilMs)),
      ]),
    );
    this.#network?.heal();
    const stopped = this.#load.stop();
    // The last write at a sick host may wait for its cure.
    await Promise.all([this.#writers.stop(), agreed.stop(), this.#sick === null ? stopped : null]);
    if (this.#failure === null) this.#wrong = await agreed.verdict();
    this.#growing.grow();
    for (const i of this.#healthy) await this.#giveSchema(i);
    await this.#withSickHost(async (sick) => {
      await sick.judgeAlone(consul, (i) => order.postgresAddress(i));
      await sick.cure(consul);
      await stopped;
    });
  }

  async #withSickHost(step: (sick: SickHost) => Promise<void>): Promise<void> {
    if (this.#sick === null || this.#failure !== null) return;
    await step(this.#sick).catch((error: Error) => (this.#wrong ??= error.message));
  }

  get #failure(): string | null {
    const own = this.#cluster.unexpectedExit ?? this.#wrong;
    return own ?? this.#load?.wrong ?? this.#writers?.wrong ?? null;
  }

  /** The next step of the schema reaches each node by itself, and some only with a later one. */
  async #schemaChanges(untilMs: number): Promise<void> {
    const draw = (n: number): number => Math.floor(this.#schemaRandom() * n);
    while (performance.now() < untilMs && this.#failure === null) {
      await sleep(1000 + draw(15_000));
      this.#growing.grow();
      const reached = this.#healthy.filter(() => draw(4) > 0);
      this.#note(schemaFault, `${this.#growing.last} for ${reached.join(",")}`);
      await Promise.all(
        reached.map(async (i) => {
          await sleep(draw(8000));
          await this.#giveSchema(i);
        }),
      );
    }
  }

  async #serviceChanges(i: number, untilMs: number): Promise<void> {
    while (performance.now() < untilMs && this.#failure === null) {
      await this.#services.change(i).catch((error: Error) => (this.#wrong ??= error.message));
      await sleep(servicePauseMs);
    }
  }

  async #giveSchema(i: number): Promise<void> {
    this.#files.write(i);
    if (this.#wrong !== null) return;
    // `??= await` would overwrite a failure that was noted meanwhile.
    const refusal = await this.#files.reload(this.#cluster.running(i));
    this.#wrong ??= refusal;
  }

  async #nodeFaults(untilMs: number): Promise<void> {
    while (performance.now() < untilMs && this.#failure === null) {
      await sleep(200 + this.#below(800));
      await this.#nodeFault();
      const { acknowledged, refused } = this.counts;
      const left = Math.max(0, (untilMs - performance.now()) / 1000);
      this.#plan.tell(
        `${acknowledged} writes acknowledged, ${refused} refused; ${left.toFixed(0)} s left`,
      );
    }
  }

  async #networkFaults(untilMs: number): Promise<void> {
    const network = this.#network;
    if (network === undefined) return;
    const draw = (n: number): number => Math.floor(this.#networkRandom() * n);
    while (performance.now() < untilMs) {
      await sleep(500 + draw(4000));
      const kind = network.hasWeather ? networkFaults[draw(networkFaults.length)] : "cut";
      if (kind === "slow link") {
        const bytesPerSec = 1000 * (20 + draw(180));
        this.#note(kind, `${bytesPerSec / 1000} kB/s`);
        network.weather({ loss: 0, delayMs: [0, 0], bytesPerSec });
        // A write that fills the links for some seconds. Its node may be down or paused.
        const large = [
          "REPLACE INTO fought (k, v) VALUES (-1, hex(randomblob(?)))",
          [2 * bytesPerSec],
        ] as const;
        const writer = this.#cluster.running(draw(this.#plan.nodes));
        writer?.transact([large]).catch(() => {});
        await sleep(draw(8000));
      } else if (kind === "weather") {
        const loss = 0.02 + this.#networkRandom() * 0.3;
        this.#note("weather", `${(loss * 100).toFixed(0)} % of packets lost`);
        network.weather({ loss, delayMs: [draw(10), 10 + draw(100)] });
      } else {
        // One node at least on each side.
        const groups: [number[], number[]] = [[0], [1]];
        for (let i = 2; i < this.#cluster.plans.length; i++) (groups[draw(2)] as number[]).push(i);
        this.#note("cut", groups.map((group) => group.join(",")).join(" | "));
        network.cut(groups);
      }
      await sleep(1000 + draw(8000));
      network.heal();
    }
  }

  /** What is wrong, or null: all acknowledged writes on all nodes, equal hashes, every row as it should be. */
  async verdict(order: OrderCheck): Promise<string | null> {
    const load = this.#load;
    const wrong = this.#failure;
    if (wrong !== null || load === null) return wrong ?? "nothing was written";
    try {
      // Only now, because nodes refuse changed schema files after a migration.
      await order.migrate(1);
      await order.settle();
      await this.#cluster.agree();
    } catch (error) {
      return (error as Error).message;
    }
    for (const node of this.#cluster.nodes) {
      this.#plan.tell(`${node.name}: ${memoryOf(node)}`);
      // No fault here may make a peer look like a forger, or a version like one that cannot be merged.
      const log = readFileSync(join(this.#plan.dir, `${node.name}.log`), "utf8");
      const blamed = log
        .split("\n")
        .find((line) => /without a valid signature|could not be merged/.test(line));
      if (blamed !== undefined) return blamed;
      const missing = await load.missingOn(node);
      if (missing !== null) return missing;
    }
    return await this.#services.check([...this.#cluster.plans.keys()]).then(
      () => this.#checkFiles(),
      (error: Error) => error.message,
    );
  }

  /** The deep check needs the nodes stopped. */
  async #checkFiles(): Promise<string | null> {
    await this.#cluster.stopAll("SIGTERM");
    for (const [i, { name, configFile }] of this.#cluster.plans.entries()) {
      const words = ["doctor", "-c", configFile, "--deep", "--json"];
      const set = this.#args(i);
      const { stdout, stderr } = await patina([...words, ...set]);
      if (stdout === "") return `${name}: ${stderr}`;
      const { findings } = JSON.parse(stdout) as { findings: { check: string; verdict: string }[] };
      const wrong = findings.find((one) => one.check === "database" && one.verdict !== "ok");
      if (wrong !== undefined) return `${name}: ${JSON.stringify(wrong)}`;
    }
    return this.#compareFiles();
  }

  #compareFiles(): string | null {
    let first: FileLook | null = null;
    for (const [i, { name }] of this.#cluster.plans.entries()) {
      // What is kept was counted already, and is large.
      const look = readFileContents(this.dbPath(i), (table) => table !== "kept");
      if (look.damage.length > 0) return `${name}: SQLite finds ${look.damage.join("; ")}`;
      const difference = first === null ? null : firstDifference(first, look);
      if (difference !== null) return `${name} shows other tables than n0: ${difference}`;
      first ??= look;
    }
    return null;
  }

  async end(): Promise<void> {
    await this.#cluster.stopAll("SIGKILL");
    await Promise.all([this.#load?.stop(), this.#writers?.stop(), this.#agreed?.stop()]);
    this.#disk?.remove();
    this.#sick?.close();
  }

  #below(n: number): number {
    return Math.floor(this.#random() * n);
  }

  #note(kind: Fault, what: string): void {
    this.#faults[kind]++;
    this.#plan.tell(`${kind} ${what}`);
  }

  dbPath(i: number): string {
    if (i === this.#sick?.index) return this.#sick.dbPath;
    // The first node's database is on a disk that can be filled.
    if (i === 0 && this.#disk !== null) return join(this.#disk.path, "n0.db");
    return this.#cluster.plan(i).dbPath;
  }

  #args(i: number): string[] {
    return [
      "--set",
      `db.schema_paths=${this.#files.path(i)}`,
      "--set",
      `db.path=${this.dbPath(i)}`,
    ];
  }

  async #nodeFault(): Promise<void> {
    const kind = nodeFaults[this.#below(nodeFaults.length)] as NodeFault;
    const i = kind === "full" ? 0 : this.#below(this.#plan.nodes);
    const node = this.#cluster.running(i);
    // It has ended by itself, which the verdict reports.
    if (node === null) return;
    this.#note(kind, node.name);
    switch (kind) {
      case "kill":
        await this.#cluster.stop(i, "SIGKILL");
        await sleep(this.#below(2000));
        await this.#cluster.start(i);
        break;
      case "pause":
        node.poke("SIGSTOP");
        await sleep(this.#pauseMs());
        node.poke("SIGCONT");
        break;
      case "storm":
        for (let round = 0; round < 3; round++) {
          await this.#cluster.stop(i, "SIGKILL");
          await this.#cluster.start(i);
        }
        break;
      case "stop":
        await this.#cluster.stop(i, "SIGTERM");
        await this.#cluster.start(i);
        break;
      case "rotate":
        await this.#rotate(i);
        break;
      case "slow": {
        const reader = await SlowReader.begin(
          node,
          "SELECT a.k, b.k FROM kept a, kept b LIMIT 500000",
        );
        await sleep(500 + this.#below(3000));
        reader.drop();
        break;
      }
      case "overload":
        // A start under load is what sets off a storm.
        await this.#cluster.stop(i, "SIGKILL");
        await Promise.all([
          overload(2000 + this.#below(10_000), 1 + this.#below(4)),
          this.#cluster.start(i),
        ]);
        break;
      case "full":
        if (this.#disk === null) break;
        this.#disk.fill();
        await sleep(500 + this.#below(4000));
        this.#disk.makeRoom();
        break;
    }
  }

  #pauseMs(): number {
    const { longPauseMs } = this.#plan;
    if (longPauseMs === undefined || !this.#longPauseLeft) return 1000 + this.#below(4000);
    this.#longPauseLeft = false;
    return longPauseMs;
  }

  async #rotate(i: number): Promise<void> {
    const { dir } = this.#plan;
    const { name, configFile } = this.#cluster.plan(i);
    const words = ["tls", "rotate", "--dir", dir, "--name", name];
    // The database is where the command line says, not the file.
    const env =
      i === 0 && this.#disk !== null ? { PATINA__DB__PATH: `${this.#disk.path}/n0.db` } : {};
    const { status, stderr } = await patina([...words, "-c", configFile], { env });
    if (status !== 0) this.#plan.tell(`rotate ${name}: ${stderr.trim()}`);
  }
}

/** Of the main process; empty where the system does not tell. */
function memoryOf({ pid }: NodeProcess): string {
  try {
    const text = readFileSync(`/proc/${pid}/status`, "utf8");
    const [now, most] = ["VmRSS", "VmHWM"].map(
      (field) => Number(new RegExp(`${field}:\\s+(\\d+)`).exec(text)?.[1]) / 1024,
    );
    return `${now?.toFixed(0)} MiB of memory now, ${most?.toFixed(0)} at the most`;
  } catch {
    return "memory not told";
  }
}
