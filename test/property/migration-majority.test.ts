/** The decision which side of a divided cluster may write rows in a migration. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { address } from "../../core/base/ids.ts";
import { isCutOff, isMajority, obstacleTo } from "../../core/migration-lock/majority.ts";
import type { Absentee, HeldMigrationLock } from "../../core/migration-lock/port.ts";
import { refusalFor } from "../../runtime/engine/service/migration-lock/migration-work.ts";

type Why = Absentee["why"];

const running: readonly Why[] = ["down", "unreachable", "stalled", "behind"];
const why = fc.constantFrom<Why>(...running, "stopped");
const absentee = (reason: Why, i = 0): Absentee => ({
  address: address(`10.0.0.${i}:1`),
  name: `n${i}`,
  why: reason,
});

function lockOf(present: number, reasons: readonly Why[], undecided = 0): HeldMigrationLock {
  const absent = reasons.map(absentee);
  return {
    absent,
    isCutOff: isCutOff(present, absent),
    hasMajority: isMajority(present, absent),
    undecided: absent.slice(0, undecided),
  };
}

test("TU10: two migration locks with a majority have a member in common, unless each side has seen all of the other stop", () => {
  // How each of two migration locks counts the member.
  const member = fc.oneof(
    fc.tuple(fc.constant("present" as const), why),
    fc.tuple(why, fc.constant("present" as const)),
    fc.tuple(why, why),
  );
  const cluster = fc.array(member, { minLength: 2, maxLength: 7 });
  fc.assert(
    fc.property(cluster, (members) => {
      const sides = [0, 1].map((side) => {
        const absent = members.map((one) => one[side]!).filter((one) => one !== "present");
        const present = members.length - absent.length;
        const hasMajority = present > 0 && lockOf(present, absent).hasMajority;
        return {
          hasMajority,
          isWitness: absent.every((one) => one === "stopped"),
        };
      });
      if (sides.every(({ hasMajority }) => hasMajority))
        expect(sides.map(({ isWitness }) => isWitness)).toEqual([true, true]);
    }),
    { numRuns: 5000, seed: 88 },
  );
});

test("TU10: a member that is no longer absent never takes a permission away", () => {
  const work = fc.record({ converts: fc.boolean(), writes: fc.boolean() });
  const allowed = fc.constantFrom("none", "minority", "any");
  const reasons = fc.array(why, { minLength: 1, maxLength: 6 });
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 6 }),
      reasons,
      work,
      allowed,
      (present, absent, what, level) => {
        if (obstacleTo(what, lockOf(present, absent), level) === null)
          expect(obstacleTo(what, lockOf(present + 1, absent.slice(1)), level)).toBeNull();
      },
    ),
    { numRuns: 2000, seed: 88 },
  );
});

test.each<[string, number, Why[], boolean]>([
  ["a node without members", 1, [], true],
  ["one of two, while the other is stopped", 1, ["stopped"], true],
  ["one of two, while the other is down", 1, ["down"], false],
  ["one of three, while the others are stopped", 1, ["stopped", "stopped"], false],
  ["two of three", 2, ["stalled"], true],
  ["two of four, while only one other is stopped", 2, ["stopped", "down"], false],
])("TU10: whether %s is a majority", (_, present, absent, expected) => {
  expect(lockOf(present, absent).hasMajority).toBe(expected);
});

test("TU10: a stop that a node remembers from an earlier run decides no tie", () => {
  expect(isMajority(1, [{ ...absentee("stopped"), isRecalled: true }])).toBe(false);
});

test("TU10, TU11: what each setting of patina.allow_absent lets a migration do", () => {
  const migrationLocks = [
    lockOf(3, []),
    lockOf(2, ["down"]),
    lockOf(2, ["down"], 1),
    lockOf(1, ["down", "down"]),
  ];
  const row = (converts: boolean, writes: boolean, allowed: "none" | "minority" | "any") =>
    migrationLocks
      .map(
        (migrationLock) => obstacleTo({ converts, writes }, migrationLock, allowed)?.kind ?? "ok",
      )
      .join(" ");
  expect(row(false, false, "none")).toBe("ok ok ok ok");
  expect(row(false, true, "none")).toBe("ok ok undecided minority");
  expect(row(true, false, "none")).toBe("ok absent absent absent");
  expect(row(true, true, "minority")).toBe("ok ok undecided minority");
  expect(row(true, true, "any")).toBe("ok ok ok ok");
});

test("TU10: a refusal without a majority warns of both ways in which the migration could run twice", () => {
  const hintOf = (kind: "absent" | "minority", migrationLock: HeldMigrationLock) =>
    refusalFor(
      { kind, members: migrationLock.absent },
      { converted: ["a"], written: ["a"] },
      migrationLock,
    ).hint;
  for (const kind of ["absent", "minority"] as const)
    expect(hintOf(kind, lockOf(1, ["down", "down"]))).toMatch(
      /effect twice.*forget only .*may have run the migration/,
    );
  expect(hintOf("absent", lockOf(2, ["down"]))).not.toMatch(/twice|may have run/);
});
