/**
 * Runs the service catalog in a simulation. Every node runs its state machine (the *keeper*), which publishes the node's local
 * registrations as replicated rows. Random clients register and remove service instances.
 */
import type { Rng } from "../../core/base/rng.ts";
import { defaultKeeperConfig, type KeeperConfig } from "../../core/catalog/config.ts";
import type { Notice } from "../../core/node/event.ts";
import { CatalogCheck } from "./check.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { CatalogSpec, DiskFate } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import {
  isOwned,
  KeeperHost,
  type LocalTable,
  type Registrations,
  type Transaction,
} from "./keeper-host.ts";

/** A power loss undoes the changes to local registrations made within this time before it. */
const unsyncedUs = 500_000;
const idsPerNode = 4;

export class CatalogRun implements Check {
  readonly #world: SimWorld;
  readonly #spec: CatalogSpec;
  readonly #config: KeeperConfig;
  readonly #rng: Rng;
  readonly #check: CatalogCheck;
  readonly #isChecked: boolean;
  readonly #hosts = new Map<SimNode, KeeperHost>();
  /** Each node's local registrations over time. */
  readonly #disks = new Map<SimNode, { atUs: number; registrations: Registrations }[]>();
  #registrations = 0;

  constructor(world: SimWorld, spec: CatalogSpec, rng: Rng, isChecked: boolean) {
    this.#world = world;
    this.#spec = spec;
    this.#rng = rng;
    this.#isChecked = isChecked;
    this.#check = new CatalogCheck(world);
    this.#config = {
      ...defaultKeeperConfig,
      reapAfterMs: spec.reapAfterMs,
      claimAfterMs: 200,
      dismissAfterMs: (2 * unsyncedUs) / 1000,
    };
    world.hasClients = true;
    this.#planRequest();
  }

  booted(node: SimNode): void {
    const rng = this.#rng.fork(`keeper/${node.n}/${node.boot}`);
    this.#hosts.set(node, new KeeperHost(this.#world, node, this.#local(node), this.#config, rng));
  }

  dying(node: SimNode, fate: DiskFate | "left", isRebuild = false): void {
    this.#hosts.delete(node);
    if (fate === "kept" || fate === "left") return;
    this.#check.diskDamaged(node);
    // A rebuild keeps local tables.
    if (isRebuild) return;
    const untilUs = fate === "lost" ? -1 : this.#world.kernel.nowUs - unsyncedUs;
    const kept = this.#disks.get(node)?.filter(({ atUs }) => atUs <= untilUs);
    this.#disks.set(node, kept ?? []);
  }

  stored(node: SimNode): void {
    this.#hosts.get(node)?.changed();
  }

  committed(node: SimNode): void {
    this.#hosts.get(node)?.changed();
  }

  noticed(node: SimNode, notice: Notice): void {
    if (notice.type === "member" || notice.type === "forgotten" || notice.type === "silence")
      this.#hosts.get(node)?.memberChanged(notice.about);
  }

  atEnd(): void {
    if (!this.#isChecked) return;
    this.#check.atEnd(
      (node) => this.#local(node).now,
      (node) => this.#hosts.get(node)?.keeper.rival ?? null,
    );
  }

  #local(node: SimNode): LocalTable {
    const disks = this.#disks;
    return {
      get now() {
        return disks.get(node)?.at(-1)?.registrations ?? new Map();
      },
      save: (registrations) => {
        const states = disks.get(node) ?? [];
        if (this.#isChecked) this.#check.saved(node, this.#local(node).now, registrations);
        states.push({ atUs: this.#world.kernel.nowUs, registrations });
        disks.set(node, states);
      },
    };
  }

  #planRequest(): void {
    const { kernel, scenario } = this.#world;
    const gapUs = Math.ceil((1e6 / this.#spec.ratePerSec) * (0.5 + this.#rng.unit()));
    if (kernel.nowUs + gapUs >= scenario.durationMs * 1000) return;
    this.#world.after(gapUs, () => {
      const ready = [...this.#hosts].filter(([node, host]) => node.live && host.isStarted);
      if (ready.length > 0) this.#request(...(this.#pick(ready) as [SimNode, KeeperHost]));
      this.#planRequest();
    });
  }

  #request(node: SimNode, host: KeeperHost): void {
    const draw = this.#rng.below(10);
    const id = `web${this.#rng.below(idsPerNode)}`;
    if (draw < 6) {
      if (host.keeper.rival === null) host.transact((tx) => this.#register(node, host, id, tx));
    } else if (draw < 7) {
      host.transact(({ own, ops }) => {
        this.#check.withdrawn(own.get(id));
        if (own.delete(id) && host.keeper.hasName)
          ops.push(["delete", "catalog_instances", { node: node.name, id }]);
      });
    } else {
      this.#remove(node, host);
    }
  }

  #register(node: SimNode, host: KeeperHost, id: string, { own, ops }: Transaction): void {
    const instance = { registration: `r${++this.#registrations}`, port: 80 + this.#rng.below(3) };
    this.#check.withdrawn(own.get(id));
    own.set(id, instance);
    if (host.keeper.hasName)
      ops.push(["upsert", "catalog_instances", { node: node.name, id, ...instance }]);
  }

  /** Permanently removes an instance that is registered on any node. */
  #remove(remover: SimNode, host: KeeperHost): void {
    let removed: { node: string; registration: string } | undefined;
    host.transact(
      ({ tables, ops }) => {
        const rows = [...tables].flatMap(([node, { instances }]) =>
          [...instances]
            .filter(([, one]) => isOwned(one))
            .map(([id, one]) => ({ node, id, ...one })),
        );
        const row = this.#pick(rows);
        if (row === undefined) return;
        removed = { node: row.node, registration: row.registration };
        ops.push(["delete", "catalog_instances", { node: row.node, id: row.id }]);
        ops.push(["upsert", "catalog_removals", removed]);
      },
      (ok) => {
        if (ok && removed !== undefined) this.#check.removed(remover, removed);
      },
    );
  }

  #pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.#rng.below(Math.max(1, items.length))];
  }
}
