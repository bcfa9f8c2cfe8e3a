/** Which node's rows may replace a file. */
import { expect, test } from "vitest";
import { RowSource } from "../../../../../runtime/cli/template/row-source.ts";
import { PatinaError, type Status } from "../../../../../runtime/client/client.ts";

const members = (alive: number) => ({ alive, suspect: 0, down: 0, left: 0 });
const full = {
  node_id: "n",
  actor_id: "a",
  ready: true,
  heads: { a: 3, b: 1 },
  members: members(2),
};
const wiped = { ...full, node_id: "m", actor_id: "c", heads: {}, members: members(1) };

class Node {
  readonly url = "http://node";
  now: object | null;

  constructor(now: object | null) {
    this.now = now;
  }

  async status(): Promise<Status> {
    if (this.now === null) throw new PatinaError("unreachable", "no answer", 0);
    return await Promise.resolve(this.now as Status);
  }
}

/** A rendering whose text differs from that of the file. */
async function replace(source: RowSource<Node>, meanwhile = () => {}): Promise<Node> {
  source.discard();
  const node = await source.client();
  meanwhile();
  await source.confirm(true);
  return node;
}

test.each([
  ["is not ready: it catches up", { ...wiped, ready: false, unready: "it catches up" }],
  ["is empty", wiped],
  ["has no peers and none of the cluster's data", { ...wiped, heads: { c: 1 } }],
  ["no answer", null],
])(
  "a node that has lost its database replaces no file until it has caught up: %s",
  async (why, status) => {
    const node = new Node(full);
    const source = new RowSource([node]);
    await replace(source);
    node.now = status;
    await expect(replace(source)).rejects.toThrow(why);
    node.now = { ...wiped, heads: full.heads };
    await replace(source);
  },
);

test("rows do not count if the node was replaced, or was empty, when they were asked for", async () => {
  const node = new Node(full);
  const source = new RowSource([node]);
  const caughtUp = { ...wiped, heads: full.heads };
  await expect(replace(source, () => (node.now = caughtUp))).rejects.toThrow("has been replaced");
  node.now = wiped;
  await expect(replace(source, () => (node.now = caughtUp))).rejects.toThrow("is empty");
});

test("of several nodes, the first that is ready and has data is used", async () => {
  const nodes = [null, { ...full, ready: false }, wiped, full, full].map(
    (status) => new Node(status),
  );
  expect(await replace(new RowSource(nodes))).toBe(nodes[3]);
});

test("the empty node of a new cluster writes the first file, and may then replace it", async () => {
  const source = new RowSource([new Node(wiped)]);
  await expect(replace(source)).rejects.toThrow("--allow-empty");
  await source.confirm(false);
  await replace(source);
});
