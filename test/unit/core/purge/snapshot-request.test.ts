import { expect, test } from "vitest";
import { type Address, address } from "../../../../core/base/ids.ts";
import type { PurgerOptions } from "../../../../core/purge/context.ts";
import { SnapshotRequest } from "../../../../core/purge/snapshot-request.ts";
import type { Effect, Now } from "../../../../core/node/event.ts";

test("CT11: after 15 s a node asks any member that is not behind it, since those ahead may have gone", () => {
  const [ahead, level, behind] = [2, 3, 4].map((n) => address(`10.0.0.${n}:1`));
  const options = {
    members: { alivePeers: () => [{ address: level }, { address: behind }] },
    ids: { next: () => 1 },
    rng: { below: () => 0 },
  };
  const request = new SnapshotRequest(options as unknown as PurgerOptions, {
    ahead: () => ({ peers: [ahead as Address], era: 1 }),
    isLevel: (_now, member) => member !== behind,
  });
  const askedAt = (monoMs: number) => {
    const out: Effect[] = [];
    request.ask({ monoMs } as Now, out);
    return out.flatMap((effect) => (effect.type === "outdated" ? effect.peers : []));
  };
  expect([1000, 15_999, 16_000].map(askedAt)).toEqual([[ahead], [ahead], [ahead, level]]);
});
