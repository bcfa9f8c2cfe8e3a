import { describe, expect, test } from "vitest";
import type { Greeting, History } from "../../../../core/lineage/greeting.ts";
import { decisionOn } from "../../../../core/lineage/decision.ts";

function side(history: History, more: Partial<Greeting> = {}): Greeting {
  return { marks: ["mark"], history, role: "joiner", expects: "nothing", ...more };
}

describe.each([
  ["exclusive", "rows", "prevail", "prevail", "prevail"],
  ["rows", "rows", "unite", "refuse", "yield"],
  ["exclusive", "exclusive", "unite", "refuse", "unite"],
  ["rows", "exclusive", "yield", "yield", "yield"],
] as const)(
  "a node with the history %s, whose peer has %s",
  (own, peer, related, forked, invited) => {
    test(`must ${related} if they have a common past`, () => {
      expect(decisionOn(side(own), side(peer), true)).toBe(related);
    });

    test(`must ${forked} if they have since claimed the same numbers`, () => {
      const one = side(own, { claims: [[1, 100, 7]] });
      const other = side(peer, { claims: [[1, 100, 8]] });
      expect(decisionOn(one, other, true)).toBe(forked);
    });

    test(`must ${invited} if an operator merges their clusters`, () => {
      expect(decisionOn(side(own, { expects: "merge" }), side(peer), false)).toBe(invited);
      expect(decisionOn(side(own), side(peer, { expects: "merge" }), false)).toBe(invited);
    });

    test("must refuse if they have no common past, and no reason to join", () => {
      expect(decisionOn(side(own), side(peer), false)).toBe("refuse");
    });
  },
);
