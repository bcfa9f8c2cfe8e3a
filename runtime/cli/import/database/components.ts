/** Strongly connected components by Tarjan's algorithm, without recursion, and in typed arrays for millions of nodes. */

export interface Components {
  /** All nodes. A component's nodes are adjacent, and come after all that they have edges to. */
  readonly order: Int32Array;
  /** For each component, the index in `order` just past its last node. */
  readonly ends: Int32Array;
}

/** @param edges pairs of nodes, sorted by the first. Nodes count from 0. */
export function componentsOf(count: number, edges: Iterable<readonly number[]>): Components {
  const firstEdge = new Int32Array(count + 1);
  const targets: number[] = [];
  let filled = 0;
  for (const [from = 0, to = 0] of edges) {
    while (filled < from) firstEdge[++filled] = targets.length;
    targets.push(to);
  }
  firstEdge.fill(targets.length, filled + 1);
  const nextEdge = firstEdge.slice();
  const array = (): Int32Array => new Int32Array(count);
  // `low` is 0 before a node is visited, and `done` once it is in `order`.
  const [low, index, path, stack, order, ends] = [
    array(),
    array(),
    array(),
    array(),
    array(),
    array(),
  ];
  const done = 0x7fffffff;
  const get = (from: ArrayLike<number>, at: number): number => from[at] as number;
  let [visited, depth, height, ordered, found] = [0, 0, 0, 0, 0];
  const enter = (node: number): void => {
    low[node] = index[node] = ++visited;
    path[depth++] = stack[height++] = node;
  };
  for (let root = 0; root < count; root++) {
    if (low[root] === 0) enter(root);
    while (depth > 0) {
      const node = get(path, depth - 1);
      const edge = get(nextEdge, node);
      if (edge < get(firstEdge, node + 1)) {
        const target = get(targets, edge);
        if (low[target] === 0) enter(target);
        else {
          low[node] = Math.min(get(low, node), get(low, target));
          nextEdge[node] = edge + 1;
        }
        continue;
      }
      depth--;
      if (low[node] !== index[node]) continue;
      for (let member = -1; member !== node; ) {
        member = order[ordered++] = get(stack, --height);
        low[member] = done;
      }
      ends[found++] = ordered;
    }
  }
  return { order, ends: ends.subarray(0, found) };
}
