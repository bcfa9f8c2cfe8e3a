/** The main thread's side of the writer process, with a process that this test plays. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { FramePipe } from "../../../../../../runtime/base/process/frame-pipe.ts";
import { connectPrivateSocket } from "../../../../../../runtime/base/process/private-socket.ts";
import type { PlainResult } from "../../../../../../runtime/engine/service/result.ts";
import type {
  CommittedGroup,
  GroupCommand,
  TransactAnswer,
  TransactCommand,
} from "../../../../../../runtime/engine/writer/messages.ts";
import { beginProgress, ProgressWriter } from "../../../../../../runtime/engine/writer/progress.ts";
import { TransactionClient } from "../../../../../../runtime/engine/writer/client/transaction-client.ts";

const committed: PlainResult = { type: "committed", version: 1, results: [], seconds: 0 };

/** @param known groups of the database. @param run what the process does with a group before it answers. */
function played(known: readonly CommittedGroup[], run: (group: GroupCommand) => void, stallMs = 0) {
  const folder = mkdtempSync(join(tmpdir(), "patina-played-"));
  const progressPath = join(folder, "progress");
  beginProgress(progressPath);
  const progress = new ProgressWriter(progressPath);
  const restarts: string[] = [];
  const client = new TransactionClient({
    progressPath,
    answering: () => {},
    restart: (why) => restarts.push(why),
    ended: ({ why }) => expect.fail(why),
  });
  const store: FramePipe<TransactCommand> = new FramePipe(
    connectPrivateSocket(client.key),
    (command) => {
      if (command.type !== "group") return;
      progress.at(command.group, 0);
      run(command);
      const results = command.members.map(() => committed);
      store.send({ type: "group", results } satisfies TransactAnswer);
      standStill(stallMs);
    },
    () => {},
  );
  store.send({ type: "hello", groups: known } satisfies TransactAnswer);
  onTestFinished(() => {
    store.close();
    client.close();
    rmSync(folder, { recursive: true });
  });
  const transact = async (timeoutMs: number | null): Promise<string> => {
    const statements = [{ sql: "INSERT INTO kv VALUES (1)", parameters: [] }];
    return (await client.transact({ statements, timeoutMs, idempotencyKey: null })).type;
  };
  return { client, transact, restarts };
}

function standStill(ms: number): void {
  const untilMs = performance.now() + ms;
  while (performance.now() < untilMs);
}

test("an answer that arrived in time counts, even if this process stalled past the deadline", async () => {
  const { transact, restarts } = played([], () => {}, 600);
  expect(await transact(null)).toBe("committed");
  expect(await transact(500)).toBe("committed");
  expect(restarts).toEqual([]);
});

test("groups are numbered above those that the database knows, though the clock was set back", async () => {
  const known = (Date.now() + 86_400_000) * 1000;
  const groups: number[] = [];
  const { transact } = played([{ group: known, results: [committed] }], ({ group }) => {
    groups.push(group);
  });
  expect(await transact(null)).toBe("committed");
  expect(groups).toEqual([known + 1]);
});

test("many that wait are sent ahead, and each runs once if the store dies with two groups", async () => {
  const folder = mkdtempSync(join(tmpdir(), "patina-played-"));
  const progressPath = join(folder, "progress");
  beginProgress(progressPath);
  const client = new TransactionClient({
    progressPath,
    answering: () => {},
    restart: (why) => expect.fail(why),
    ended: ({ why }) => expect.fail(why),
  });
  onTestFinished(() => {
    client.close();
    rmSync(folder, { recursive: true });
  });
  const connect = (groups: readonly CommittedGroup[], take: (group: GroupCommand) => void) => {
    const store = new FramePipe<GroupCommand>(
      connectPrivateSocket(client.key),
      (command) => {
        if (command.type === "group") take(command);
      },
      () => {},
    );
    store.send({ type: "hello", groups } satisfies TransactAnswer);
    onTestFinished(() => store.close());
    return store;
  };
  const transact = (i: number) =>
    client.transact({
      statements: [{ sql: `${i}`, parameters: [] }],
      timeoutMs: null,
      idempotencyKey: null,
    });
  const sent: GroupCommand[] = [];
  const first = connect([], (group) => sent.push(group));
  const answers = [transact(0)];
  await expect.poll(() => sent.length).toBe(1);
  for (let i = 1; i < 20; i++) answers.push(transact(i));
  await expect.poll(() => sent.map(({ members }) => members.length)).toEqual([1, 8]);

  first.close();
  const again: number[] = [];
  const second = connect([{ group: sent[0]?.group ?? 0, results: [committed] }], ({ members }) => {
    for (const { statements } of members) again.push(Number(statements[0]?.[0]));
    second.send({ type: "group", results: members.map(() => committed) } satisfies TransactAnswer);
  });
  for (const answer of answers) expect((await answer).type).toBe("committed");
  expect(again).toEqual(Array.from({ length: 19 }, (_, i) => i + 1));
});

test("a transaction runs once if a new process connects before the old one's end is seen", async () => {
  const { client, transact } = played([], () => {});
  await transact(null);
  let runs = 0;
  const next: FramePipe<TransactCommand> = new FramePipe(
    connectPrivateSocket(client.key),
    ({ type }) => {
      if (type !== "group") return;
      runs++;
      next.send({ type: "group", results: [committed] } satisfies TransactAnswer);
    },
    () => {},
  );
  onTestFinished(() => next.close());
  // This frame only shows when the client has switched to the new connection.
  const heard = vi.spyOn(client.listeners, "take").mockImplementation(() => {});
  next.send({ type: "changed" });
  await expect.poll(() => heard).toHaveBeenCalled();
  const early = transact(null);
  next.send({ type: "hello", groups: [] } satisfies TransactAnswer);
  expect([await early, await transact(null)]).toEqual(["committed", "committed"]);
  expect(runs).toBe(2);
});
