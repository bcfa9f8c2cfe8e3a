/** Visits every state that a small cluster can reach within a budget of steps, and heals it in favour of each era. */
import {
  cloneCluster,
  type Cluster,
  newCluster,
  type Scope,
  type Setup,
  type Step,
  take,
} from "./cluster.ts";
import { StateNames } from "./state-names.ts";
import type { History } from "./histories.ts";
import type { Mutant } from "./mutants.ts";
import type { Statement } from "./statements.ts";
import { type Difference, judge } from "./verdict.ts";

/** The most steps of each kind in a history. Kinds that are not named do not occur. */
export type Budget = Readonly<Partial<Record<Step["type"], number>>>;

export interface Bounds {
  readonly setup: Setup;
  readonly scope: Scope;
  /** The transactions to choose from. */
  readonly transactions: readonly (readonly Omit<Statement, "value">[])[];
  readonly budget: Budget;
}

export type Report = (history: History, difference: Difference) => void;

function subsetsOf(names: readonly string[]): string[][] {
  return names.reduce<string[][]>(
    (sets, name) => [...sets, ...sets.map((set) => [...set, name])],
    [[]],
  );
}

/** All clocks stand still, so timestamps come only from what a write overwrites, and ties are common. */
function writesAt(at: string, { setup, scope, transactions }: Bounds, value: number): Step[] {
  const mayNeedSchema = setup.lackingSchema !== undefined && !setup.lackingSchema.includes(at);
  return transactions.flatMap((transaction) => {
    const statements = transaction.map((statement) => ({ ...statement, value }));
    const write = { type: "write", at, scope, statements, clock: 0, needsSchema: false } as const;
    return mayNeedSchema ? [write, { ...write, needsSchema: true }] : [write];
  });
}

function stepsOf(type: Step["type"], cluster: Cluster, at: string, bounds: Bounds): Step[] {
  const peers = cluster.nodes.filter(({ name }) => name !== at);
  switch (type) {
    case "write":
      return writesAt(at, bounds, cluster.written.size + 1);
    case "pull":
    case "rejoin":
    case "fetch":
      return peers.map(({ name }) => ({ type, at, from: name }));
    case "take":
      return peers.flatMap((peer) => {
        const actors = new Set([...peer[bounds.scope].held.values()].map(({ actor }) => actor));
        return [...actors].map((actor) => ({ type, at, from: peer.name, actor }));
      });
    case "round": {
      // Without proposals, it makes no difference which member leads.
      const names = peers.map(({ name }) => name);
      const led = names.filter((name) => name > at || "propose" in bounds.budget);
      return subsetsOf(led).map((others) => ({ type, at, others }));
    }
    case "rekey":
      return subsetsOf(peers.map(({ name }) => name)).map((others) => ({ type, at, others }));
    default:
      return [{ type, at }];
  }
}

/** One node of each era. */
function winnersOf({ nodes }: Cluster): number[] {
  const eras = nodes.map((node) => `${node.shared.era} ${node.regional.era}`);
  return [...new Set(eras)].map((era) => eras.indexOf(era));
}

function covers(budget: Budget, other: Budget): boolean {
  return Object.entries(other).every(([type, left]) => (budget[type as Step["type"]] ?? 0) >= left);
}

/** @returns the number of distinct states */
export function explore(bounds: Bounds, mutant: Mutant | null, report: Report): number {
  const { setup } = bounds;
  const names = new StateNames();
  /** For each state, the budgets with which it was left. */
  const visited = new Map<string, Budget[]>();

  function visit(cluster: Cluster, steps: readonly Step[], budget: Budget): void {
    const state = names.of(cluster);
    const earlier = visited.get(state) ?? [];
    if (earlier.some((one) => covers(one, budget))) return;
    visited.set(state, [...earlier, budget]);
    for (const winner of earlier.length === 0 ? winnersOf(cluster) : []) {
      const difference = judge(cluster, winner);
      if (difference !== null) report({ setup, steps, winner }, difference);
    }
    for (const [type, left] of Object.entries(budget) as [Step["type"], number][]) {
      if (left === 0) continue;
      const rest = { ...budget, [type]: left - 1 };
      for (const step of cluster.nodes.flatMap(({ name }) =>
        stepsOf(type, cluster, name, bounds),
      )) {
        const next = cloneCluster(
          cluster,
          "others" in step ? [step.at, ...step.others] : [step.at],
        );
        take(next, step);
        visit(next, [...steps, step], rest);
      }
    }
  }

  visit(newCluster(setup, mutant), [], bounds.budget);
  return visited.size;
}
