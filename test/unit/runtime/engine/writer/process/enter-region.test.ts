/** The writer process takes a node's regional tables to another region, and may end at any moment. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { actorId, nodeId } from "../../../../../../core/base/ids.ts";
import type { OpenStore } from "../../../../../../runtime/engine/writer/messages.ts";
import { StoreServer } from "../../../../../../runtime/engine/writer/process/store-server.ts";
import { testFolder } from "../../../../../support/folders.ts";

test("RG03: a move whose answer was lost is reported when it is requested again", () => {
  const folder = testFolder();
  const near = "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY)";
  const options: OpenStore = {
    path: join(folder, "state.db"),
    name: "n",
    synchronous: "normal",
    pagesKiB: 8192,
    scrubHours: 0,
    idempotencyHours: 24,
    schema: [{ name: "s.sql", text: near }],
    freshActor: actorId("1".repeat(32)),
    freshNode: nodeId("2".repeat(32)),
    signing: null,
    progressPath: join(folder, "progress"),
    lockWaitMs: 0,
  };
  // The parent of a writer process makes it.
  writeFileSync(options.progressPath, new Uint8Array(64));
  const move = { type: "enterRegion", region: "iad", upTo: 1 } as const;
  const start = (wanted: string, region: string): StoreServer => {
    const server = new StoreServer();
    const opened = server.carryOut({ type: "open", options: { ...options, region: wanted } });
    expect(opened).toMatchObject({ type: "opened", region });
    return server;
  };
  const first = start("ams", "ams");
  const insert = {
    statements: [["INSERT INTO near VALUES ('a')", []]],
    deadlineMs: null,
    key: null,
  };
  const { committed } = first.runGroup({ type: "group", group: 1, members: [insert] } as never);
  expect(committed).toHaveLength(1);
  first.carryOut({ type: "close" });
  const second = start("iad", "ams");
  expect(second.carryOut({ ...move, upTo: 0 })).toEqual({ type: "done" });
  expect(second.carryOut(move)).toMatchObject({ type: "moved", summary: { rows: 0 } });
  second.carryOut({ type: "close" });
  const third = start("iad", "iad");
  expect(third.carryOut(move)).toMatchObject({ type: "moved" });
  third.carryOut({ type: "close" });
});
