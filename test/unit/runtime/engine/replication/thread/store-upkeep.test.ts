import { expect, onTestFinished, test, vi } from "vitest";
import { StoreUpkeep } from "../../../../../../runtime/engine/replication/thread/store-upkeep.ts";
import type { StoreClient } from "../../../../../../runtime/engine/writer/client/store-client.ts";

test("an idle node keeps asking for a round while tombstones remain", async () => {
  vi.useFakeTimers();
  const answer = {
    type: "upkeep",
    more: "no",
    purgeable: "shared",
    askedEra: 0,
    increments: null,
    damage: [],
  };
  const store = { takeDirty: () => false, call: () => Promise.resolve(answer) };
  let asked = 0;
  const upkeep = new StoreUpkeep({
    store: () => store as unknown as StoreClient,
    onRound: () => {},
    reported: () => asked++,
    listed: () => {},
    erase: async () => {},
    damaged: () => {},
  });
  onTestFinished(() => {
    upkeep.stop();
    vi.useRealTimers();
  });
  upkeep.start();
  await vi.advanceTimersByTimeAsync(25_000);
  expect(asked).toBe(3);
});
