/** Which side of a reseed stops. */
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { MissedReseed } from "../../../../core/life-cycle/missed-reseed.ts";
import { maxReseedId, minReseedId, nextReseedId } from "../../../../core/life-cycle/reseed-ids.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

const [peer, other] = [address("10.0.0.1:1"), address("10.0.0.2:1")];
const notice = { peer, id: minReseedId + 7 };

test("RD16: of two members at any stages of a row of reseeds, exactly the earlier one stops", () => {
  const rng = createRng("reseeds");
  const below = (limit: number) => rng.below(limit);
  const firsts = Array.from({ length: 50 }, () => nextReseedId([], below));
  for (const first of [minReseedId, maxReseedId - 1, ...firsts]) {
    const ids = [first];
    // The backup may be from before the last reseed, or the node may have missed that one.
    while (ids.length < 8)
      ids.push(nextReseedId([ids[rng.below(ids.length)] as number, ...ids.slice(-1)], below));
    for (const [i, own] of [null, ...ids].entries())
      for (const [j, id] of [0, ...ids].entries()) {
        const missed = new MissedReseed(own, null);
        missed.hear({ peer, id }, "member");
        expect(missed.why !== null, `${own} hears ${id}`).toBe(i < j);
      }
  }
});

test("RD16: a member's notice lasts until that member is back or forgotten", () => {
  const missed = new MissedReseed(null, notice);
  missed.admitted(other);
  missed.review({ hasEnded: (one) => one === other });
  expect(missed.why).toContain(`patina reseed --join ${notice.id}`);
  missed.admitted(peer);
  expect(missed.why).toBeNull();
  missed.hear(notice, "member");
  missed.review({ hasEnded: (one) => one === peer });
  expect(missed.why).toBeNull();
});

test("RD16: a stranger stops nobody, and a bootstrap node only a lone node that has had no reseed", () => {
  const [plain, reseeded] = [new MissedReseed(null, null), new MissedReseed(minReseedId, null)];
  plain.hear(notice, "stranger");
  reseeded.hear(notice, "bootstrap");
  expect([plain.why, reseeded.why]).toEqual([null, null]);
  plain.hear(notice, "bootstrap");
  expect([plain.why, plain.ofMember]).toEqual([expect.stringContaining("bootstrap"), null]);
  plain.admitted(other);
  expect(plain.why).toBeNull();
});
