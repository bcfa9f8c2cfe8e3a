/**
 * A simulated workload in which a node is away while the others purge, or change a table's key. Since no key is used twice, the
 * right result is easy to predict: a row that anybody has deleted is gone, and any other has counted every increment.
 */
import { sleep } from "../../../os/builtins/timers.ts";
import { Refusal, type Task } from "../../application/operator.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Action, Report } from "./tallies-client.ts";

/**
 * Each side of a partition deletes one of these before it purges. The clients leave them alone: in a long partition they delete
 * most other rows on both sides, which would hide a lost delete.
 */
const reservedIds = ["reserved-0", "reserved-1"];
const firstIds = [...Array.from({ length: 20 }, (_, i) => `first-${i}`), ...reservedIds];
/** Late rows are copied, and increments are added, some time after the nodes have met. */
const catchUpMs = 60_000;
/** A member can be forgotten once it counts as down, which takes longest at a node that reaches no other. */
const forgetWithinMs = 40_000;

const tables = ["tallies", "labels"] as const;
type Table = (typeof tables)[number];

function tableWith(table: Table, key: string): string {
  const counter = table === "tallies" ? "n INTEGER COUNTER NOT NULL DEFAULT 0, " : "";
  return `CREATE TABLE ${table} (id TEXT NOT NULL, zone TEXT NOT NULL DEFAULT 'z', note TEXT, ${counter}PRIMARY KEY (${key}))`;
}

/** How many writes have changed a row for certain, and how many may have. */
interface Range {
  least: number;
  most: number;
}

class TalliesJudge implements Judge<Report> {
  readonly tasks: Record<string, Task> = {
    "purge-apart": (node) => this.#purgeApart(node),
    "change-key": (node) => this.#changeKey(node),
  };
  readonly #stage: Stage;
  readonly #writes = new Map<string, Record<Action, Range>>();
  readonly #reserved = [...reservedIds];

  constructor(stage: Stage) {
    this.#stage = stage;
    for (const id of firstIds) this.#writesTo(id).insert = { least: 1, most: 1 };
  }

  heard({ id, action, hasChanged }: Report): void {
    const range = this.#writesTo(id)[action];
    if (hasChanged === undefined) range.most++;
    else if (!hasChanged) range.most--;
    else {
      range.least++;
      this.#stage.now.bridge.world.writes.acked++;
    }
  }

  async finish(): Promise<void> {
    for (const node of this.#stage.now.sides.flat()) {
      let wrong: string | undefined;
      const isRight = async (): Promise<boolean> => {
        const ask = (sql: string) => node.host.rows(sql).catch(() => null);
        wrong =
          this.#whatIsWrong("tally", await ask("SELECT id, n FROM tallies")) ??
          this.#whatIsWrong("label", await ask("SELECT id, NULL FROM labels"));
        return wrong === undefined;
      };
      if (await within(catchUpMs, isRight)) continue;
      return this.#stage.report("final-rows", "tally", node, wrong as string);
    }
  }

  /** @param rows each with its id, and its count if it has one */
  #whatIsWrong(what: string, rows: readonly (readonly unknown[])[] | null): string | undefined {
    if (rows === null) return "the node answers no query";
    const counts = new Map(rows as [string, number | null][]);
    for (const [id, { insert, count, delete: deletes }] of this.#writes) {
      const n = counts.get(id);
      if (n === undefined) {
        if (insert.least > 0 && deletes.most === 0)
          return `${what} ${id} is gone, and nobody deleted it`;
      } else if (deletes.least > 0) return `${what} ${id} was deleted, and is there`;
      else if (n !== null && (n < count.least || n > count.most))
        return `${what} ${id} is ${n}, after ${count.least} acknowledged increments of ${count.most}`;
    }
    return undefined;
  }

  #writesTo(id: string): Record<Action, Range> {
    const none = (): Range => ({ least: 0, most: 0 });
    if (!this.#writes.has(id))
      this.#writes.set(id, { insert: none(), count: none(), rewrite: none(), delete: none() });
    return this.#writes.get(id) as Record<Action, Range>;
  }

  /** Forgets the members that the node does not reach, and purges without them. */
  async #purgeApart(node: HostedNode): Promise<void> {
    const { now, operator } = this.#stage;
    const client = await node.host.client();
    await this.#deleteReservedRow(node);
    for (const other of now.members) {
      const isDown = async (): Promise<boolean> =>
        (await client.absentMembers()).some(({ name }) => name === other.name);
      if (now.reaches(node, other)) continue;
      if (!(await within(forgetWithinMs, () => isDown().catch(() => false)))) throw new Refusal();
      await operator.run(node, `members forget ${other.name} --force`);
    }
    await sleep(this.#stage.rng.below(2000));
    await operator.run(node, "purge");
  }

  async #deleteReservedRow({ host }: HostedNode): Promise<void> {
    const id = this.#reserved.pop();
    if (id === undefined) return;
    const write: Report = { id, action: "delete" };
    this.heard(write);
    const statements = tables.map((table) => `DELETE FROM ${table} WHERE id = '${id}'`);
    if ((await host.write(statements)).status === 200) this.heard({ ...write, hasChanged: true });
  }

  async #changeKey(node: HostedNode): Promise<void> {
    const { operator } = this.#stage;
    const current = await operator.run(node, "schema show");
    const next = current.replaceAll(/CREATE TABLE "?(tallies|labels)\b[^;]*/g, (_, table: Table) =>
      tableWith(table, "zone, id"),
    );
    node.host.machine.disk.write("/tmp/tallies.sql", next);
    await operator.run(node, "schema apply /tmp/tallies.sql --allow-destructive --allow-absent");
  }
}

export const tallies: Workload<Report> = {
  tables: tables.map((table) => tableWith(table, "id")),
  founding: tables.map(
    (table) => `INSERT INTO ${table} (id) VALUES ${firstIds.map((id) => `('${id}')`).join()}`,
  ),
  programs: { client: new URL("./tallies-client.ts", import.meta.url) },
  judge: (stage) => new TalliesJudge(stage),
};
