/** Which session a member names when several sessions of one node share its migration lock. */
import fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  Claim,
  type ClaimSession,
} from "../../../../../runtime/engine/service/migration-lock/claim.ts";
import { fenceNames, Fences } from "../../../../../runtime/engine/service/migration-lock/fences.ts";

function newFences(): Fences {
  const fence = { set: async () => ({}), interruptMigration() {} };
  return new Fences({ fence } as never, "n0");
}

function namesOf(id: number, tables: readonly string[]): string[] {
  const claim = new Claim({ id, describe: () => "user app" } as ClaimSession);
  for (const table of tables) claim.tables.add(table);
  return fenceNames(claim);
}

test("TU09: the session that has fenced tables is named, among any that only wait", () => {
  const waiters = fc.nat(3);
  return fc.assert(
    fc.asyncProperty(waiters, waiters, async (before, after) => {
      const fences = newFences();
      await fences.set("n1", [
        ...Array.from({ length: before }, (_, i) => namesOf(10 + i, [])).flat(),
        ...namesOf(7, ["items"]),
        ...Array.from({ length: after }, (_, i) => namesOf(20 + i, [])).flat(),
      ]);
      expect(fences.migrationLock).toMatchObject({ node: "n1", session: 7, tables: ["items"] });
    }),
  );
});

test.each([[["items"]], [[]]])(
  "TU09: a tool that keeps retrying does not hide a session that idles with the tables %j",
  async (tables) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const fences = newFences();
    const idler = namesOf(7, tables);
    await fences.set("n1", idler);
    vi.advanceTimersByTime(5);
    for (const names of [[...idler, ...namesOf(8, [])], idler]) {
      await fences.set("n1", names);
      expect(fences.migrationLock?.session).toBe(7);
      expect(fences.migrationLock?.forMs).toBe(5);
    }
  },
);
