/** Checks through the client API that simulated nodes which reach each other hold the same versions and show the same rows. */
import { isDeepStrictEqual } from "node:util";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { CheckName } from "../../../../sim/host/check.ts";
import { within } from "../hosts/cluster.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

/** How long the answers may differ. The result of a health check in the catalog may change while the nodes are asked. */
const patienceMs = 10_000;

interface Question {
  readonly check: CheckName;
  readonly kind: string;
  /** What is compared, as words for the failure message. */
  readonly what: string;
  readonly isRegional: boolean;
  ask(node: HostedNode): Promise<unknown>;
}

const versions: Question = {
  check: "converge",
  kind: "versions",
  what: "versions",
  isRegional: true,
  async ask({ host }) {
    const { heads } = await (await host.client()).status({ allHeads: true });
    return Object.fromEntries(Object.entries(heads).filter(([, head]) => head !== 0));
  },
};

function rowsOf({ name, regional }: TableSchema): Question {
  return {
    check: "equal-tables",
    kind: "queries",
    what: `rows in ${name}`,
    isRegional: regional === true,
    async ask({ host }) {
      const client = await host.client();
      const rows = await client
        .query(`SELECT * FROM ${quoteName(name)}`)
        .objects()
        .all();
      return rows.map((row) => Object.entries(row).map(String).sort().join()).sort();
    },
  };
}

export async function checkAgreement(now: Circumstances, tables: readonly TableSchema[]) {
  for (const side of now.sides) {
    const nodes = side.filter(({ isReady }) => isReady);
    for (const question of nodes.length > 1 ? [versions, ...tables.map(rowsOf)] : []) {
      let pair: HostedNode[] = [];
      const agree = async () => (pair = await differing(nodes, question)).length === 0;
      if (await within(patienceMs, agree)) continue;
      const [node, other] = pair as [HostedNode, HostedNode];
      const text = `the node has other ${question.what} than ${other.name}`;
      now.bridge.inWorld(() => now.report(question.check, question.kind, node, text));
      // Different versions explain any other difference.
      if (question === versions) break;
    }
  }
}

/** @returns two nodes whose answers differ, or none */
async function differing(nodes: readonly HostedNode[], question: Question): Promise<HostedNode[]> {
  const answers = await Promise.all(nodes.map((node) => question.ask(node).catch(String)));
  for (const [i, node] of nodes.entries()) {
    const first = nodes.findIndex(({ region }) => !question.isRegional || region === node.region);
    if (!isDeepStrictEqual(answers[i], answers[first])) return [node, nodes[first] as HostedNode];
  }
  return [];
}
