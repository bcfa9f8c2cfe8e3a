import { expect, test } from "vitest";
import type { HistoryMember } from "../../../../runtime/client/wire/history.ts";
import {
  extentText,
  omissions,
  revertCommand,
  statementText,
} from "../../../../visualizer/console/history/words.ts";

function member(
  name: string,
  error: string | null,
  gaps: HistoryMember["gaps"] = [],
): HistoryMember {
  return { name, error, gaps, reaches_back_to: null, complete: false };
}

test("members that did not answer are named by cause, and so are gaps", () => {
  const members = [
    member("a", null),
    member("b", "is down"),
    member("c", "is stopped"),
    member("d", "is down"),
    member("e", null, [{ from: "2027-01-05T10:00:00", to: "2027-01-05T10:00:30" }]),
  ];
  expect(omissions({ members })).toEqual([
    "Each of b and d is down, so their writes are not listed.",
    "c is stopped, so its writes are not listed.",
    "e has no record of its writes from 2027-01-05 10:00:00 to 2027-01-05 10:00:30.",
  ]);
});

test("the command comes with all that it undoes, is safe to paste, and needs a whole record", () => {
  const users = { table: "users", inserted: 0, updated: 2986, deleted: 1, recorded: true };
  expect(extentText({ tables: [users] })).toBe(
    "updated 2,986 rows of users and deleted 1 row of users",
  );
  expect(revertCommand({ id: "fra-1:7", tables: [users] })).toBe("patina revert fra-1:7");
  expect(revertCommand({ id: "a; b:7", tables: [users] })).toBe("patina revert 'a; b:7'");
  expect(revertCommand({ id: "a:7", tables: [users, { ...users, recorded: false }] })).toBeNull();
});

test("a statement is shown with its parameters", () => {
  expect(statementText({ sql: "A", parameters: ["it's", null, 7], times: 1 })).toBe(
    "A\n-- with 'it''s', NULL, 7",
  );
  expect(statementText({ sql: "A", parameters: { n: 1 }, times: 2000 })).toBe(
    "A\n-- first with n = 1\n-- ran 2,000 times",
  );
});
