/** The process that keeps live queries ends while somebody follows one. */
import { readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { inThread } from "../../../../../support/live-in-thread.ts";
import { HostSubscriber } from "../../../../../../runtime/engine/live/host/host-subscribers.ts";
import { removeLog } from "../../../../../../runtime/engine/live/live-log.ts";
import {
  type LiveHost,
  LiveProcess,
} from "../../../../../../runtime/engine/live/host/live-process.ts";
import type { LiveOptions } from "../../../../../../runtime/engine/live/messages.ts";
import type { LiveEvent } from "../../../../../../runtime/engine/service/live.ts";
import { SmallNode } from "../../../../../integration/http/small-node.ts";
import { Subscriber } from "../../../../../search/live/subscriber.ts";
import { useSteppedClock } from "../../../../../contract/stepped-clock.ts";

const start = { from: null, skipRows: false, ordered: false, versions: false };

const statement = { sql: "SELECT id FROM t", parameters: [] };
const request = { statement, reads: ["t"], schemaVersion: 0, prompt: true, ordered: false };

/** `hosts`: all that have been started so far. */
function started() {
  const node = new SmallNode(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
  const hosts: LiveHost[] = [];
  const live = new LiveProcess({
    node,
    path: node.path,
    logPath: `${node.path}-other`,
    keepMs: 60_000,
    logBytes: 1e9,
    start: (answer, ended) => {
      const host = inThread()(answer, ended);
      hosts.push(host);
      return host;
    },
  });
  onTestFinished(async () => {
    await live.close();
    node.close();
  });
  return { node, live, hosts };
}

test("a client that leaves during a restart is not kept by the new process", async () => {
  const { live, hosts } = started();
  const events: LiveEvent["type"][] = [];
  const sink = {
    take: ({ type }: LiveEvent): void => void events.push(type),
    end: (why: Error): void => expect.fail(why.message),
  };
  const following = await live.subscribe(request, start, sink);
  await expect.poll(() => events).toContain("ready");
  hosts[0]?.kill();
  await Promise.resolve();
  expect(hosts).toHaveLength(2);
  following.stop();
  await expect.poll(async () => (await live.list()).map(({ listeners }) => listeners)).toEqual([0]);
});

test("a client gets each change once although the process exits twice", async () => {
  const { node, live, hosts } = started();
  const told: number[] = [];
  const sink = {
    take: (event: LiveEvent): void => {
      if (event.type === "ready") told.push(event.change);
      if (event.type === "changes") told.push(...event.changes.map(({ change }) => change));
    },
    end: (why: Error): void => expect.fail(why.message),
  };
  const following = await live.subscribe(request, start, sink);
  await expect.poll(() => told).toEqual([0]);
  node.store.commitSql(Date.now(), ["INSERT INTO t VALUES (1)"]);
  for (const i of [0, 1]) {
    hosts[i]?.kill();
    await Promise.resolve();
  }
  await expect.poll(() => told.length).toBeGreaterThan(1);
  node.store.commitSql(Date.now(), ["INSERT INTO t VALUES (2)"]);
  await expect.poll(() => told).toContain(2);
  expect(told).toEqual([0, 1, 2]);
  following.stop();
});

describe("after a purge", () => {
  useSteppedClock();

  test("CT45: erasing the log waits for a slow client, which misses nothing", async () => {
    const { node, live } = started();
    const [told, slow] = [[] as number[], Promise.withResolvers<void>()];
    const sink = {
      take: (event: LiveEvent) => {
        if (event.type === "ready") told.push(event.change);
        if (event.type !== "changes") return undefined;
        told.push(...event.changes.map(({ change }) => change));
        return slow.promise;
      },
      end: (why: Error): void => expect.fail(why.message),
    };
    await live.subscribe(request, start, sink);
    await expect.poll(() => told).toEqual([0]);
    for (const [i, sql] of ["INSERT INTO t VALUES (987654321)", "DELETE FROM t"].entries()) {
      node.store.commitSql(Date.now(), [sql]);
      await expect.poll(async () => (await live.list())[0]?.change).toBe(i + 1);
    }
    const stored = () => ["", "-wal"].map((end) => readFileSync(`${node.path}-other${end}`)).join();
    const erased = live.erase();
    await Promise.race([erased, new Promise((resolve) => setTimeout(resolve, 300))]);
    expect(stored()).toContain("987654321");
    slow.resolve();
    await erased;
    expect(told).toEqual([0, 1, 2]);
    expect(stored()).not.toContain("987654321");
    sink.end = () => {};
  });
});

test("a slow subscriber requests its missed changes only once", async () => {
  const asked: (number | null)[] = [];
  let taken = (): void => {};
  const sink = {
    take: (): Promise<void> => new Promise((resolve) => (taken = resolve)),
    end: (why: Error): void => expect.fail(why.message),
  };
  const ways = { read: (after: number | null) => void asked.push(after), over: () => {} };
  const follower = new HostSubscriber({ number: 1, subscription: 1, id: "a", sink, start }, ways);
  const change = { type: "insert", row: 1, cells: "[1]", change: 1, place: null } as const;
  const page = follower.page([{ type: "changes", changes: [change] }], null);
  follower.cutOff();
  taken();
  await page;
  expect(asked).toEqual([]);
  follower.rejoin(1);
  expect(asked).toEqual([1]);
});

test("a query on sqlite_schema sees tables that the node creates for itself", async () => {
  const { node, live, hosts } = started();
  const events: LiveEvent["type"][] = [];
  const sink = { take: ({ type }: LiveEvent): void => void events.push(type), end: () => {} };
  const names = { sql: "SELECT name FROM sqlite_schema", parameters: [] };
  await live.subscribe({ ...request, statement: names, reads: ["sqlite_schema"] }, start, sink);
  await expect.poll(() => events).toContain("ready");
  node.store.engine.db.exec("CREATE TABLE patina_extra (a)");
  hosts[0]?.send({ type: "call", id: 0, name: "ping", args: [] });
  await expect.poll(() => events).toContain("changes");
});

test("a process that one query keeps busy is killed", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const { live, hosts } = started();
  await live.subscribe(request, start, { take: () => {}, end: () => {} });
  const host = hosts[0] as LiveHost;
  vi.spyOn(host, "workedMs").mockReturnValueOnce(0).mockReturnValue(3000);
  const kill = vi.spyOn(host, "kill");
  vi.advanceTimersByTime(2000);
  expect(kill).toHaveBeenCalledOnce();
});

test("LQ07: queries that block the process in their first run go to readers, however many they are", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const node = new SmallNode(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
  let [workedMs, stuck, kills] = [0, 0, 0];
  const live = new LiveProcess({
    node,
    path: node.path,
    logPath: null,
    keepMs: 60_000,
    logBytes: 1e9,
    // A process that stops answering once it begins a query that it was not warned of.
    start: (answer, ended) => {
      let [slow, isStuck]: [LiveOptions["slow"], boolean] = [[], false];
      const host = inThread()((told) => {
        if (isStuck) return;
        answer(told);
        isStuck = told.type === "begun" && !slow.includes(told.hash);
        if (isStuck) stuck++;
      }, ended);
      return {
        send: (command) => {
          if (command.type === "open") ({ slow } = command.options);
          host.send(command);
        },
        kill: () => {
          kills++;
          host.kill();
        },
        workedMs: () => (workedMs += 3000),
      };
    },
  });
  onTestFinished(() => {
    live.abandon();
    node.close();
  });
  const sink = { take: () => {}, end: () => {} };
  for (let i = 1; i <= 8; i++) {
    const asked = { ...request, statement: { sql: `SELECT id + ${i} FROM t`, parameters: [] } };
    const following = live.subscribe(asked, start, sink);
    await expect.poll(() => stuck, { interval: 2 }).toBe(i);
    vi.advanceTimersByTime(2000);
    (await following).stop();
  }
  expect(kills).toBe(8);
});

test("LQ03: a `from` of an earlier subscription to the same query is refused", async () => {
  const { node, live, hosts } = started();
  const follow = async (from: number | null = null) => {
    const client = new Subscriber(false);
    const following = await live.subscribe(request, { ...start, from }, client);
    return { client, ...following, stop: () => following.stop() };
  };
  let id = 0;
  const writeUpTo = async ({ client }: { client: Subscriber }, change: number) => {
    await expect.poll(() => client.change, { interval: 2 }).toBe(0);
    for (let i = 0; i < change; i++)
      node.store.commitSql(Date.now(), [`INSERT INTO t VALUES (${++id})`]);
    await expect.poll(() => client.change, { interval: 2 }).toBe(change);
  };
  const former = await follow();
  await writeUpTo(former, 2);
  former.stop();
  removeLog(`${node.path}-other`);
  hosts[0]?.kill();
  const present = await follow();
  expect(present.id).not.toBe(former.id);
  await writeUpTo(present, 4);
  await expect(follow(2)).rejects.toMatchObject({ code: "bad_parameter" });
  const { client } = await follow(3);
  await expect.poll(() => client.change).toBe(4);
  expect(await live.list()).toMatchObject([{ listeners: 2 }]);
});

test("LQ10: the tables that a subscription has shown are known after a restart", async () => {
  const { node, live, hosts } = started();
  const schemaWith = (table: string): string[] => [
    "CREATE TABLE t (id INTEGER PRIMARY KEY)",
    "CREATE TABLE secret (id INTEGER PRIMARY KEY)",
    `CREATE VIEW shown AS SELECT id FROM ${table}`,
  ];
  node.migrate(schemaWith("t"));
  node.store.commitSql(1, ["INSERT INTO secret VALUES (1)"]);
  const client = new Subscriber(false);
  const ofView = { ...request, statement: { sql: "SELECT id FROM shown", parameters: [] } };
  const { id } = await live.subscribe(ofView, start, client);
  for (const [table, rows] of [
    ["secret", 1],
    ["t", 0],
  ] as const) {
    node.migrate(schemaWith(table));
    await expect.poll(() => client.rows.length).toBe(rows);
  }
  hosts[0]?.kill();
  await Promise.resolve();
  const resume = (...tables: string[]) =>
    live.resume(id, { ...start, from: 1, mayRead: new Set(tables) }, { take() {}, end() {} });
  await expect(resume("t")).rejects.toThrow("a table that the token may not read");
  expect(await resume("t", "secret")).toMatchObject({ id });
});
