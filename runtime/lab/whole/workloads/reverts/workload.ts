/** A simulated workload for `patina revert`: good writes follow a bad transaction, which two operators then revert at once. */
import { pick } from "../../../../../sim/kernel/rng.ts";
import { sleep, timeoutSignal } from "../../../os/builtins/timers.ts";
import { Refusal, type Task } from "../../application/operator.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

/** More than all good increments together. */
const badAmount = 1000;
const mistake = [
  `UPDATE racks SET label = 'bad', n = n + ${badAmount}`,
  "DELETE FROM crates",
  "INSERT INTO racks (id) VALUES (100)",
];
/** Each node writes to the rack with its number. Nobody writes to the last. */
const racks = [0, 1, 2, 3, 4, 5, 99];
const restored = "SELECT count(*), sum(weight) FROM crates JOIN books ON crate = crates.id";
/** Longer than clocks differ, so that the good writes are later than the bad one. */
const pauseMs = 600;
const patienceMs = 20_000;

class RevertsJudge implements Judge {
  readonly tasks: Record<string, Task> = { "spoil-and-revert": (node) => this.#spoil(node) };
  readonly #stage: Stage;
  #bad: { readonly id: string; readonly actor: HostedNode } | null = null;
  #isReverted = false;
  #refusal = "";
  /** The nodes that were sent a good write, and whether they have acknowledged it. */
  readonly #good = new Map<HostedNode, boolean>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async #spoil(actor: HostedNode): Promise<void> {
    const { now, rng } = this.#stage;
    if (this.#bad !== null || !now.runs(actor)) return;
    const version = await write(actor, mistake);
    if (version === null) return;
    this.#bad = { id: `${actor.name}:${version}`, actor };
    await sleep(pauseMs + rng.below(2000));
    await Promise.all(
      now.members.map(async (node) => {
        const sql = `UPDATE racks SET label = 'later', n = n + 1 WHERE id = ${node.n}`;
        this.#good.set(node, (await write(node, [sql])) !== null);
      }),
    );
    await sleep(rng.below(1000));
    await Promise.all([actor, pick(rng, now.members)].map((node) => this.#revert(node)));
  }

  async #revert(node: HostedNode): Promise<void> {
    // Without that option, the inserted rack would prevent every revert during a partition.
    const words = `revert ${this.#bad?.id} --yes --allow-incomplete`;
    const command = this.#stage.operator.run(node, words).then(
      () => void (this.#isReverted = true),
      (error: unknown) => {
        if (!(error instanceof Refusal)) throw error;
        this.#refusal = error.message;
      },
    );
    // Like any write, it waits for as long as the node's writer is busy.
    await Promise.race([command, sleep(patienceMs)]);
  }

  async finish(): Promise<void> {
    const { now } = this.#stage;
    const actor = this.#bad?.actor;
    const side = now.sides.find((nodes) => nodes.some((node) => node === actor));
    // A write that is revoked, or lost with its disk, may never reach the others.
    const isDurable = now.nodes.every((node) => !node.isRemoved && node.lostDiskAfter === null);
    if (actor === undefined || side === undefined || !isDurable) return;
    if (!this.#isReverted && !now.hasHadFaults)
      return this.#stage.report("revert", "refused", actor, this.#refusal);
    if (this.#isReverted && !(await this.#check(side))) return;
    // Once more, as an operator would who is unsure.
    await this.#revert(actor);
    if (this.#isReverted) await this.#check(side);
  }

  /** @returns whether the rows are right on these nodes */
  async #check(side: readonly HostedNode[]): Promise<boolean> {
    for (const node of side) {
      let wrong: string | null = null;
      const isRight = async (): Promise<boolean> => {
        wrong = await this.#whatIsWrong(node, side).catch(() => "the node answers no query");
        return wrong === null;
      };
      if (await within(patienceMs, isRight)) continue;
      this.#stage.report("revert", "rows", node, `after patina revert, ${String(wrong)}`);
      return false;
    }
    return true;
  }

  async #whatIsWrong({ host }: HostedNode, side: readonly HostedNode[]): Promise<string | null> {
    const { now } = this.#stage;
    const [[books, weight] = []] = await host.rows(restored);
    if (books !== 3 || weight !== 19) return `${books} books are in crates that weigh ${weight}`;
    const rows = (await host.rows("SELECT id, label, n FROM racks")) as [number, string, number][];
    if (rows.length !== racks.length) return `there are ${rows.length} racks`;
    for (const [id, label, n] of rows) {
      const writer = now.nodes[id];
      const mayBeLater = writer !== undefined && this.#good.has(writer);
      const isLater = mayBeLater && this.#good.get(writer) === true && side.includes(writer);
      const mayBeFirst = !isLater || now.hasHad("clock");
      if (!(label === "later" ? mayBeLater : label === "first" && mayBeFirst))
        return `rack ${id} has the label ${label}${isLater ? ", despite a later write" : ""}`;
      if (n < Number(isLater) || n > Number(mayBeLater)) return `rack ${id} has the count ${n}`;
    }
    return null;
  }
}

/** @returns its version; null if it has failed, or its outcome is unknown */
async function write({ host }: HostedNode, statements: readonly string[]): Promise<number | null> {
  const reply = await host.write(statements, "", { signal: timeoutSignal(3000) });
  return reply.status === 200 ? (reply.json as { version: number | null }).version : null;
}

export const reverts: Workload = {
  tables: [
    "CREATE TABLE racks (id INTEGER PRIMARY KEY, label TEXT DEFAULT 'first', n INTEGER COUNTER NOT NULL DEFAULT 0)",
    "CREATE TABLE crates (id INTEGER PRIMARY KEY, weight INTEGER COUNTER NOT NULL DEFAULT 0)",
    "CREATE TABLE books (title TEXT NOT NULL PRIMARY KEY, crate INTEGER REFERENCES crates ON DELETE CASCADE)",
  ],
  setup: [
    `INSERT INTO racks (id) VALUES ${racks.map((id) => `(${id})`).join()}`,
    "INSERT INTO crates VALUES (1, 5), (2, 7)",
    "INSERT INTO books VALUES ('a', 1), ('b', 2), ('c', 2)",
  ],
  programs: {},
  judge: (stage) => new RevertsJudge(stage),
};
