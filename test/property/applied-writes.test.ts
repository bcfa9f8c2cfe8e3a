/** Nodes that list overlapping parts of the same writes apply them in any order. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { formatHlc } from "../../core/clock/hlc.ts";
import type { Increments } from "../../core/node/left-out.ts";
import { appliedIn, AppliedWrites, type Listed } from "../../core/rejoin/applied-writes.ts";
import { deep } from "../depth.ts";

const timestampAt = (n: number): string => (n === 0 ? "" : formatHlc({ ms: n, counter: 0 }));
const sum = (amounts: readonly number[]): number => amounts.reduce((a, b) => a + b, 0);

function entryOf(increments: Increments[]): Listed {
  const source = { table: "t", columns: [], stamp: timestampAt(1), cells: [], increments };
  return { action: "add", key: "k", columns: ["n"], source };
}

/** Applies the entries in order, each on a node that knows the others' records only as text. @returns what they added */
function applyAll(entries: readonly Listed[]): number {
  const rows: string[] = [];
  let added = 0;
  for (const entry of entries) {
    const applied = new AppliedWrites();
    for (const record of rows.toReversed().flatMap(appliedIn)) applied.add(record);
    const remaining = applied.remaining(entry);
    if (remaining === null) continue;
    added += Number(remaining.amounts.get("n"));
    rows.push(JSON.stringify([remaining.record]));
  }
  return added;
}

const amounts = fc.array(fc.integer({ min: -9, max: 9 }), { minLength: 6, maxLength: 6 });
const upTo = fc.integer({ min: 2, max: 6 });

test("CT29: nodes that were away together add each increment of each actor once", () => {
  const nodes = fc.array(fc.tuple(upTo, upTo), { minLength: 1, maxLength: 5 });
  const property = fc.property(
    fc.tuple(amounts, amounts),
    nodes,
    fc.nat(1),
    (actors, held, had) => {
      const entries = held.map((heads) =>
        entryOf(
          actors.map((own, i) => {
            const head = heads[i] as number;
            const [amount, total] = [sum(own.slice(had, head)), sum(own.slice(0, head))];
            const timestamps = { after: timestampAt(had), upTo: timestampAt(head) };
            return {
              column: "n",
              actor: `${i}`,
              life: "/1",
              ...timestamps,
              amount: `${amount}`,
              total: `${total}`,
            };
          }),
        ),
      );
      const known = actors.flatMap((own, i) =>
        own.slice(had, Math.max(...held.map((one) => one[i] as number))),
      );
      expect(applyAll(entries)).toBe(sum(known));
    },
  );
  fc.assert(property, { numRuns: deep(70) });
});

test("CT29: of the increments after a lost write, those that are applied count once", () => {
  const property = fc.property(amounts, fc.array(fc.nat(5)), (own, order) => {
    const entries = order.map((at) => {
      const numbers = { amount: `${own[at]}`, total: `${sum(own.slice(0, at + 1))}` };
      return entryOf([
        { column: "n", actor: "a", life: "/1", after: null, upTo: timestampAt(at + 1), ...numbers },
      ]);
    });
    expect(applyAll(entries)).toBe(sum(own.filter((_, at) => order.includes(at))));
  });
  fc.assert(property, { numRuns: deep(70) });
});

test.each(["", "{}", "[null]", '[{"written":"","marks":[["a","b","1.5"]]}]', '[{"marks":[]}]'])(
  "CT29: a malformed record is ignored: %s",
  (text) => expect(appliedIn(text)).toEqual([]),
);
