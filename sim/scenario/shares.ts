/** Assigns nodes to the groups of a partition that a scenario gives as shares, such as `[0.3, "rest"]`. */
import { ScenarioError, show } from "./json-reader.ts";

/** How far the sum of the shares may be from 1, so that thirds can be written as 0.33. */
const tolerance = 0.011;

/** Cuts the nodes 0 to `nodes` − 1 into consecutive groups. One share may be "rest". */
export function groupsOfShares(json: readonly unknown[], path: string, nodes: number): number[][] {
  const rest = json.indexOf("rest");
  const shares = json.map((share, g) => {
    if (g === rest) return 0;
    if (typeof share === "number" && share > 0 && share < 1) return share;
    throw new ScenarioError(
      `${path}[${g}]`,
      `must be a list of nodes, as in [[0, 1], [2, 3]], or a share between 0 and 1, as in [0.3, "rest"]; not ${show(share)}`,
    );
  });
  const sum = Number(shares.reduce((a, b) => a + b, 0).toFixed(6));
  if (rest < 0 ? Math.abs(sum - 1) > tolerance : sum >= 1) {
    const mend =
      rest < 0 ? 'they must add up to 1, or one be "rest"' : 'nothing is left for "rest"';
    throw new ScenarioError(path, `the shares add up to ${sum}; ${mend}`);
  }
  if (nodes < shares.length) {
    throw new ScenarioError(path, `${shares.length} groups need as many nodes; there are ${nodes}`);
  }
  if (rest >= 0) shares[rest] = 1 - sum;
  return grow(
    shares.map(() => []),
    shares,
    0,
    nodes,
  );
}

/** Adds the nodes from `from` to `to` − 1, so that no group is empty and the sizes come closest to the weights. */
export function grow(
  groups: readonly (readonly number[])[],
  weights: readonly number[],
  from: number,
  to: number,
): number[][] {
  const sizes = groups.map(({ length }) => length);
  for (let n = from; n < to; n++) {
    // Sainte-Laguë's rule; the small term lets the earlier group win a tie despite rounding.
    const claims = sizes.map((size, g) =>
      size === 0 ? Infinity : (weights[g] as number) / (2 * size + 1) - g * 1e-14,
    );
    (sizes[claims.indexOf(Math.max(...claims))] as number)++;
  }
  let next = from;
  return groups.map((group, g) => [
    ...group,
    ...Array.from({ length: (sizes[g] as number) - group.length }, () => next++),
  ]);
}
