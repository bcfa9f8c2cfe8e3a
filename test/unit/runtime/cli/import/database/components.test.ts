import fc from "fast-check";
import { expect, test } from "vitest";
import { componentsOf } from "../../../../../../runtime/cli/import/database/components.ts";

test("nodes share a component if each reaches the other, and come after all else that they reach", () => {
  const nodes = [0, 1, 2, 3, 4, 5, 6, 7];
  const edgeLists = fc.array(fc.tuple(fc.nat(7), fc.nat(7)), { maxLength: 14 });
  fc.assert(
    fc.property(edgeLists, (edges) => {
      const { order, ends } = componentsOf(
        8,
        edges.toSorted(([a], [b]) => a - b),
      );
      const place = (node: number): number => ends.findIndex((end) => order.indexOf(node) < end);
      const reaches = (from: number, to: number): boolean => {
        const reached = new Set([from]);
        for (const node of reached) for (const [a, b] of edges) if (a === node) reached.add(b);
        return reached.has(to);
      };
      expect(Array.from(order.toSorted())).toEqual(nodes);
      for (const [a, b] of edges) expect(place(b)).toBeLessThanOrEqual(place(a));
      for (const a of nodes) {
        for (const b of nodes) expect(place(a) === place(b)).toBe(reaches(a, b) && reaches(b, a));
      }
    }),
  );
});
