import { expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import { RegionAdmission } from "../../../../core/purge/region-admission.ts";
import { type PurgeState, nothingPurged } from "../../../../core/node/purge-state.ts";

const mark = "0123456789ab";
const peer = "peer" as Address;
const at = (monoMs: number) => ({ monoMs, wallMs: monoMs });

/** The region's last round is 5. @param agreed the regional rows are agreed to round 7 */
function admission(era: number, { closing = 0, agreed = false, leftOut = false } = {}) {
  const round = { round: 7, stable: [], members: [], regions: [{ mark, era: 7, members: [] }] };
  const collection: PurgeState = {
    ...nothingPurged,
    era: 6,
    regions: [{ mark, era: 5, members: [] }],
    region: { mark, era, stable: [] },
    agreed: agreed ? { ...round, region: { mark, era: 7, stable: [] } } : leftOut ? round : null,
  };
  return new RegionAdmission(mark, { collection, closingRegion: closing });
}

test.each([
  ["of the same era", admission(5), { era: 5, round: 0 }, true],
  ["of an earlier era", admission(5), { era: 3, round: 0 }, false],
  ["of a later era", admission(3), { era: 5, round: 0 }, false],
  ["outside this node's round", admission(5, { closing: 7 }), { era: 5, round: 0 }, false],
  ["in this node's round", admission(5, { agreed: true }), { era: 5, round: 7 }, true],
  [
    "that has begun the agreed era first",
    admission(5, { agreed: true }),
    { era: 7, round: 0 },
    true,
  ],
  ["that has yet to begin this era", admission(5), { era: 3, round: 5 }, true],
])("RG10: regional data of a member %s", (_, own, told, isTaken) => {
  expect(own.admits(told)).toBe(isTaken);
});

test("RG10: a node believes that it was left behind only by a round that the cluster knows of", () => {
  const own = admission(3);
  own.heard(at(0), peer, { era: 9, round: 0 });
  expect(own.ahead.size).toBe(0);
  own.heard(at(0), peer, { era: 5, round: 0 });
  expect([...own.ahead]).toEqual([peer]);
});

test("RG10: a round that the region has agreed to without a node leaves it behind after ten seconds", () => {
  const own = admission(5, { leftOut: true });
  for (const ms of [1000, 10_900]) own.heard(at(ms), peer, { era: 5, round: 7 });
  expect(own.ahead.size).toBe(0);
  own.heard(at(11_000), peer, { era: 5, round: 7 });
  expect(own.ahead.size).toBe(1);
});
