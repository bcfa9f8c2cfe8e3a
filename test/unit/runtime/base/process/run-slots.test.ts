/** Which run gets a reader next. */
import { describe, expect, test } from "vitest";
import { RunSlots, type SlotRequest } from "../../../../../runtime/base/process/run-slots.ts";
import { ServiceError } from "../../../../../runtime/engine/service/node-service.ts";

const inGroup = (group = ""): SlotRequest => ({ group, givesUp: () => null });

describe("a run that waits for a slot", () => {
  test("gets that of a run that failed", async () => {
    const slots = new RunSlots(1);
    let began = false;
    const first = slots.run(() => Promise.reject(new Error("timeout")), inGroup());
    const second = slots.run(() => Promise.resolve((began = true)), inGroup());
    expect(began).toBe(false);
    await expect(first).rejects.toThrow("timeout");
    expect(await second).toBe(true);
  });

  test("LQ08: takes turns with other groups", async () => {
    const slots = new RunSlots(1);
    const order: string[] = [];
    const names = ["a0", "a1", "a2", "a3", "b1", "b2"];
    await Promise.all(
      names.map((name) => slots.run(async () => order.push(name), inGroup(name[0]))),
    );
    expect(order).toEqual(["a0", "a1", "b1", "a2", "b2", "a3"]);
  });

  test.each([true, false])(
    "LQ08: may give up, and takes no slot then (asked: %s)",
    async (isAsked) => {
      const slots = new RunSlots(1);
      const running = Promise.withResolvers<void>();
      const first = slots.run(() => running.promise, inGroup());
      const givesUp = () => new ServiceError("overloaded", "gone");
      const second = slots.run(() => Promise.resolve("ran"), { ...inGroup(), givesUp });
      if (isAsked) slots.dropGivenUp();
      else running.resolve();
      await expect(second).rejects.toThrow("gone");
      running.resolve();
      await first;
      expect(await slots.run(() => Promise.resolve("ran"), inGroup())).toBe("ran");
    },
  );
});
