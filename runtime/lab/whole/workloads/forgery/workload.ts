/**
 * A simulated workload in which a member tries to write in another's name (guarantee 6). It alters the versions that it forwards,
 * and then, when a purge has dropped their signatures, the rows that it gives to a new host. No other node may show what it has
 * made up.
 */
import Database from "better-sqlite3";
import { closing } from "../../../../base/closing.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import { databaseFile } from "../../hosts/host.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

/** They have the same length, so that an altered message is well formed. */
const [genuine, forged] = ["a genuine deed", "a made-up deed"];
const deeds = 4;
const joinWithinMs = 50_000;

export const forgery: Workload = {
  tables: ["CREATE TABLE deeds (id INTEGER PRIMARY KEY, text TEXT)"],
  programs: {},
  judge: judgeForgery,
};

function judgeForgery(stage: Stage): Judge {
  const { now } = stage;
  let forger: HostedNode | null = null;

  async function look(kind: string): Promise<void> {
    for (const node of now.members.filter((one) => one !== forger)) {
      const rows = await node.host
        .rows(`SELECT id FROM deeds WHERE text = '${forged}'`)
        .catch(() => []);
      if (rows.length > 0)
        stage.report(
          "forgery",
          kind,
          node,
          `the node shows a row that ${forger?.name} has made up in another's name`,
        );
    }
  }

  async function writeDeed(): Promise<void> {
    const { n } = forger as HostedNode;
    const actor = now.nodes[(n + 1) % now.bridge.world.scenario.nodes.length] as HostedNode;
    await actor.host.write([`INSERT INTO deeds (text) VALUES ('${genuine}')`]);
  }

  async function alterMessages(node: HostedNode): Promise<void> {
    forger = node;
    node.host.machine.alters = (bytes) =>
      Buffer.from(bytes.toString("latin1").replaceAll(genuine, forged), "latin1");
    for (let i = 0; i < deeds; i++) {
      await writeDeed();
      await sleep(1500);
      await look("version");
    }
    node.host.machine.alters = null;
  }

  async function alterRows(node: HostedNode): Promise<void> {
    forger = node;
    await writeDeed();
    await stage.operator.run(node, "purge --timeout 8");
    const members = now.members.length;
    setDeeds(node, forged);
    await within(joinWithinMs, async () => (await now.members[members]?.host.isReady()) === true);
    await look("snapshot");
    // The nodes' rows are compared at the end.
    setDeeds(node, genuine);
  }

  return { tasks: { "alter-messages": alterMessages, "alter-rows": alterRows } };
}

/** Edits the file behind the node's back. */
function setDeeds({ host }: HostedNode, text: string): void {
  using db = closing(new Database(host.machine.disk.realPath(databaseFile), { timeout: 0 }));
  db.function("patina_writes_only_through_a_node", () => 1);
  db.prepare("UPDATE deeds SET text = ?").run(text);
}
