import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { StreamAdmission } from "../../../../../runtime/front/common/stream-admission.ts";

test("eight streams start at a time, and one of another group does not wait for the rest", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  const admission = new StreamAdmission(100);
  onTestFinished(() => {
    admission.stop();
    clock.mockRestore();
  });
  const begun: { group: string; answer: () => void }[] = [];
  const open = (group: string): void =>
    admission.stream(group, 0, () => new Promise((answer) => begun.push({ group, answer })));
  for (let i = 0; i < 50; i++) open("crowd");
  for (let i = 0; i < 20; i++) await nextTurn();
  expect(begun).toHaveLength(8);
  open("other");
  for (const { answer } of begun.slice(0, 2)) answer();
  for (let i = 0; i < 20; i++) await nextTurn();
  expect(begun.slice(8).map(({ group }) => group)).toEqual(["crowd", "other"]);
});
