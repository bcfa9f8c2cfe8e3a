import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { ContinuousBackup } from "../../../../../runtime/engine/backup/continuous.ts";
import type { NodeConfig } from "../../../../../runtime/engine/config/node-config.ts";
import { testFolder } from "../../../../support/folders.ts";
import { needsLinux } from "../../../../support/needs.ts";

test("a backup that hangs on a file is ended, and counts as failed", needsLinux, async () => {
  const folder = testFolder();
  // Nobody writes to it, so reading it hangs as a dead mount does.
  const credentialsFile = join(folder, "credentials");
  execFileSync("mkfifo", [credentialsFile]);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  const warn = vi.fn<(fields: object) => void>();
  const backups = new ContinuousBackup({
    config: {
      target: "s3://bucket/x?endpoint=http://127.0.0.1:1",
      intervalMinutes: 60,
      keepDays: 1,
      credentialsFile,
    },
    db: { path: join(folder, "state.db") } as NodeConfig["db"],
    log: { info: () => {}, warn } as never,
    origin: () => ({
      made: "",
      version: "",
      node: { name: "a", id: "a", region: "" },
      cluster: { id: 0, name: null },
    }),
    unready: () => null,
  });
  onTestFinished(() => {
    backups.close();
    vi.useRealTimers();
  });
  while (warn.mock.calls.length === 0) {
    vi.advanceTimersByTime(600_000);
    await sleep(200);
  }
  expect(warn.mock.calls[0]?.[0]).toMatchObject({ why: expect.stringContaining("no progress") });
  expect(backups.counts["backup_failing"]).toBe(1);
});
