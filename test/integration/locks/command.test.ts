/** `patina lock` on a real node. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { commandOf, statusOf } from "../../support/child-processes.ts";
import { needsLinux } from "../../support/needs.ts";
import { main, patina } from "../../support/patina-process.ts";
import { workshop } from "../consul/programs.ts";

/** It ignores SIGTERM, and so do its children: one in its group, one in another, and one in another session. */
const stubborn = `
trap '' TERM; sleep 300 & a=$!; setsid sleep 300 & b=$!; set -m; sleep 300 & c=$!
trap 'echo TERM >>signals' TERM
echo "pids $PPID $$ $a $b $c."; wait; wait`;

async function oneNode() {
  const { cluster, consul } = await agreementCluster({ nodes: 1 });
  const words = ["lock", "--api-addr", cluster.plan(0).api];
  const start = async (name: string, script = stubborn) => {
    const { start, path } = workshop();
    const run = start(
      process.execPath,
      main,
      ...words,
      // A stalled command has a third of this time to record its SIGTERM.
      "--ttl=12",
      name,
      "--",
      "bash",
      "-c",
      script,
    );
    await expect.poll(run).toMatch(/^pids .*\./);
    const [holder, ...pids] = (run().match(/\d+/g) ?? []).map(Number) as [number, ...number[]];
    const living = () => pids.filter((pid) => commandOf(pid) !== "");
    const signals = () => readFileSync(path("signals"), "utf8");
    return { run, holder, pids, living, signals, front: Number(statusOf(holder, "PPid")) };
  };
  return {
    words,
    cluster,
    consul,
    start,
    lock: (...args: string[]) => patina([...words, ...args]),
  };
}

test(
  "the command gets its arguments, the token and signals, and gives the exit code",
  needsLinux,
  async () => {
    const { lock, start, words } = await oneNode();
    expect(await lock("a", "--", "echo", "$HOME; *", "--wait")).toEqual({
      status: 0,
      stdout: "$HOME; * --wait\n",
      stderr: "",
    });
    expect((await lock("a//b", "--", "true")).status).toBe(2);
    const failed = await lock(
      "--wait=0",
      "a",
      "--",
      "sh",
      "-c",
      "echo $PATINA_LOCK_NAME $PATINA_LOCK_TOKEN; exit 33",
    );
    expect(failed).toMatchObject({ status: 33, stdout: expect.stringMatching(/^a \d+\n$/) });
    expect(await lock("--wait=0", "a", "--", "absent")).toMatchObject({
      status: 127,
      stderr: "patina: no such program: absent\n",
    });

    const { run, living } = await start(
      "a",
      '(trap "" INT; exec sleep 300) & echo "pids $PPID $$ $!."; wait',
    );
    expect(await lock("--wait=0.2", "a", "--", "echo")).toEqual({
      status: 8,
      stdout: "",
      stderr: expect.stringMatching(
        /patina: lock "a" is not free after 0.2 s: held by ".+:\d+"\n$/,
      ),
    });
    const waiter = workshop().start(
      "sh",
      "-c",
      '"$@" 2>&1',
      "sh",
      process.execPath,
      main,
      ...words,
      "a",
      "true",
    );
    await expect.poll(waiter).toMatch(/^waiting for lock "a": held by ".+:\d+"/);
    await run.end("SIGINT");
    expect([await run.exited, living()]).toEqual([[130, null], []]);
    expect(await waiter.exited).toEqual([0, null]);

    // The signal ends the command first, which orphans its worker.
    const runner = await start(
      "a",
      'setsid sh -c "echo pids $PPID \\$\\$.; exec sleep 300" & wait',
    );
    await runner.run.end("SIGTERM");
    expect([await runner.run.exited, runner.living()]).toEqual([[143, null], []]);

    // The daemon's parent ends at once, so no look at the parents can find it.
    for (const disguise of ["env -i", "prlimit --locks=unlimited:"]) {
      const daemon = await start(
        "a",
        `${disguise} setsid -f sh -c "sleep 0.2; echo pids $PPID \\$\\$.; exec sleep 300"; sleep 300`,
      );
      await daemon.run.end("SIGTERM");
      expect([await daemon.run.exited, daemon.living()]).toEqual([[143, null], []]);
    }

    // The inner lock's command succeeds, so its daemon is left to the outer lock.
    const startsDaemon = String.raw`env -i setsid -f sh -c "echo \$\$ >pid; exec sleep 300"; until [ -s pid ]; do sleep 0.1; done`;
    const inner = [process.execPath, main, ...words, "b", "--", "sh", "-c", startsDaemon];
    const quoted = inner.map((word) => `'${word}'`).join(" ");
    const outer = await start("a", `${quoted}; echo pids $PPID $(cat pid).; sleep 300`);
    expect(outer.living()).toHaveLength(1);
    await outer.run.end("SIGTERM");
    expect([await outer.run.exited, outer.living()]).toEqual([[143, null], []]);
  },
);

test("the command and its children end before the lock passes on", needsLinux, async () => {
  const { cluster, consul, lock, start } = await oneNode();
  const killed = await start("killed");
  await killed.run.end("SIGKILL");
  const seen = await lock(
    "killed",
    "--",
    "cat",
    ...killed.pids.map((pid) => `/proc/${pid}/cmdline`),
    "/proc/self/comm",
  );
  expect([seen.stdout, killed.signals()]).toEqual(["cat\n", "TERM\n"]);

  const orphaned = await start("orphaned", stubborn.replace("setsid", ""));
  const deleted = await start("deleted");
  const hung = await start("hung");
  process.kill(hung.front, "SIGSTOP");
  process.kill(orphaned.holder, "SIGKILL");
  await fetch(`${consul(0)}/v1/kv/locks/deleted`, { method: "DELETE" });
  for (const { run, living } of [orphaned, deleted])
    expect([await run.exited, living()]).toEqual([[9, null], []]);

  await sleep(10_000);
  expect(hung.living()).toEqual(hung.pids);
  cluster.node(0).poke("SIGSTOP");
  await expect.poll(hung.living).toEqual([]);
  cluster.node(0).poke("SIGCONT");
  await hung.run.end("SIGCONT");
  expect(await hung.run.exited).toEqual([9, null]);
  await expect.poll(hung.run).toContain('lost lock "hung": it was not renewed for 12 s');
});
