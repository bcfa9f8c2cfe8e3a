import fc from "fast-check";
import { expect, test } from "vitest";
import { compareText } from "../../../../../../core/crdt/value-order.ts";
import { spellingsOf } from "../../../../../../runtime/engine/catalog/state/spellings.ts";
import { deep } from "../../../../../depth.ts";

test("a name is found in every spelling that has the same lower case", () => {
  const unit = fc.constantFrom(..."a A k K \u212a i I İ \u0307 σ ς Σ ß ẞ - 𐐀 𐐨".split(" "));
  const name = fc.string({ unit, minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.uniqueArray(name, { minLength: 1, maxLength: 60, size: "max" }), (names) => {
      const stored = names.toSorted(compareText);
      const firstFrom = (text: string) => stored.find((one) => compareText(one, text) >= 0);
      for (const [folded, spellings] of Map.groupBy(stored, (one) => one.toLowerCase()))
        expect(spellingsOf(folded, firstFrom).sort(compareText)).toEqual(spellings);
    }),
    { numRuns: deep(18) },
  );
});
