/** The process of live queries makes no more messages than the main thread takes. */
import { expect, onTestFinished, test } from "vitest";
import { LiveEngine } from "../../../../../../runtime/engine/live/process/live-engine.ts";
import { LiveProcess } from "../../../../../../runtime/engine/live/host/live-process.ts";
import { defaultLimits } from "../../../../../../runtime/engine/live/process/limits.ts";
import { SmallNode } from "../../../../../integration/http/small-node.ts";
import { Subscriber } from "../../../../../search/live/subscriber.ts";

const start = { from: null, skipRows: false, ordered: false, versions: false };
const statement = { sql: "SELECT id FROM t", parameters: [] };
const request = { statement, reads: ["t"], schemaVersion: 0, prompt: true, ordered: false };

test("LQ07: runs, and the sending of their changes, pause while messages pile up", async () => {
  const node = new SmallNode(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
  let isBackedUp = false;
  let asked = 0;
  const askIfBackedUp = (): boolean => {
    asked++;
    return isBackedUp;
  };
  let engine: LiveEngine | null = null;
  const limits = { ...defaultLimits, sliceMs: 0, changesOfMessage: 1 };
  const live = new LiveProcess({
    node,
    path: node.path,
    logPath: null,
    keepMs: 60_000,
    logBytes: 1e9,
    start: (answer) => ({
      send: (command) => {
        const tell: typeof answer = (told) => {
          if (told.type === "changes") isBackedUp = true;
          queueMicrotask(() => answer(told));
        };
        if (command.type !== "open") engine?.take(command);
        else engine = new LiveEngine(command.options, 0, tell, limits, askIfBackedUp);
      },
      kill: () => engine?.abandon(),
      workedMs: () => null,
    }),
  });
  onTestFinished(() => {
    live.abandon();
    node.close();
  });
  const client = new Subscriber(false);
  await live.subscribe(request, start, client);
  await expect.poll(() => client.change, { interval: 2 }).toBe(0);
  isBackedUp = true;
  node.store.commitSql(Date.now(), ["INSERT INTO t VALUES (1), (2), (3)"]);
  for (const change of [0, 1, 2]) {
    asked = 0;
    await expect.poll(() => asked, { interval: 2 }).toBeGreaterThan(30);
    expect(client.change).toBe(change);
    isBackedUp = false;
    await expect.poll(() => client.change, { interval: 2 }).toBe(change + 1);
  }
});
