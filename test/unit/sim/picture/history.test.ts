/** The picture of a history. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { Operation } from "../../../../sim/history/operation.ts";
import { historySvg } from "../../../../sim/picture/history.ts";
import { layOutHistory } from "../../../../sim/picture/history-layout.ts";

function call(
  id: number,
  start: number,
  end: number | null,
  more: Partial<Operation> = {},
): Operation {
  const outcome = end === null ? "unknown" : "ok";
  return { id, client: `c${id % 3}`, op: "read", result: id, start, end, outcome, ...more };
}

test("boxes keep the order and the overlaps of their calls, stay in the picture, and cover no other", () => {
  const spans = fc.array(fc.tuple(fc.nat(20), fc.option(fc.nat(8))), {
    minLength: 1,
    maxLength: 12,
  });
  fc.assert(
    fc.property(spans, (all) => {
      const calls = all.map(([start, length], id) =>
        call(id, start, length === null ? null : start + length),
      );
      const { boxes } = layOutHistory(calls, { calls: calls.map(({ id }) => id) }, 700);
      const drawn = boxes.flatMap((box) =>
        box.id === undefined ? [] : { ...box, ...(calls[box.id] as Operation) },
      );
      expect(drawn).toHaveLength(calls.length);
      for (const a of drawn) {
        expect(a.x + a.width).toBeLessThan(700);
        for (const b of drawn.filter((other) => other !== a && other.start >= a.start)) {
          const isApart = a.x + a.width <= b.x + 1e-6;
          if (a.end !== null && a.end !== b.start) expect(isApart).toBe(a.end < b.start);
          expect(isApart || a.y !== b.y).toBe(true);
        }
      }
    }),
  );
});

test("a long history shows its conflict, and says how many calls it leaves out", () => {
  const calls = Array.from({ length: 5000 }, (_, id) => call(id, 2 * id, 2 * id + 1));
  const svg = historySvg(calls, { calls: [7, 4000] });
  for (const text of [">read → 7<", ">read → 4000<", ">read → 3999<", " of 5000 calls"])
    expect(svg).toContain(text);
  expect(historySvg(calls, { calls: calls.map(({ id }) => id) })).toContain(
    "4960 of those are not shown",
  );
});

test("markup and control characters stay text", () => {
  const text = "<b>&\u0001";
  const svg = historySvg([call(0, 0, 1, { client: text, op: text, node: text })], {
    title: text,
    unit: text,
  });
  expect(svg.match(/&lt;b&gt;&amp;\uFFFD/g)).toHaveLength(5);
});
