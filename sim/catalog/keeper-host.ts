/** Runs the service catalog's state machine (the keeper) in one process of a simulated node, on the node's replicated store. */
import type { Address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { KeeperConfig } from "../../core/catalog/config.ts";
import { Keeper, type KeeperEvent } from "../../core/catalog/keeper.ts";
import type { CatalogView, KeeperEffect, Step } from "../../core/catalog/view.ts";
import type { Op, Store } from "../../core/node/store.ts";
import type { SimNode } from "../host/node.ts";
import type { World } from "../host/world-port.ts";
import {
  type Instance,
  isSame,
  type NodeRows,
  noRows,
  readTables,
  type Tables,
} from "../scenario/catalog-tables.ts";

/** A node's local registrations, by instance id. */
export type Registrations = ReadonlyMap<string, Instance>;

/** The part of a node's disk that holds its local registrations. */
export interface LocalTable {
  readonly now: Registrations;
  save(registrations: Registrations): void;
}

export interface Transaction {
  readonly tables: Tables;
  readonly own: Map<string, Instance>;
  readonly ops: Op[];
}

/** The retry delay if the queue is full or the node is not ready. */
const againUs = 100_000;
/** How long the keeper's view of the tables lags behind the store. */
const lagUs = 5000;

export class KeeperHost {
  readonly keeper: Keeper;
  readonly #world: World;
  readonly #node: SimNode;
  readonly #local: LocalTable;
  #tables: Tables = new Map();
  #own: Registrations = new Map();
  #isStarted = false;
  #isStale = false;

  constructor(world: World, node: SimNode, local: LocalTable, config: KeeperConfig, rng: Rng) {
    this.#world = world;
    this.#node = node;
    this.#local = local;
    const { name, address } = node;
    this.keeper = new Keeper({ name, address, config, rng, view: this.#view() });
    this.#startWhenReady();
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** Call when the store may have changed. */
  changed(): void {
    if (!this.#isStarted || this.#isStale) return;
    this.#isStale = true;
    this.#soon(lagUs, () => this.#refresh());
  }

  memberChanged(address: Address): void {
    if (this.#isStarted) this.#soon(0, () => this.#handle({ type: "member", address }));
  }

  /** Queues a transaction that changes replicated rows and local registrations together. */
  transact(work: (tx: Transaction) => void, done?: (ok: boolean) => void): void {
    const own = new Map<string, Instance>();
    const isQueued = this.#node.submit({
      type: "work",
      ops: () => {
        for (const [id, instance] of this.#local.now) own.set(id, instance);
        const tx = { tables: readTables(this.#node.store as Store), own, ops: [] };
        work(tx);
        return tx.ops;
      },
      done: (ok) => {
        if (ok) this.#local.save(own);
        this.changed();
        done?.(ok);
      },
    });
    if (!isQueued) done?.(false);
  }

  #startWhenReady(): void {
    this.#soon(againUs, () => {
      if (this.#node.waits?.isReady !== true) return this.#startWhenReady();
      this.#isStarted = true;
      this.#refresh();
      this.#handle({ type: "node", node: this.#node.name });
    });
  }

  #rowsOf(node: string): NodeRows {
    return this.#tables.get(node) ?? noRows;
  }

  #view(): CatalogView {
    const { name, address } = this.#node;
    return {
      memberAt: (at) => this.#node.replica?.members.describe(at),
      holderOf: (node) => this.#rowsOf(node).holder,
      hasRows: (node) => [...this.#rowsOf(node).instances.values()].some(isOwned),
      hasRemovals: (node) => this.#rowsOf(node).removals.size > 0,
      awayMs: (node) => this.#rowsOf(node).awayMs,
      isNodeCurrent: () => this.#rowsOf(name).holder === address,
      entry: (key) => {
        const [own, row] = [this.#own.get(key), this.#rowsOf(name).instances.get(key)];
        const isCurrent = isSame(own, row);
        return { own: own?.registration ?? null, row: row?.registration ?? null, isCurrent };
      },
      isRegistered: (id) => [...this.#own.values()].some((one) => one.registration === id),
      isRemoved: (id) => this.#rowsOf(name).removals.has(id),
    };
  }

  /** Reads the store, and reports only the differences to the state machine, so that it cannot come to rely on more. */
  #refresh(): void {
    this.#isStale = false;
    const [tables, own] = [this.#tables, this.#own];
    this.#tables = readTables(this.#node.store as Store);
    this.#own = this.#local.now;
    for (const node of new Set([...tables.keys(), ...this.#tables.keys()])) {
      const [a, b] = [tables.get(node) ?? noRows, this.#rowsOf(node)];
      const keys = differing(a.instances, b.instances);
      const removals = [...a.removals, ...b.removals].filter(
        (id) => a.removals.has(id) !== b.removals.has(id),
      );
      if (keys.length + removals.length > 0 || a.holder !== b.holder || a.awayMs !== b.awayMs)
        this.#handle({ type: "node", node });
      if (node !== this.#node.name) continue;
      for (const key of keys) this.#handle({ type: "entry", key });
      for (const registration of removals) this.#handle({ type: "removal", registration });
    }
    for (const key of differing(own, this.#own)) this.#handle({ type: "entry", key });
  }

  #handle(event: KeeperEvent): void {
    const out: KeeperEffect[] = [];
    try {
      this.keeper.handle(event, out);
    } catch (error) {
      this.#world.broke(this.#node, error);
    }
    for (const effect of out) {
      if (effect.type === "timer") {
        const { token, delayMs } = effect;
        this.#soon(delayMs * 1000, () => this.#handle({ type: "timer", token }));
      } else if (effect.type === "write") {
        this.#soon(0, () => this.#write(effect.id, effect.steps));
      }
    }
  }

  #write(id: number, steps: readonly Step[]): void {
    this.transact(
      (tx) => {
        for (const step of steps) carryOut(step, this.#node, tx);
      },
      (ok) =>
        this.#soon(lagUs, () => {
          if (this.#isStale) this.#refresh();
          this.#handle({ type: "written", id, ok });
        }),
    );
  }

  #soon(afterUs: number, run: () => void): void {
    this.#node.queueAfter(afterUs, againUs, run);
  }
}

export function isOwned({ registration }: Instance): boolean {
  return registration !== "";
}

function differing(a: Registrations, b: Registrations): string[] {
  return [...new Set([...a.keys(), ...b.keys()])].filter((id) => !isSame(a.get(id), b.get(id)));
}

function carryOut(step: Step, self: SimNode, { tables, own, ops }: Transaction): void {
  const node = "node" in step ? step.node : self.name;
  const rows = tables.get(node) ?? noRows;
  const deleteRow = (id: string) => ops.push(["delete", "catalog_instances", { node, id }]);
  const dismiss = (registration: string) =>
    ops.push(["delete", "catalog_removals", { node, registration }]);
  const ownId = (wanted: string) => [...own].find(([, one]) => one.registration === wanted)?.[0];
  switch (step.type) {
    case "claim":
      ops.push(["upsert", "catalog_nodes", { name: node, member: self.address }]);
      ops.push(["delete", "catalog_absences", { node }]);
      break;
    case "publish": {
      const instance = own.get(step.key);
      if (instance !== undefined)
        ops.push(["upsert", "catalog_instances", { node, id: step.key, ...instance }]);
      break;
    }
    case "retract":
      if (rows.instances.get(step.key)?.registration !== step.registration) break;
      if (ownId(step.registration) === undefined) deleteRow(step.key);
      break;
    case "discard":
      own.delete(ownId(step.registration) ?? "");
      break;
    case "dismiss":
      if (ownId(step.registration) === undefined) dismiss(step.registration);
      break;
    case "count":
      ops.push(["upsert", "catalog_absences", { node, away_ms: step.awayMs }]);
      break;
    case "reap":
      if (rows.holder !== null) ops.push(["delete", "catalog_nodes", { name: node }]);
      for (const [id, instance] of rows.instances) if (isOwned(instance)) deleteRow(id);
      break;
    case "close":
      ops.push(["delete", "catalog_absences", { node }]);
      if (step.removals) rows.removals.forEach(dismiss);
      break;
  }
}
