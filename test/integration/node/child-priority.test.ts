/** Children of a node give way to it: what they do may take its time, an answer to a peer may not. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { getPriority } from "node:os";
import { describe, expect, onTestFinished, test } from "vitest";
import { Child } from "../../../runtime/base/process/child.ts";
import type { StoreAnswer, StoreCommand } from "../../../runtime/engine/writer/messages.ts";
import { needsLinux, skipFor } from "../../support/needs.ts";

const store = new URL("../../../runtime/engine/writer/process/main.ts", import.meta.url);

/** Fields of proc(5), /proc/pid/stat, from the third on: the second is a name, which may hold anything. */
function fields(path: string): string[] {
  const stat = readFileSync(path, "latin1");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

/** Of each thread of a process: field 19. */
function nices(pid: number): number[] {
  return readdirSync(`/proc/${pid}/task`).map((tid) =>
    Number(fields(`/proc/${pid}/task/${tid}/stat`)[16]),
  );
}

/** Field 6. */
function sessionOf(pid: number): number {
  return Number(fields(`/proc/${pid}/stat`)[3]);
}

/** As sched(7) tells of /proc/pid/autogroup. */
function sessionNice(pid: number | "self"): number {
  return Number(readFileSync(`/proc/${pid}/autogroup`, "latin1").trim().split(" ").at(-1));
}

async function answeringChild(): Promise<Child<StoreCommand, StoreAnswer>> {
  const answered = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<void>();
  const child = new Child<StoreCommand, StoreAnswer>({
    script: store,
    frame: () => answered.resolve(),
    ended: () => ended.resolve(),
  });
  onTestFinished(async () => {
    child.kill();
    await ended.promise;
  });
  // By the time that it answers it has all its threads.
  child.send({ type: "info" });
  await answered.promise;
  return child;
}

describe("a child", needsLinux, () => {
  test("has in each thread less of a core than its parent where both want one", async () => {
    const child = await answeringChild();
    const own = getPriority();
    const all = nices(child.pid);
    expect(all.length).toBeGreaterThan(1);
    for (const nice of all) expect(nice).toBe(Math.min(own + 5, 19));
  });

  test("has a session of its own, so that what it takes is not held against its parent", async () => {
    const child = await answeringChild();
    expect(sessionOf(child.pid)).toBe(child.pid);
    expect(sessionOf(process.pid)).not.toBe(child.pid);
  });

  test(
    "has a session that gives way where the cores are shared among sessions",
    skipFor(existsSync("/proc/self/autogroup") ? null : "needs a kernel with autogroups"),
    async () => {
      const child = await answeringChild();
      const own = sessionNice("self");
      await expect.poll(() => sessionNice(child.pid), { interval: 20 }).toBe(Math.min(own + 5, 19));
    },
  );
});
