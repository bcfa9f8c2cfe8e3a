/** When the sender of snapshots makes and removes copies. Whole transfers are tested with files, and in the simulator. */
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { TransferSender, type SenderEffect } from "../../../../core/snapshot/sender.ts";
import { noSnapshot } from "../../../../core/snapshot/transfer.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

function giving(mayGive = () => true) {
  const sender = new TransferSender({
    mayGive,
    partBytes: 2,
    windowBytes: 4,
    rng: createRng("sender"),
  });
  const out: SenderEffect[] = [];
  const ids = (type: "copy" | "remove") =>
    out.flatMap((one) => (one.type === type ? [one.id] : []));
  const copied = (nowMs: number) =>
    sender.copied(
      nowMs,
      { id: ids("copy").at(-1) as number, total: 9, digest: new Uint8Array() },
      out,
    );
  return { sender, out, ids, copied };
}

test("TR03: two receivers share a copy, which stays until both are done", () => {
  const { sender, out, ids, copied } = giving();
  for (const receiver of ["a", "b"]) sender.asked(0, address(receiver), 0, 0, out);
  copied(0);
  const [id = 0, ...more] = ids("copy");
  sender.asked(1, address("a"), id, 9, out);
  expect([more, ids("remove")]).toEqual([[], []]);
  sender.asked(2, address("b"), id, 9, out);
  expect(ids("remove")).toEqual([id]);
});

test("TR03: a copy that may no longer be given is removed at once", () => {
  let mayGive = true;
  const { sender, out, ids, copied } = giving(() => mayGive);
  sender.asked(0, address("a"), 0, 0, out);
  mayGive = false;
  copied(0);
  expect([ids("remove"), out.at(-1)]).toEqual([
    ids("copy"),
    { type: "send", to: "a", message: noSnapshot },
  ]);
});

test("TR03: a fifth receiver is refused until the other copies are idle", () => {
  const { sender, out, ids, copied } = giving();
  for (const receiver of ["a", "b", "c", "d"]) {
    sender.asked(0, address(receiver), 0, 0, out);
    copied(0);
  }
  sender.asked(29_000, address("e"), 0, 0, out);
  expect(out.at(-1)).toEqual({ type: "send", to: "e", message: noSnapshot });
  sender.asked(30_000, address("e"), 0, 0, out);
  expect([ids("copy").length, ids("remove").length]).toEqual([5, 4]);
});
