/** `expect.poll` on virtual time. */
import { expect } from "vitest";
import { within } from "../whole-cluster.ts";

const matchers = [
  "toBe",
  "toBeGreaterThan",
  "toBeTypeOf",
  "toContain",
  "toEqual",
  "toHaveLength",
  "toMatch",
  "toMatchObject",
] as const;

type Matchers = Record<(typeof matchers)[number], (expected: unknown) => Promise<void>>;

/** Calls `read` until its result matches. An exception counts as a mismatch. @param timeout in virtual milliseconds */
export function poll(
  read: () => unknown,
  { timeout = 60_000 } = {},
): Matchers & { readonly not: Matchers } {
  const failure = new Error(`no match within ${timeout / 1000} s of virtual time`);
  const retry = async (check: (value: unknown) => void): Promise<void> => {
    const matches = async (): Promise<boolean> => {
      try {
        check(await read());
        return true;
      } catch (error) {
        failure.cause = error;
        return false;
      }
    };
    if (!(await within(timeout, matches))) throw failure;
  };
  const all = (isNegated: boolean): Matchers =>
    Object.fromEntries(
      matchers.map((name) => [
        name,
        (expected: unknown) =>
          retry((value) => {
            const assertion = isNegated ? expect(value).not : expect(value);
            Reflect.apply(assertion[name], assertion, [expected]);
          }),
      ]),
    ) as Matchers;
  return { ...all(false), not: all(true) };
}
