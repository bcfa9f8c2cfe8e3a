/** Which live queries other nodes have, for those who plan a change of the schema. */
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { decodeHost, encodeHost, type HostMessage } from "../../../../core/wire/host-messages.ts";
import { LiveQuestions } from "../../../../runtime/replication/thread/peers/live-questions.ts";

const [n1, n2, n3] = [address("n1"), address("n2"), address("n3")];

test("asks all peers at once, and tells who has not answered", async () => {
  const queries = Array.from({ length: 300 }, (_, i) => ({
    id: String(i),
    sql: `é${i}`.repeat(2000),
  }));
  const asked: (readonly string[])[] = [];
  const sent = (message: HostMessage): HostMessage =>
    decodeHost(encodeHost(message)) as HostMessage;
  const answering = new LiveQuestions(
    (_to, message) => void asking.heard(0, n2, sent(message)),
    (peer, id, names) => {
      asked.push(names);
      answering.tell(peer, id, queries);
    },
  );
  const asking = new LiveQuestions(
    (to, message) => void (to === n2 && answering.heard(0, n1, sent(message))),
    () => {},
  );
  const { told, silent } = await asking.ask([n2, n3], ["kv", "Ä"]);
  expect(asked).toEqual([["kv", "Ä"]]);
  expect([told.length, silent]).toEqual([256, [n3]]);
  expect(told[7]).toEqual({ id: "7", sql: "é7".repeat(1024), peer: n2 });
  expect(await asking.ask([], ["kv"])).toEqual({ told: [], silent: [] });
});

test("whoever asks again and again gets no more answers in that second", () => {
  let answers = 0;
  const answering = new LiveQuestions(
    () => {},
    () => void answers++,
  );
  for (let id = 1; id < 50; id++) answering.heard(10, n1, { kind: "askLive", id, names: [] });
  expect(answers).toBe(5);
  answering.heard(1010, n1, { kind: "askLive", id: 50, names: [] });
  expect(answers).toBe(6);
});
