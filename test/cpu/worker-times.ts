/** A setup file. After each test file it tells the reporter how much CPU time the worker has used so far. */
import { afterAll, TestRunner } from "vitest";
import { type ProcessTimes, timesOf } from "./process-times.ts";

declare module "vitest" {
  interface TaskMeta {
    workerTimes?: ProcessTimes;
  }
}

const { meta } = TestRunner.getCurrentSuite().file;

// The first hook to be registered is the last to run, so the file's processes have ended.
afterAll(() => {
  const { user, system } = process.cpuUsage();
  meta.workerTimes = timesOf(process.pid) ?? {
    pid: process.pid,
    parent: process.ppid,
    ownSeconds: (user + system) / 1e6,
    reapedSeconds: 0,
  };
});
