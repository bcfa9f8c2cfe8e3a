/** The queries of a template: whom they are asked, how often, and who is told of a change. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { LiveAnswers } from "../../../../../runtime/cli/template/live-answers.ts";
import type { PatinaClient } from "../../../../../runtime/client/client.ts";

interface Asked {
  readonly sql: string;
  readonly signal: AbortSignal;
  tell(value: string): void;
  fail(error: Error): void;
}

/** A client whose live queries have one row, which the test tells. */
function fakeClient() {
  const asked: Asked[] = [];
  const subscribe = (sql: string, _: unknown, { signal }: { signal: AbortSignal }) => {
    let waiting = Promise.withResolvers<unknown>();
    const told = [waiting.promise];
    const another = (settle: () => void): void => {
      settle();
      waiting = Promise.withResolvers();
      told.push(waiting.promise);
    };
    asked.push({
      sql,
      signal,
      tell: (value) =>
        another(() => waiting.resolve({ done: false, value: { rows: [{ value }] } })),
      fail: (error) => another(() => waiting.reject(error)),
    });
    const next = async (): Promise<unknown> => await told.shift();
    return { objects: () => ({ [Symbol.asyncIterator]: () => ({ next }) }) };
  };
  return { asked, client: { subscribe } as unknown as PatinaClient };
}

test("a query is asked once, and followed while renderings ask it", async () => {
  const { asked, client } = fakeClient();
  const changed = vi.fn();
  const answers = new LiveAnswers(changed);
  answers.begin();
  const first = answers.rows(client, "a", { ":x": 1 });
  expect(asked).toHaveLength(1);
  asked[0]?.tell("one");
  expect(await first).toEqual([{ value: "one" }]);
  expect(await answers.rows(client, "a", { ":x": 1 })).toEqual([{ value: "one" }]);
  answers.end();
  expect(changed).not.toHaveBeenCalled();
  asked[0]?.tell("two");
  await expect.poll(() => changed.mock.calls.length).toBe(1);

  answers.begin();
  expect(await answers.rows(client, "a", { ":x": 1 })).toEqual([{ value: "two" }]);
  void answers.rows(client, "a", { ":x": 2 });
  answers.end();
  expect(asked.map(({ signal }) => signal.aborted)).toEqual([false, false]);
  answers.begin();
  answers.end();
  expect(asked.map(({ signal }) => signal.aborted)).toEqual([true, true]);
});

test("a refused query fails its caller and is not a change; a query that ends later is one", async () => {
  const { asked, client } = fakeClient();
  const changed = vi.fn();
  const answers = new LiveAnswers(changed);
  const refused = answers.rows(client, "a", {});
  asked[0]?.fail(new Error("no such table"));
  await expect(refused).rejects.toThrow("no such table");
  await nextTurn();
  expect(changed).not.toHaveBeenCalled();

  const again = answers.rows(client, "a", {});
  asked[1]?.tell("one");
  await again;
  asked[1]?.fail(new Error("the table is gone"));
  await expect.poll(() => changed.mock.calls.length).toBe(1);
  void answers.rows(client, "a", {});
  expect(asked).toHaveLength(3);
});
