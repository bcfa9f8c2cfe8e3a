/** A simulated workload that checks what answers promise: the order of writes, waits for other nodes, and idempotency keys. */
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { ConfirmationJudge } from "./confirmation-judge.ts";
import { KeyJudge } from "./key-judge.ts";
import { OrderJudge } from "./order-judge.ts";
import { noteTables, type ReadsReport } from "./reads-report.ts";

export const reads: Workload<ReadsReport> = {
  tables: [
    ...noteTables.map(
      (table) =>
        `CREATE TABLE ${table} (id TEXT NOT NULL PRIMARY KEY, number INTEGER, body TEXT, reply TEXT)`,
    ),
    "CREATE TABLE receipts (id INTEGER PRIMARY KEY, receipt TEXT)",
  ],
  programs: { reads: new URL("./reads-program.ts", import.meta.url) },
  judge: judgeReads,
};

function judgeReads(stage: Stage): Judge<ReadsReport> {
  const order = new OrderJudge(stage);
  const confirmations = new ConfirmationJudge(stage);
  const keys = new KeyJudge(stage);

  function heard(report: ReadsReport, node: HostedNode): void {
    switch (report.type) {
      case "writes":
        order.begun(node, report.id, report.number);
        return confirmations.beginsWrite(node);
      case "wrote":
        return order.acknowledged(node, report.actor, report.version);
      case "waited":
        return void confirmations.waited(node, report);
      case "read": {
        const { way, notes, at, least, followsWrite } = report;
        order.read(stage.now.nodes.find(({ name }) => name === at) ?? node, way, notes, least);
        if (followsWrite !== true) return;
        order.readAfterWrite(node, way, notes);
        return confirmations.saw(node, notes);
      }
      case "put":
        return confirmations.put(node, report.key, report.number);
      case "asks consistently":
        return confirmations.beginsRead(node);
      case "read consistently":
        return confirmations.readConsistently(node, report.numbers);
      case "keyed":
        return keys.heard(node, report);
    }
  }

  /** An operator on a host that is cut off tries to forget another member, which a node in a minority must refuse. */
  async function forget(node: HostedNode): Promise<void> {
    const { now } = stage;
    const other = now.members.find((one) => !now.reaches(node, one));
    if (other === undefined || !confirmations.isInMinority(node)) return;
    // A node that reaches nobody doubts itself, and so takes longer to declare others down.
    const client = await node.host.client();
    const isDown = async () =>
      (await client.absentMembers()).some(({ name }) => name === other.name);
    await within(20_000, () => isDown().catch(() => false));
    await stage.operator.run(node, `members forget ${other.name}`);
    if (confirmations.isInMinority(node))
      stage.report("waits", "majority", node, `a node in a minority has forgotten ${other.name}`);
  }

  return {
    booted(node) {
      order.booted(node);
      confirmations.booted(node);
    },
    heard: (report, { node }) => heard(report, node),
    tasks: { "forget-in-minority": forget },
    finish: () => keys.finish(),
  };
}
