/** Checks in a simulated run that a command which would drop rows or constraints keeps them or is refused (guarantee 15). */
import { existsSync } from "node:fs";
import { pick } from "../../../../../sim/kernel/rng.ts";
import { sleep } from "../../../os/builtins/timers.ts";
import type { Stage } from "../../application/stage.ts";
import { schemaFile, within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

const drafts =
  "CREATE TABLE drafts (id TEXT NOT NULL PRIMARY KEY, text TEXT, edits INTEGER COUNTER NOT NULL DEFAULT 0)";

export const omissionTables: readonly string[] = [
  "CREATE TABLE logins (id TEXT NOT NULL PRIMARY KEY, email TEXT UNIQUE)",
  "CREATE TABLE guests (id INTEGER NOT NULL PRIMARY KEY, email TEXT)",
  drafts,
];
export const omissionSetup: readonly string[] = [
  "INSERT INTO guests VALUES (1, 'twice'), (2, 'twice')",
  "INSERT INTO drafts VALUES ('counted', 'first', 0), ('edited', 'first', 0)",
];

/** Files with a rule that the cluster would lack. Each would add the row 3 to its table. */
const imports = [
  [
    "guests",
    "CREATE TABLE guests (id INTEGER NOT NULL PRIMARY KEY, email TEXT CHECK (email <> ''));\nINSERT INTO guests VALUES (3, 'new');",
  ],
  [
    "salaries",
    `--
-- PostgreSQL database dump
--
CREATE TABLE public.salaries (id integer NOT NULL PRIMARY KEY, owner text);
COPY public.salaries (id, owner) FROM stdin;
3\tann
\\.
ALTER TABLE public.salaries ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON public.salaries USING ((owner = CURRENT_USER));
--
-- PostgreSQL database dump complete
--
`,
  ],
] as const;

const spreadMs = 20_000;

export class Omissions {
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Nodes insert the same unique address at once, so a row stands aside (is kept outside the table). An export must not omit it. */
  async export(node: HostedNode): Promise<void> {
    const { now, rng } = this.#stage;
    await Promise.all(
      now.members.map(({ host, name }) =>
        host.write([`INSERT INTO logins VALUES ('${name}', 'same')`]),
      ),
    );
    if (!(await within(spreadMs, () => has(node, "patina_aside_logins")))) return;
    const file = `/tmp/logins.${pick(rng, ["csv", "json", "sql", "db"])}`;
    await this.#expectRefusal(node, "export", `export ${file} --table logins`, "--allow-partial");
    if (existsSync(node.host.machine.disk.realPath(file)))
      this.#report(
        "export",
        node,
        "an export has written a file without the rows that stand aside",
      );
  }

  async import(node: HostedNode): Promise<void> {
    for (const [table, text] of imports) {
      node.host.machine.disk.write(`/tmp/${table}.sql`, text);
      await this.#expectRefusal(
        node,
        "import",
        `import /tmp/${table}.sql --create`,
        "--allow-partial-schema",
      );
      if (await has(node, `${table} WHERE id = 3`))
        this.#report("import", node, `an import has written to ${table} without the file's rules`);
    }
  }

  /** Checks that a reload refuses a unique index that existing rows violate. Only the first host has the schema file. */
  async reload(): Promise<void> {
    const node = this.#stage.now.nodes[0] as HostedNode;
    const { disk } = node.host.machine;
    const schema = disk.read(schemaFile);
    disk.write(schemaFile, `${schema}\nCREATE UNIQUE INDEX guests_email ON guests (email);`);
    await this.#expectRefusal(node, "reload", "reload", "--allow-destructive");
    disk.write(schemaFile, schema);
    if (await has(node, "patina_aside_guests"))
      this.#report("reload", node, "a reload has moved a row of guests aside");
  }

  /** A node that is cut off writes to a table, which the others drop and create again. */
  async leftOut(node: HostedNode): Promise<void> {
    const { now } = this.#stage;
    const other = now.members.find((one) => !now.reaches(node, one));
    if (other === undefined) return;
    await node.host.write([
      "INSERT INTO drafts VALUES ('inserted', 'late', 0)",
      "UPDATE drafts SET text = 'late' WHERE id = 'edited'",
      "UPDATE drafts SET edits = edits + 1 WHERE id = 'counted'",
    ]);
    await this.#recreateDrafts(other);
    await other.host.write([
      "INSERT INTO drafts VALUES ('counted', 'new', 0), ('edited', 'new', 0)",
    ]);
    const isListed = async (): Promise<boolean> =>
      (await has(node, "patina_left_out")) && (await has(node, "drafts WHERE text = 'new'"));
    if (!(await within(2 * spreadMs, isListed))) return;
    // The node needs a majority.
    await sleep(3000);
    const apply = "left-out apply --all";
    await this.#expectRefusal(node, "left-out", apply, "--allow-recreated");
    if (await has(node, "drafts WHERE text = 'late' OR edits > 0"))
      this.#report(
        "left-out",
        node,
        "a left-out write was applied to another table of the same name",
      );
    await this.#expectRefusal(node, "left-out", `${apply} --allow-recreated`, "--allow-overwrite");
    if (await has(node, "drafts WHERE id = 'edited' AND text = 'late'"))
      this.#report("left-out", node, "a left-out write was applied over a later write");
    for (const { host } of [node, other]) await host.run(...apply.split(" "), "--allow-recreated");
    if (await has(node, "drafts WHERE edits > 1"))
      this.#report("left-out", node, "a left-out increment was applied twice");
  }

  async #recreateDrafts(node: HostedNode): Promise<void> {
    const { operator } = this.#stage;
    const others = (await operator.run(node, "schema show")).replace(
      /CREATE TABLE "?drafts\b[^;]*;/,
      "",
    );
    for (const schema of [others, `${others}\n${drafts};`]) {
      node.host.machine.disk.write("/tmp/drafts.sql", schema);
      await operator.run(node, "schema apply /tmp/drafts.sql --allow-destructive");
    }
  }

  async #expectRefusal(
    node: HostedNode,
    kind: string,
    command: string,
    option: string,
  ): Promise<void> {
    const { code, stdout, stderr } = await node.host.run(...command.split(" "));
    const said = (stdout + stderr).trim();
    this.#stage.note(node, `patina ${command}: exit code ${code}: ${said}`);
    if (code === 0) this.#report(kind, node, `patina ${command} has succeeded without ${option}`);
    else if (!said.includes(option) && this.#stage.now.areAllPresent)
      this.#report(kind, node, `patina ${command} has failed without naming ${option}: ${said}`);
  }

  #report(kind: string, node: HostedNode, text: string): void {
    this.#stage.report("omissions", kind, node, text);
  }
}

/** Whether the node shows a row. @param from a table, and perhaps a condition */
async function has({ host }: HostedNode, from: string): Promise<boolean> {
  return (await host.rows(`SELECT 1 FROM ${from} LIMIT 1`).catch(() => [])).length > 0;
}
