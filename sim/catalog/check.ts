/** Checks the service catalog against what its clients did. */
import type { Address } from "../../core/base/ids.ts";
import type { Registrations } from "./keeper-host.ts";
import {
  type Instance,
  isSame,
  noRows,
  readTables,
  type Tables,
} from "../scenario/catalog-tables.ts";
import type { SimNode } from "../host/node.ts";
import type { CheckContext } from "../host/check.ts";

interface Removal {
  readonly node: string;
  readonly registration: string;
}

export class CatalogCheck {
  readonly #context: CheckContext;
  /** Registrations that a client has replaced, deregistered or removed. */
  readonly #unwanted = new Set<string>();
  /** The removals, by the node that made them. Kept as long as that node's disk is intact. */
  readonly #removals = new Map<SimNode, Removal[]>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  withdrawn(instance: Instance | undefined): void {
    if (instance !== undefined) this.#unwanted.add(instance.registration);
  }

  removed(by: SimNode, removal: Removal): void {
    this.#unwanted.add(removal.registration);
    this.#removals.set(by, [...(this.#removals.get(by) ?? []), removal]);
  }

  diskDamaged(node: SimNode): void {
    this.#removals.delete(node);
  }

  /** Call when a transaction has changed a node's local registrations. */
  saved(node: SimNode, before: Registrations, after: Registrations): void {
    for (const [id, instance] of before) {
      if (!isSame(after.get(id), instance) && !this.#unwanted.has(instance.registration))
        this.#report(node, `it discarded ${id} (${instance.registration}), which nobody removed`);
    }
  }

  atEnd(ownOf: (node: SimNode) => Registrations, rivalOf: (node: SimNode) => Address | null): void {
    // Under a permanent partition, nodes disagree on which nodes are alive.
    if ((this.#context.sides ?? null) !== null) return;
    const live = this.#context.nodes.filter((node) => node.live);
    for (const node of live) {
      if (node.store === null) continue;
      const tables = readTables(node.store);
      for (const name of new Set([...tables.keys(), ...live.map((one) => one.name)])) {
        const machines = live.filter((one) => one.name === name);
        const problem =
          machines.length === 0
            ? problemOfDead(tables, name)
            : problemOfLiving(tables, machines, ownOf, rivalOf);
        if (problem !== null) this.#report(node, `${name}: ${problem}`);
      }
      this.#checkRemovals(node, tables);
    }
  }

  #checkRemovals(at: SimNode, tables: Tables): void {
    for (const [by, removals] of this.#removals) {
      if (!by.live) continue;
      for (const { node, registration } of removals) {
        // If nodes share a name, the running one deletes the removals made by the absent one (CA04).
        if (this.#context.nodes.filter(({ name }) => name === node).length > 1) continue;
        for (const [id, instance] of (tables.get(node) ?? noRows).instances) {
          if (instance.registration === registration)
            this.#report(at, `${node}: ${id} (${registration}) was removed for good, and is back`);
        }
      }
    }
  }

  #report(node: SimNode, detail: string): void {
    this.#context.report("catalog", node.n, detail);
  }
}

function problemOfDead(tables: Tables, name: string): string | null {
  const { holder, instances, removals, awayMs } = tables.get(name) ?? noRows;
  if (holder !== undefined || instances.size > 0) return "it is dead, and was not reaped";
  return awayMs !== undefined && removals.size === 0
    ? "it was reaped, but its absence stays"
    : null;
}

function problemOfLiving(
  tables: Tables,
  machines: readonly SimNode[],
  ownOf: (node: SimNode) => Registrations,
  rivalOf: (node: SimNode) => Address | null,
): string | null {
  const { holder, instances, removals, awayMs } = tables.get(machines[0]?.name ?? "") ?? noRows;
  const owner = machines.find(({ address }) => address === holder);
  if (owner === undefined) return "it is alive, but no living machine has the name";
  for (const machine of machines) {
    if (rivalOf(machine) !== (machine.address === holder ? null : holder))
      return `${machine.address} is wrong about who has the name`;
  }
  const own = ownOf(owner);
  for (const [id, instance] of own) {
    if (!isSame(instances.get(id), instance))
      return `the living instance ${id} (${instance.registration}) is missing or outdated`;
  }
  for (const id of instances.keys()) if (!own.has(id)) return `${id} is listed, but not registered`;
  if (removals.size > 0) return "it is alive, and a removal stays";
  return awayMs === undefined ? null : "it is alive, and its absence stays";
}
