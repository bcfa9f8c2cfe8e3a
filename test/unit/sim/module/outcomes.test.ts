/** Which documented outcomes a history could have had, and which it had. */
import { expect, test } from "vitest";
import type { Call } from "../../../../sim/module/api.ts";
import { mergeOutcomes, neverSeen, outcomesOf } from "../../../../sim/module/outcomes.ts";

const ok = (value?: object) => ({ answer: { ok: true, status: 200, value } });
const lost = (committed: boolean) => ({
  answer: { ok: false, status: 0, code: "unreachable", mayHaveRun: true },
  committed,
});

function seen(...calls: object[]): string[] {
  const usual = { client: "a", op: "request", statements: [], options: {}, startMs: 0 };
  const outcomes = outcomesOf(
    calls.map((call, id) => ({ id, ...usual, ...call }) as unknown as Call),
  );
  return Object.keys(outcomes).filter((name) => outcomes[name]);
}

test("only what the calls could have had is missed, and one run that had it is enough", () => {
  const write = { op: "execute", statements: [], options: { wait: 1 }, ...ok() };
  const [plain, late] = [200, 202].map((status) =>
    outcomesOf([{ ...write, answer: { ok: true, status } } as unknown as Call]),
  );
  expect(neverSeen(plain)).toHaveLength(3);
  expect(neverSeen(mergeOutcomes(late ?? {}, plain))).toEqual([
    "a write of unknown outcome that had committed",
    "a write of unknown outcome that had not committed",
  ]);
});

test("a lost answer that the client's own retry hides is no unknown outcome", () => {
  const tries = (...all: object[]) =>
    seen(...all.map((one) => ({ op: "execute", idempotencyKey: "k", ...one })));
  expect(tries(lost(true), ok())).toEqual([]);
  expect(tries(lost(true), lost(false), lost(false), lost(false), ok())).toEqual([
    "a write of unknown outcome that had committed",
  ]);
  expect(tries(lost(false))).toEqual(["a write of unknown outcome that had not committed"]);
});

test("a lock is lost if its holder is told so, or goes for its TTL without a renewal", () => {
  const of = (action: string) => ({ route: `POST /v1/locks/${action}`, data: { session: "s" } });
  const held = [
    { ...of("open"), data: { ttl: 2 }, ...ok({ session: "s" }) },
    { ...of("acquire"), ...ok({ state: "held" }) },
  ];
  expect(seen(...held, { ...of("release"), startMs: 1999, ...ok({}) })).toEqual([]);
  for (const last of [
    { ...of("release"), startMs: 2000, ...ok({}) },
    { ...of("renew"), ...ok({ state: "lost" }) },
  ])
    expect(seen(...held, last)).toEqual(["a lock that was lost"]);
});

test("a live query resumes by its id, or begins again", () => {
  const begun = {
    op: "query",
    route: "POST /v1/subscriptions",
    statements: [{ sql: "q" }],
    ...ok(),
  };
  expect(seen(begun, { ...begun, client: "b" })).toEqual([]);
  expect(seen(begun, begun)).toEqual(["a live query that began again"]);
  expect(seen(begun, { route: "GET /v1/subscriptions/1f?from=3", ...ok() })).toEqual([
    "a live query that was resumed",
  ]);
});
