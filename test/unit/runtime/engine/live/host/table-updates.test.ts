/** What followers of a table are told of what the store says. */
import { expect, onTestFinished, test, vi } from "vitest";
import { TableUpdates } from "../../../../../../runtime/engine/live/host/table-updates.ts";
import type { NodeService } from "../../../../../../runtime/engine/service/node-service.ts";

type Changed = Parameters<NodeService["onChange"]>[0];

/** @param pace what the follower returns for each batch. */
function play(pace?: Promise<void>) {
  let say: Changed | null = null;
  let announce = (): void => {};
  let statements = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)"];
  const updates = new TableUpdates(
    {
      onChange: (changed) => {
        say = changed;
        return () => (say = null);
      },
      onSchema: (changed) => {
        announce = changed;
        return () => {};
      },
      schema: () => ({ statements, hash: "", tables: [], version: 0 }),
    },
    1000,
  );
  const told: unknown[] = [];
  const watch = (): unknown =>
    updates.watch("kv", null, {
      take: (all) => {
        told.push(...all.map(({ type, key }) => `${type} ${key}`));
        return pace;
      },
      end: ({ code }) => void told.push(code),
    });
  watch();
  return {
    told,
    watch,
    isWatched: () => say !== null,
    say: (changes: Parameters<Changed>[0]) => say?.(changes, {}, null),
    drop: () => {
      statements = [];
      announce();
    },
  };
}

test("writes from before a table was followed are not reported, and do not end the stream", async () => {
  const { told, say } = play();
  await new Promise((resolve) => setImmediate(resolve));
  say([{ table: "kv", keys: [["a"]] }]);
  say([{ table: "kv", keys: null }]);
  say(null);
  say([{ table: "kv", keys: [["b"], ["c"]], fates: ["insert", "delete"] }]);
  expect(told).toEqual(['insert ["b"]', 'delete ["c"]']);
  say(null);
  expect(told.at(-1)).toBe("store_failed");
});

test("LQ06: a table that is dropped before the store watches it ends its followers", () => {
  const { told, drop, watch } = play();
  drop();
  expect(told).toEqual(["sql"]);
  expect(watch).toThrow("table not found in schema: kv");
});

test("a table is no longer watched some time after its last follower was too slow", async () => {
  const read = Promise.withResolvers<void>();
  const { told, say, isWatched } = play(read.promise);
  await new Promise((resolve) => setImmediate(resolve));
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  say(null);
  say([{ table: "kv", keys: [["a"]] }]);
  say([{ table: "kv", keys: Array.from({ length: 40_001 }, (_, i) => [i]) }]);
  read.resolve();
  await vi.advanceTimersByTimeAsync(999);
  expect([told.at(-1), isWatched()]).toEqual(["overloaded", true]);
  await vi.advanceTimersByTimeAsync(1);
  expect(isWatched()).toBe(false);
});
