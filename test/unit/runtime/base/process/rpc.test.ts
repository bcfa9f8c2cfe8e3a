import { expect, test } from "vitest";
import {
  answerCall,
  type Call,
  Calls,
  type Reply,
} from "../../../../../runtime/base/process/rpc.ts";

const api = {
  add: (a: number, b: number): number => a + b,
  later: (value: string): Promise<string> => Promise.resolve(value),
  throws: (): void => {
    throw new Error("at once");
  },
  rejects: (): Promise<void> => Promise.reject(new Error("later")),
  unserializable: (): Promise<unknown> => Promise.resolve(() => {}),
};
const messageOf = (error: unknown): string => (error as Error).message;

test("results and errors reach their own callers, in whatever order they come", async () => {
  const calls: Calls<typeof api, string> = new Calls((call) =>
    answerCall(api, call, (reply) => calls.take(structuredClone(reply)), messageOf),
  );
  const both = [calls.call("later", "a"), calls.method("add")(1, 2)];
  expect(await Promise.all(both)).toEqual(["a", 3]);
  await expect(calls.call("throws")).rejects.toThrow("at once");
  await expect(calls.call("rejects")).rejects.toThrow("later");
  await expect(calls.call("unserializable")).rejects.toThrow("could not be cloned");
  expect(calls.size).toBe(0);
});

test("a synchronous method is answered before the next message is handled", () => {
  const sent: Reply<string>[] = [];
  const call = { type: "call", id: 7, name: "add", args: [1, 2] } as const;
  answerCall(api, call, (reply) => sent.push(reply), messageOf);
  expect(sent).toEqual([{ type: "reply", id: 7, value: 3 }]);
});

test("only unanswered calls are sent again or failed, and a late reply is ignored", async () => {
  const sent: Call<typeof api>[] = [];
  const calls = new Calls<typeof api>((call) => sent.push(call));
  const [first, second] = [calls.call("add", 1, 1), calls.call("add", 2, 2)];
  calls.take({ type: "reply", id: 1, value: 2 });
  calls.resend();
  expect(sent.map(({ id }) => id)).toEqual([1, 2, 2]);
  calls.failAll(new Error("gone"));
  calls.take({ type: "reply", id: 2, value: 4 });
  await expect(second).rejects.toThrow("gone");
  expect(await first).toBe(2);
});
