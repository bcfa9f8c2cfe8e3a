/** A simulated workload that imitates a web service with proxies, writers and a migration tool, and checks it under faults. */
import { pick } from "../../../../../sim/kernel/rng.ts";
import type { HostFault, Variant } from "../../../../../sim/scenario/host-faults.ts";
import type { Fault } from "../../../../../sim/scenario/scenario.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import { serviceTables } from "../../application/schema.ts";
import type { Stage, Started } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { Instance } from "./instance.ts";
import { Judges } from "./judges.ts";
import { Records } from "./records.ts";
import { multipliesPrices, type ToolArgument } from "./releases.ts";
import { downFile, type Report } from "./reports.ts";

/** The programs that do not run from the boot. */
const later = {
  tool: new URL("./programs/web-migrate.ts", import.meta.url),
  numbers: new URL("./programs/web-numbers.ts", import.meta.url),
  leader: new URL("./programs/web-leader.ts", import.meta.url),
  prices: new URL("./programs/web-prices.ts", import.meta.url),
  load: new URL("./programs/web-load.ts", import.meta.url),
};

/** Whether the fault only delays a link, and so little that a member still answers within the shortest limit of TU05. */
function isShortDelay(fault: Fault): boolean {
  if (fault.kind !== "link" || fault.cut || fault.loss > 0) return false;
  const { latencyMs } = fault;
  return latencyMs !== null && "max" in latencyMs && latencyMs.max <= 100;
}

class ServiceJudge implements Judge<Report> {
  readonly #stage: Stage;
  readonly #records: Records;
  readonly #judges: Judges;
  readonly #instances = new Map<HostedNode, Instance>();
  /** The instances that take the lock. */
  readonly #contenders = new WeakSet<Instance>();
  readonly #numberWriters = new WeakMap<Instance, Started>();
  /** The programs that look for items which a migration has missed. */
  #priceReaders: Started[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#records = new Records(stage);
    this.#judges = new Judges(stage, this.#records, this.#instances);
  }

  booted(node: HostedNode): void {
    const instance = new Instance(node, () => this.#stage.nowMs);
    this.#instances.set(node, instance);
    this.#showWhetherDown(node);
    this.#migrate(instance);
  }

  heard(report: Report, { node, boot, atMs }: Origin): void {
    const instance = this.#instances.get(node) as Instance;
    instance.take(report, atMs);
    this.#records.take(report, node, boot);
    if (report.type === "tool-finished") this.#finished(instance);
    else if (report.type === "migrated") this.#stage.note(node, `the tool ran ${report.release}`);
    else if (report.type === "cheap-item") this.#foundCheapItem(node, report.id);
    else if (report.type === "not-migrated") {
      if (![instance.unmigrated, "no answer"].includes(report.error))
        this.#stage.note(node, `the tool failed: ${report.error}`);
      instance.unmigrated = report.error;
    }
  }

  round(): void {
    const stage = this.#stage;
    for (const instance of this.#instances.values()) {
      if (stage.operator.voters.length === 0 || this.#contenders.has(instance)) continue;
      this.#contenders.add(instance);
      stage.start(instance.node, later.leader);
    }
    if (!this.#isUndisturbed) for (const reader of this.#priceReaders.splice(0)) reader.stop();
    this.#judges.round();
  }

  begin({ kind, variant }: HostFault, node: HostedNode, lifted: AbortSignal): void {
    if (kind === "release") this.#release(node, variant as Variant<"release">);
    else if (kind === "load") {
      const load = this.#stage.start(node, later.load, variant);
      lifted.addEventListener("abort", () => load.stop());
      void load.ended.then(() => this.#instances.get(node)?.endLoad());
    } else {
      this.#showWhetherDown(node);
      lifted.addEventListener("abort", () => this.#showWhetherDown(node));
    }
  }

  finish(): Promise<void> {
    return this.#records.check();
  }

  /** Whether nothing has happened so far but releases and delays, so that no migration can have counted a member as absent. */
  get #isUndisturbed(): boolean {
    const { now, nowMs } = this.#stage;
    return now.bridge.world.scenario.faults.every(
      (fault) =>
        fault.kind === "release" || isShortDelay(fault) || ("atMs" in fault && fault.atMs > nowMs),
    );
  }

  /** The final rows would not show this, since a node converts the writes that a migration has missed. */
  #foundCheapItem(node: HostedNode, id: string): void {
    const text = `a migration has missed item ${id}, although no member was absent`;
    if (this.#isUndisturbed) this.#stage.report("migrations", "unseen-row", node, text);
  }

  #showWhetherDown(node: HostedNode): void {
    const { disk } = node.host.machine;
    if (this.#stage.now.has("service-down", node)) disk.write(downFile, "");
    else disk.remove(downFile);
  }

  /** The release reaches the other hosts at about the same time, or some seconds later. */
  #release(first: HostedNode, variant: Variant<"release">): void {
    const { releases } = this.#records;
    const { rng } = this.#stage;
    releases.push({ name: `${variant.replace("-", "_")}_${releases.length + 1}`, variant });
    if (this.#priceReaders.length === 0 && releases.some(multipliesPrices) && this.#isUndisturbed)
      this.#priceReaders = this.#stage.now.members.map((node) =>
        this.#stage.start(node, later.prices),
      );
    const spreadMs = pick(rng, [100, 4000, 4000]);
    for (const node of this.#instances.keys()) {
      const delayMs = node === first ? 0 : spreadMs * (1 + rng.unit());
      void sleep(delayMs).then(() => this.#migrate(this.#instances.get(node) as Instance));
    }
  }

  /** Starts the tool if a release is new to the host, unless it is running already. */
  #migrate(instance: Instance): void {
    const releases = [...this.#records.releases];
    if (instance.unmigrated !== null || instance.releases.length === releases.length) return;
    instance.releases = releases;
    instance.unmigrated = "no answer";
    const argument: ToolArgument = { releases, options: this.#stage.options };
    this.#stage.start(instance.node, later.tool, argument);
  }

  #finished(instance: Instance): void {
    const table = instance.releases.findLast(({ variant }) => variant === "new-table")?.name;
    if (table !== undefined) {
      this.#numberWriters.get(instance)?.stop();
      this.#numberWriters.set(instance, this.#stage.start(instance.node, later.numbers, table));
    }
    instance.unmigrated = null;
    this.#migrate(instance);
  }
}

export const service: Workload<Report> = {
  tables: serviceTables,
  programs: {
    instance: new URL("./programs/web-instance.ts", import.meta.url),
    proxy: new URL("./programs/web-proxy.ts", import.meta.url),
    writer: new URL("./programs/web-writer.ts", import.meta.url),
  },
  judge: (stage) => new ServiceJudge(stage),
};
