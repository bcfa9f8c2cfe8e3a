/** Faults that power losses have shown. `npm run search:interruptions` tries every instant of these activities, and of others. */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeFolder } from "../../../runtime/lab/whole/hosts/host.ts";
import { activities } from "../../search/interruptions/activities.ts";
import { interruptAll } from "../../search/interruptions/interrupt.ts";
import { onWholeNodes, sleep, until } from "../../support/whole-cluster.ts";
import { command, start } from "../../support/whole/steps.ts";

/** Each attempt loses what is not synced with a chance of a half or more. */
const atEnd = Array.from({ length: 4 }, () => Infinity);

test.each<[string, keyof typeof activities, number[]]>([
  ["a join token that was withdrawn stays so", "join-token", atEnd],
  ["a join token that was used stays so", "admitting", [1, 2]],
  ["the first backup in a folder is not lost with the folder's entries", "backup-to-folder", atEnd],
  ["an export that was reported is there", "export-to-text", atEnd],
])("%s", async (_title, name, syncs) => {
  expect(await interruptAll(activities[name], { seed: "1", syncs })).toBe(syncs.length);
});

test("a first start that has written only one of the authority's files can be made again", () =>
  onWholeNodes({ hosts: 0 }, async (_hosts, cluster) => {
    const host = cluster.addHost("a");
    const { machine } = host;
    const { disk } = machine;
    disk.beforeSync = () => {
      if (!existsSync(disk.realPath(`${nodeFolder}/ca.key`))) return;
      disk.beforeSync = null;
      disk.syncAll();
      disk.remove(`${nodeFolder}/ca.pem`);
      machine.powerOff();
    };
    host.args = ["--init"];
    host.start();
    await until("the power is lost", () => !machine.isOn);
    await start(host);
    expect(await command(host, "join-token", "list")).toContain("member");
    expect(existsSync(disk.realPath(`${nodeFolder}/founding.key`))).toBe(false);
  }));

test("what a node has saved about its peers survives a power loss", () =>
  onWholeNodes({ hosts: 2 }, async ([a]) => {
    const { machine } = a;
    const peers = (): string => machine.disk.read(`${nodeFolder}/state.db-peers`);
    for (let i = 0; i < 4; i++) {
      await sleep(3000);
      await a.stop();
      const saved = peers();
      machine.powerOff();
      expect(peers()).toBe(saved);
      await start(a);
    }
  }));
