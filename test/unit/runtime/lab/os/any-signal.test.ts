/** What Node.js would keep of a simulation that has ended. */
import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { anySignal } from "../../../../../runtime/lab/os/builtins/any-signal.ts";
import { simulated } from "../../../../support/whole-cluster.ts";

test("a combined signal follows its sources, and has no listeners once its thread has ended", async () => {
  const heard: string[] = [];
  const waiting = await simulated(async () => {
    const [aborted, never] = [new AbortController(), new AbortController()];
    const [first, second] = [anySignal([aborted.signal, never.signal]), anySignal([never.signal])];
    first.addEventListener("abort", () => heard.push("first"));
    second.addEventListener("abort", () => heard.push("second"));
    aborted.abort();
    return second;
  });
  expect(heard).toEqual(["first"]);
  expect(getEventListeners(waiting, "abort")).toEqual([]);
});
