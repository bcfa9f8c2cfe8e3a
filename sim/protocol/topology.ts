/** Builds the graphs of initial nodes that `node.neighbors` offers to a custom protocol. All are connected and undirected. */
import type { Rng } from "../../core/base/rng.ts";
import { readInteger, readOneOf, ScenarioError } from "../scenario/json-reader.ts";
import type { Topology } from "./api.ts";
import { randomOf } from "./random.ts";

type Edge = readonly [number, number];

const names: readonly Topology[] = ["line", "ring", "grid", "tree", "random", "full"];

export class Topologies {
  readonly #nodes: readonly number[];
  readonly #rng: Rng;
  readonly #graphs = new Map<string, Set<number>[]>();

  constructor(count: number, rng: Rng) {
    this.#nodes = Array.from({ length: count }, (_, n) => n);
    this.#rng = rng;
  }

  neighbors(n: number, given: Topology, givenDegree?: number): number[] {
    const name = readOneOf(given, "neighbors", names);
    if (givenDegree !== undefined && name !== "tree" && name !== "random") {
      throw new ScenarioError("neighbors", 'only "tree" and "random" take a degree');
    }
    if (name === "full") return this.#nodes.filter((other) => other !== n);
    const degree = readInteger(givenDegree ?? (name === "tree" ? 2 : 4), "degree", 2, 100);
    const key = `${name}/${degree}`;
    let graph = this.#graphs.get(key);
    if (graph === undefined) {
      graph = this.#nodes.map(() => new Set());
      for (const [a, b] of this.#edges(name, degree)) {
        if (a === b || b < 0) continue;
        graph[a]?.add(b);
        graph[b]?.add(a);
      }
      this.#graphs.set(key, graph);
    }
    return [...(graph[n] ?? [])].sort((a, b) => a - b);
  }

  /** An edge to a negative number stands for none. */
  #edges(name: Exclude<Topology, "full">, degree: number): Edge[] {
    const nodes = this.#nodes;
    switch (name) {
      case "line":
        return nodes.map((n) => [n, n - 1]);
      case "ring":
        return ringOf(nodes);
      case "tree":
        return nodes.map((n) => [n, Math.floor((n - 1) / degree)]);
      case "grid": {
        const width = Math.ceil(Math.sqrt(nodes.length));
        return nodes.flatMap((n): Edge[] => [
          [n, n - width],
          [n, n % width === 0 ? -1 : n - 1],
        ]);
      }
      case "random": {
        // Rings in random order, the first of which connects the graph. An odd degree takes every other edge of one.
        const random = randomOf(this.#rng.fork(`${degree}`));
        const ring = (): Edge[] => ringOf(random.sample(nodes, nodes.length));
        const whole = Array.from({ length: degree >> 1 }, ring).flat();
        return degree % 2 === 0 ? whole : [...whole, ...ring().filter((_, i) => i % 2 === 1)];
      }
    }
  }
}

function ringOf(nodes: readonly number[]): Edge[] {
  return nodes.map((n, i) => [n, nodes.at(i - 1) as number]);
}
