/** Simulated workloads that search the hosts' files to check that deleted and overwritten values disappear (guarantee 18). */
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { pick } from "../../../../../sim/kernel/rng.ts";
import type { PurgeReport } from "../../../../client/wire/node-status.ts";
import { historyFolderOf } from "../../../../engine/store/history/format.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import { filesBelow } from "../../application/host-files.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { nodeFolder } from "../../hosts/host.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { marksInBytes, wordOf } from "./marks.ts";

const backupFolder = "/var/backups/after-purge";
/** The least `db.purge_within_minutes`, and the time to clear the files. */
const purgeWithinMs = 65_000;
/** The programs begin at most this long before the first purge, so that their deletes do not disturb `expiry`. */
const writingMs = 15_000;
const program = new URL("./erasure-program.ts", import.meta.url);

const isHistory = (path: string): boolean => dirname(path).endsWith(historyFolderOf(""));

/** An operator runs `patina purge`. Each report has the values that have gone from the rows of a node. */
export const erasure: Workload<readonly number[]> = {
  tables: [
    "CREATE TABLE cards (id INTEGER NOT NULL PRIMARY KEY, pin TEXT)",
    "CREATE TABLE patients (name TEXT NOT NULL PRIMARY KEY, passport TEXT, ward INTEGER)",
    "CREATE TABLE visits (id INTEGER PRIMARY KEY, scan BLOB)",
  ],
  programs: {},
  judge: judgeErasure,
};

/** Checks that an overwritten value disappears although nobody asks for a purge. Only the writer's history files may keep it. */
export const expiry: Workload = {
  tables: ["CREATE TABLE passwords (id INTEGER NOT NULL PRIMARY KEY, name TEXT, password TEXT)"],
  setup: [`INSERT INTO passwords VALUES (1, 'ann', '${wordOf(0)}')`],
  programs: {},
  judge: (stage) => ({
    tasks: {
      async overwrite(node) {
        const answer = await node.host.write(["UPDATE passwords SET password = NULL"]);
        if (answer.status !== 200) return;
        await sleep(purgeWithinMs);
        for (const member of stage.now.members)
          search(
            stage,
            member,
            nodeFolder,
            new Set([0]),
            "overdue",
            "a minute after it was overwritten",
            isHistory,
          );
      },
    },
  }),
};

function judgeErasure(stage: Stage): Judge<readonly number[]> {
  const { now } = stage;
  const gone = new Map<number, HostedNode>();
  /** The values that all members have erased. */
  let erased = new Set<number>();
  let backups = 0;
  const [firstPurgeMs = 0] = now.bridge.world.scenario.faults.flatMap((fault) =>
    fault.kind === "operator" && fault.variant === "erase" ? fault.atMs : [],
  );
  const beginMs = firstPurgeMs - writingMs;
  // A long run can afford stored responses. A purge waits 30 s for them, and may first have to wait for one that was due anyway.
  const isLong = beginMs > 0;
  // A write that is revoked, or lost with its disk, may never reach the others.
  const isDurable = ({ isRemoved, lostDiskAfter }: HostedNode): boolean =>
    !isRemoved && lostDiskAfter === null;

  async function erase(node: HostedNode): Promise<void> {
    if (!now.runs(node)) return;
    const [before, members] = [[...gone], now.members];
    const canFinish = now.areAllPresent && members.every((one) => now.isHealthy(one));
    const timeout = String(canFinish ? (isLong ? 70 : 40) : 8);
    const { stdout } = await node.host.run("purge", "--json", "--timeout", timeout);
    stage.note(node, `patina purge: ${stdout.trim()}`);
    if (stdout === "" || !now.nodes.every(isDurable)) return;
    const answer = JSON.parse(stdout) as PurgeReport;
    const isNamed = ({ name, host }: HostedNode): boolean =>
      answer.members.some(
        (one) => (one.name === name || one.addr === host.address) && one.state !== "erased",
      );
    // The node may not have heard of a host that is joining.
    const clean = members.filter(
      (one) =>
        !isNamed(one) &&
        (one.n < now.bridge.world.scenario.nodes.length ||
          answer.members.some(({ name }) => name === one.name)),
    );
    const covered = new Set(before.flatMap(([mark, at]) => (clean.includes(at) ? mark : [])));
    for (const member of clean)
      search(
        stage,
        member,
        nodeFolder,
        covered,
        "file",
        "although patina purge does not name the member",
      );
    if (answer.erased) erased = covered;
    if (!clean.includes(node)) return;
    node.host.machine.disk.makeFolder(backupFolder);
    await node.host.run("backup", `${backupFolder}/${++backups}.db`);
    search(
      stage,
      node,
      backupFolder,
      covered,
      "backup",
      "which a purge had covered before the backup",
    );
  }

  return {
    booted(node) {
      const { boot } = node;
      const argument = { mustRetry: isLong && node.n === 0 };
      const start = (): unknown => node.boot === boot && stage.start(node, program, argument);
      if (stage.nowMs >= beginMs) start();
      else void sleep(beginMs - stage.nowMs).then(start);
    },
    heard(marks, { node }) {
      for (const mark of marks) gone.set(mark, node);
    },
    tasks: { erase },
    async finish() {
      // Hosts may have joined since, or been rebuilt from a snapshot.
      for (const member of now.members)
        search(stage, member, nodeFolder, erased, "later", "although all members had erased it");
      // Faults have often held the first purge up.
      if (erased.size === 0 && now.areAllPresent) await erase(pick(stage.rng, now.members));
    },
  };
}

function search(
  stage: Stage,
  node: HostedNode,
  folder: string,
  marks: ReadonlySet<number>,
  kind: string,
  why: string,
  isSpared: (path: string) => boolean = () => false,
): void {
  for (const { path, realPath } of marks.size === 0 ? [] : filesBelow(node, folder)) {
    if (isSpared(path)) continue;
    const found = [...marksInBytes(readFileSync(realPath)).intersection(marks)];
    if (found.length === 0) continue;
    return stage.report(
      "erasure",
      kind,
      node,
      `${path} has the value ${wordOf(Math.min(...found))}, ${why}`,
    );
  }
}
