/** A simulated workload that checks reads while nodes are stopped, emptied, restored, added and reseeded, or services deleted. */
import { sleep } from "../../../os/builtins/timers.ts";
import { Refusal } from "../../application/operator.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { CopyJudge } from "./copy-judge.ts";
import {
  editionKey,
  editionNetwork,
  editionService,
  type RecoveryReport,
} from "./recovery-report.ts";

export const recovery: Workload<RecoveryReport> = {
  tables: [
    "CREATE TABLE editions (id INTEGER NOT NULL PRIMARY KEY, number INTEGER)",
    "CREATE TABLE logons (id TEXT NOT NULL PRIMARY KEY)",
  ],
  programs: { recovery: new URL("./recovery-program.ts", import.meta.url) },
  judge: judgeRecovery,
};

const backupFile = "/tmp/edition.db";
/** As long as a healthy instance may be missing for any other reason. */
const returnWithinMs = 15_000;

function judgeRecovery(stage: Stage): Judge<RecoveryReport> {
  const { now, operator } = stage;
  const copies = new CopyJudge(stage);
  /** The edition (a number in the test data that rises with each update) in each host's backup. */
  const backups = new Map<HostedNode, number>();
  let lastEdition = 0;
  let reseedId: number | null = null;

  async function publishEdition({ host }: HostedNode): Promise<void> {
    const edition = ++lastEdition;
    const instance = { Service: editionService, Address: editionNetwork + edition };
    const registration = { Node: "elsewhere", Address: instance.Address, Service: instance };
    const replies = [
      await host.consul("PUT", `/v1/kv/${editionKey}`, edition),
      await host.consul("PUT", "/v1/catalog/register", registration),
      // This also waits for the two earlier writes.
      await host.write([`REPLACE INTO editions VALUES (1, ${edition})`], "?wait=all"),
    ];
    const isEverywhere =
      replies.every(({ status }) => status === 200) &&
      replies.at(-1)?.json.peers.applied === now.nodes.length - 1;
    if (isEverywhere) copies.edition = edition;
  }

  /** Makes a backup and then publishes a new edition, so that the backup is outdated at once. */
  async function keepBackup(node: HostedNode): Promise<void> {
    const { edition } = copies;
    await operator.run(node, `backup ${backupFile}`);
    backups.set(node, edition);
    await publishEdition(node);
  }

  /** Runs a command that replaces the database of a stopped node. @returns what it prints */
  async function replace(node: HostedNode, ...words: string[]): Promise<string> {
    if (node.up || !node.host.machine.isOn) throw new Refusal();
    copies.replaced(node);
    return await operator.runOnHost(node, words);
  }

  async function reseed(node: HostedNode): Promise<void> {
    if (!backups.has(node)) return;
    reseedId = JSON.parse(await replace(node, "reseed", backupFile, "--json")).reseed_id;
    copies.edition = backups.get(node) as number;
    for (const other of now.nodes) if (other !== node) copies.overlooked.set(other, null);
  }

  async function joinReseed(node: HostedNode): Promise<void> {
    if (reseedId === null) return;
    await replace(node, "reseed", "--join", String(reseedId));
    copies.overlooked.delete(node);
  }

  /** Somebody deletes the rows of a service that is still registered at its node. */
  async function deleteService(node: HostedNode): Promise<void> {
    const { host, boot } = node;
    const name = `on-${node.name}`;
    const isListed = async (): Promise<boolean> =>
      (await host.dig(`${name}.service.consul`)).addresses.length > 0;
    await host.consul("PUT", "/v1/agent/service/register", { name, port: 80 });
    if (!(await isListed())) return;
    await host.write([`DELETE FROM catalog_instances WHERE id = '${name}'`]);
    await sleep(1000);
    const isExcused = (): boolean => node.boot !== boot || !now.isHealthy(node);
    if (await within(returnWithinMs, () => isExcused() || isListed())) return;
    const text = `${returnWithinMs / 1000} s after a DELETE, DNS still lacks the registered service ${name}`;
    stage.report("discovery", "deleted-service", node, text);
  }

  return {
    prepare: () => publishEdition(now.nodes[0] as HostedNode),
    booted: (node) => copies.booted(node),
    heard: (report, from) => copies.heard(report, from),
    round: () => copies.round(),
    tasks: {
      "keep-backup": keepBackup,
      restore: async (node) => void (await replace(node, "restore", backupFile, "--replace")),
      reseed,
      "join-reseed": joinReseed,
      "delete-service": deleteService,
    },
  };
}
