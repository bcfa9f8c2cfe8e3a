/** Questions to peers about their live queries and their schema. */
import { describe, expect, test } from "vitest";
import { type Address, address } from "../../../../../../../core/base/ids.ts";
import {
  decodeHost,
  encodeHost,
  type HostMessage,
} from "../../../../../../../core/wire/host-messages.ts";
import {
  PeerQuestions,
  type PeerQuestionsOptions,
} from "../../../../../../../runtime/engine/replication/thread/peers/peer-questions.ts";
import { decodeCredentialMessage } from "../../../../../../../runtime/engine/security/credential-messages.ts";

const [n1, n2, n3] = [address("n1"), address("n2"), address("n3")];
const old = "CREATE TABLE t (k INTEGER PRIMARY KEY, zip TEXT, state TEXT DEFAULT 'new')";

const ignore = (): void => {};
const questions = (options: Partial<PeerQuestionsOptions>): PeerQuestions =>
  new PeerQuestions({ send: ignore, hinted: ignore, liveAsked: ignore, ...options });

test("asks all peers at once, and reports those that do not answer", async () => {
  const queries = Array.from({ length: 300 }, (_, i) => ({
    id: String(i),
    sql: `é${i}`.repeat(2000),
  }));
  const asked: (readonly string[])[] = [];
  const sent = (message: HostMessage): HostMessage =>
    decodeHost(encodeHost(message)) as HostMessage;
  const answering = questions({
    send: (_to, message) => void asking.heard(0, n2, sent(message)),
    liveAsked: (peer, id, names) => {
      asked.push(names);
      answering.answerLive(peer, id, queries);
    },
  });
  const asking = questions({
    send: (to, message) => void (to === n2 && answering.heard(0, n1, sent(message))),
  });
  const { queries: told, silent } = await asking.askLive([n2, n3], ["kv", "Ä"]);
  expect(asked).toEqual([["kv", "Ä"]]);
  expect([told.length, silent]).toEqual([256, [n3]]);
  expect(told[7]).toEqual({ id: "7", sql: "é7".repeat(1024), peer: n2 });
  expect(await asking.askLive([], ["kv"])).toEqual({ queries: [], silent: [] });
});

test("answers at most five questions about live queries per second", () => {
  let answers = 0;
  const answering = questions({ liveAsked: () => void answers++ });
  for (let id = 1; id < 50; id++) answering.heard(10, n1, { kind: "askLive", id, names: [] });
  expect(answers).toBe(5);
  answering.heard(1010, n1, { kind: "askLive", id: 50, names: [] });
  expect(answers).toBe(6);
});

describe("schemas", () => {
  test("a peer sends only its replicated tables, at a limited rate", async () => {
    const sent: HostMessage[] = [];
    const there = questions({ send: (_to, message) => void sent.push(message) });
    there.statements = [
      old,
      "CREATE TABLE cache /* patina: local */ (k INTEGER PRIMARY KEY)",
      "CREATE INDEX i ON t (zip)",
      "CREATE UNIQUE INDEX u ON T (zip)",
      "CREATE UNIQUE INDEX w ON cache (k)",
      "CREATE VIEW v AS SELECT count(*) FROM t",
    ];
    const here = questions({
      send: (_to, message) => {
        const bytes = encodeHost(message);
        // On the same channel, where nodes sign, and of the same version.
        expect(decodeCredentialMessage(bytes)).toBeNull();
        expect(there.heard(0, "here" as Address, decodeHost(bytes) as HostMessage)).toBe(true);
      },
    });
    const answer = here.askSchema("there" as Address);
    const bytes = encodeHost(sent[0] as HostMessage);
    expect(decodeCredentialMessage(bytes)).toBeNull();
    // Not from whoever was asked: passed over.
    here.heard(0, "else" as Address, { kind: "schema", id: 1, statements: ["CREATE TABLE x (k)"] });
    here.heard(0, "there" as Address, decodeHost(bytes) as HostMessage);
    expect(await answer).toEqual([old, "CREATE UNIQUE INDEX u ON T (zip)"]);
    const hinted: string[] = [];
    const other = questions({ hinted: (peer) => void hinted.push(peer) });
    there.hint("other" as Address);
    other.heard(
      0,
      "there" as Address,
      decodeHost(encodeHost(sent.pop() as HostMessage)) as HostMessage,
    );
    expect(hinted).toEqual(["there"]);
    for (let i = 0; i < 100; i++) there.heard(10, "x" as Address, { kind: "askSchema", id: i });
    expect(sent.length).toBeLessThan(30);
  });

  test("a schema that does not fit in a message is not sent", () => {
    const sent: HostMessage[] = [];
    const there = questions({ send: (_to, message) => void sent.push(message) });
    const many = Array.from(
      { length: 9000 },
      (_, i) => `CREATE TABLE t${i} (k INTEGER PRIMARY KEY)`,
    );
    for (const statements of [[`CREATE TABLE t (k TEXT DEFAULT '${"x".repeat(2e6)}')`], many]) {
      there.statements = statements;
      there.heard(0, "here" as Address, { kind: "askSchema", id: 1 });
    }
    expect(sent).toEqual([]);
  });
});
