import { expect, test } from "vitest";
import { type ErrorCode, errorOf, withOutcome } from "../../../../runtime/client/patina-error.ts";
import { errorStatus } from "../../../../runtime/front/http/api-error.ts";

// `ErrorCode` cannot grow, since a program may have a case for each of its members.
type OfNodes = Exclude<ErrorCode, "unreachable" | "unknown"> | "unavailable";

test("the client knows the codes that the API has, and no others", () => {
  // The compiler holds one against the other.
  const known: Readonly<Record<OfNodes, number>> = errorStatus;
  const had: readonly OfNodes[] = Object.keys(errorStatus) as (keyof typeof errorStatus)[];
  expect(had.every((code) => known[code] >= 200)).toBe(true);
});

test("the failed statement is found in the result, even if the error is reported beside it", () => {
  const error = { error: "the statement changed no row", code: "nothing_changed" };
  const result = { ...error, statement: 2 };
  for (const body of [{ results: [result] }, { results: [result], ...error }]) {
    const told = errorOf(409, JSON.stringify(body));
    expect([told.code, told.statement]).toEqual(["nothing_changed", 2]);
    expect(withOutcome(told, true)).toMatchObject({ statement: 2, mayHaveRun: true });
  }
  expect(errorOf(503, JSON.stringify({ results: [error], ...error })).statement).toBeNull();
});
