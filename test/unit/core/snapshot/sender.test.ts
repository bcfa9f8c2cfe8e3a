/** When the giver of snapshots makes and removes copies. Whole transfers are tested with files, and in the simulator. */
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { Giver, type GiverEffect } from "../../../../core/snapshot/sender.ts";
import { noSnapshot } from "../../../../core/snapshot/transfer.ts";
import { createRng } from "../../../../sim/rng.ts";

function giving(mayGive = () => true) {
  const giver = new Giver({ mayGive, partBytes: 2, windowBytes: 4, rng: createRng("giver") });
  const out: GiverEffect[] = [];
  const ids = (type: "copy" | "remove") =>
    out.flatMap((one) => (one.type === type ? [one.id] : []));
  const copied = (nowMs: number) =>
    giver.copied(
      nowMs,
      { id: ids("copy").at(-1) as number, total: 9, digest: new Uint8Array() },
      out,
    );
  return { giver, out, ids, copied };
}

test("TR03: two takers share a copy, which stays until both are done", () => {
  const { giver, out, ids, copied } = giving();
  for (const taker of ["a", "b"]) giver.asked(0, address(taker), 0, 0, out);
  copied(0);
  const [id = 0, ...more] = ids("copy");
  giver.asked(1, address("a"), id, 9, out);
  expect([more, ids("remove")]).toEqual([[], []]);
  giver.asked(2, address("b"), id, 9, out);
  expect(ids("remove")).toEqual([id]);
});

test("TR03: a copy that may no longer be given is removed at once", () => {
  let mayGive = true;
  const { giver, out, ids, copied } = giving(() => mayGive);
  giver.asked(0, address("a"), 0, 0, out);
  mayGive = false;
  copied(0);
  expect([ids("remove"), out.at(-1)]).toEqual([
    ids("copy"),
    { type: "send", to: "a", message: noSnapshot },
  ]);
});

test("TR03: a fifth taker is refused until the other copies are idle", () => {
  const { giver, out, ids, copied } = giving();
  for (const taker of ["a", "b", "c", "d"]) {
    giver.asked(0, address(taker), 0, 0, out);
    copied(0);
  }
  giver.asked(29_000, address("e"), 0, 0, out);
  expect(out.at(-1)).toEqual({ type: "send", to: "e", message: noSnapshot });
  giver.asked(30_000, address("e"), 0, 0, out);
  expect([ids("copy").length, ids("remove").length]).toEqual([5, 4]);
});
