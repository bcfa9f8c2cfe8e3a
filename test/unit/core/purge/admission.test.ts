import { expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import { Admission } from "../../../../core/purge/admission.ts";

const [level, behind] = ["level", "behind"] as [Address, Address];
const listed = (...members: Address[]) => new Map(members.map((address) => [address, 1]));

test("CT04: being listed in a round admits no member that was left behind, during it or after", () => {
  const admission = new Admission();
  admission.told(level, 1, 5);
  admission.told(behind, 1, 3);
  admission.joined(9, listed(level, behind), 5);
  for (const round of [9, 5]) {
    admission.round = round;
    expect([admission.admits(level), admission.admits(behind)]).toEqual([true, false]);
  }
});

test("CT04: a member of a cancelled round is not taken for one of an earlier-numbered round", () => {
  const admission = new Admission();
  admission.joined(9, listed(level, behind), 0);
  admission.joined(7, listed(level), 0);
  admission.round = 7;
  expect([admission.admits(level), admission.admits(behind)]).toEqual([true, false]);
});

test("CT28: a member that repeats its report is doubted only once in an epoch", () => {
  const admission = new Admission();
  const member = "n1" as Address;
  admission.round = 5;
  for (const epoch of [1, 2]) {
    admission.told(member, epoch, 5);
    expect([admission.doubt(member), admission.admits(member)]).toEqual([true, false]);
    expect(admission.told(member, epoch, 5)).toBe(true);
    expect([admission.doubt(member), admission.admits(member)]).toEqual([false, true]);
  }
});
