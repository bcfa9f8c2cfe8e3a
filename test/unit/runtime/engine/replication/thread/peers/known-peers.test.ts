/** Whom a node knew, over its restarts. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { AbsentMember } from "../../../../../../../core/node/event.ts";
import type { Address, NodeId } from "../../../../../../../core/base/ids.ts";
import type { FormerMember } from "../../../../../../../core/members/record.ts";
import {
  KnownPeers,
  knownPeersPath,
} from "../../../../../../../runtime/engine/replication/thread/peers/known-peers.ts";
import { testFolder } from "../../../../../../support/folders.ts";

function folder(): string {
  return join(testFolder(), "state.db");
}

function opened(
  dbPath: string,
  alive: readonly string[] = [],
  clusterId = 7,
  absent: readonly AbsentMember[] | null = null,
  members: readonly FormerMember[] = [],
): KnownPeers {
  return new KnownPeers({
    dbPath,
    clusterId,
    alive: () => alive as readonly Address[],
    absent: () => absent,
    members: () => members,
    failed: (why) => expect.fail(why),
  });
}

test("those who were alive are known at the next start, and kept by a node that is alone", async () => {
  const db = folder();
  await opened(db, ["10.0.0.1:1", "[fe80::1%eth0]:2"]).close();
  await opened(db).close();
  expect(opened(db).addresses).toEqual(["10.0.0.1:1", "[fe80::1%eth0]:2"]);
  await opened(db, ["10.0.0.3:1"]).close();
  expect(new Set(opened(db).addresses)).toEqual(
    new Set(["10.0.0.3:1", "10.0.0.1:1", "[fe80::1%eth0]:2"]),
  );
});

test("RD05: the members are saved also by a node that is alone, and dropped once they have left", async () => {
  const db = folder();
  const members = [
    { address: "10.0.0.1:1" as Address, nodeId: "d1".repeat(16) as NodeId, epoch: 5 },
  ];
  await opened(db, [], 7, null, members).close();
  expect(opened(db).members).toEqual(members);
  expect(opened(db, [], 8).members).toEqual([]);
  await opened(db).close();
  expect(opened(db).members).toEqual([]);
});

test("CT32: the members in a file of the last release run that release, also after it is saved again", async () => {
  const db = folder();
  const who = { address: "10.0.0.1:1", nodeId: "d1".repeat(16) };
  const absent = [{ ...who, state: "left", region: "", era: 0, awayMs: 5 }];
  const members = [{ ...who, epoch: 5 }];
  writeFileSync(knownPeersPath(db), JSON.stringify({ cluster_id: 7, seen: {}, absent, members }));
  await opened(db, [], 7, null, opened(db).members).close();
  expect(opened(db)).toMatchObject({ absent: [{ protocol: 1 }], members: [{ protocol: 1 }] });
});

test("a few of many are kept, and those last seen a day before the latest are not", async () => {
  const db = folder();
  const many = Array.from({ length: 500 }, (_, i) => `10.0.1.${i}:1`);
  await opened(db, many).close();
  expect(opened(db).addresses).toHaveLength(16);
  const day = 86_400_000;
  const seen = { "a:1": 9 * day, "b:1": 8.5 * day, "c:1": 7.9 * day };
  writeFileSync(knownPeersPath(db), JSON.stringify({ cluster_id: 7, seen }));
  expect(opened(db).addresses).toEqual(["a:1", "b:1"]);
});

test("CT03: absent members are kept for the next start, also by a node that is alone or never began", async () => {
  const db = folder();
  const away = { nodeId: null, state: "left", region: "", era: 7, awayMs: 2 ** 32 } as const;
  const absent = Array.from({ length: 500 }, (_, i) => ({
    ...away,
    address: `10.0.1.${i}:1` as Address,
  }));
  await opened(db, [], 7, absent).close();
  await opened(db).close();
  expect(opened(db).absent).toEqual(absent);
  expect(opened(db, [], 8).absent).toEqual([]);
  writeFileSync(knownPeersPath(db), '{"cluster_id":7,"seen":{"a:1":5},"absent":[{"awayMs":"x"}]}');
  expect([opened(db).addresses, opened(db).absent]).toEqual([[], []]);
});

test("a damaged file, or one of another cluster, is ignored", async () => {
  const db = folder();
  await opened(db, ["10.0.0.1:1"]).close();
  expect(opened(db, [], 8).addresses).toEqual([]);
  const path = knownPeersPath(db);
  const whole = readFileSync(path, "utf8");
  for (const text of ["", "null", "[]", whole.slice(0, 30), '{"cluster_id":7,"seen":null}']) {
    writeFileSync(path, text);
    expect(opened(db).addresses).toEqual([]);
  }
  writeFileSync(path, '{"cluster_id":7,"seen":{"no address":1,"x:1":"now","10.0.0.9:1":5}}');
  expect(opened(db).addresses).toEqual(["10.0.0.9:1"]);
});

test("HL13: peers that were seen under a clock that was ahead do not displace the present ones", async () => {
  const [db, nowMs] = [folder(), Date.now()];
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(nowMs + 30 * 86_400_000);
  await opened(db, ["10.0.0.1:1"]).close();
  vi.setSystemTime(nowMs);
  await opened(db, ["10.0.0.2:1"]).close();
  expect(opened(db).addresses).toContain("10.0.0.2:1");
});
