/**
 * A simulated operator, who runs tasks such as backups and schema changes with the `patina` command during a run. Under faults any
 * command may be refused, which ends the task. What a command has reported as done is checked.
 */
import { pick } from "../../../../sim/kernel/rng.ts";
import type { commonTasks, Variant } from "../../../../sim/scenario/host-faults.ts";
import { sleep, timeoutSignal } from "../../os/builtins/timers.ts";
import { running } from "../../os/kernel/thread.ts";
import { joinTokenUses, within } from "../hosts/cluster.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

const effectWithinMs = 40_000;
/** The exit code of `patina` for a command line that it does not understand. */
const usageError = 2;

/** A command has failed, or its host does not run. The message is what the command has printed. */
export class Refusal extends Error {}

export type Task = (node: HostedNode) => Promise<void>;

/** Table definitions before and after a change. The task `schema` creates and fills the table, changes it, and undoes that. */
const reports = [
  ["(id INTEGER PRIMARY KEY, body TEXT)", "(id INTEGER PRIMARY KEY, body TEXT, seen INTEGER MAX)"],
  ["(id INTEGER PRIMARY KEY, body TEXT)", "(id INTEGER PRIMARY KEY, body TEXT UNIQUE)"],
  [
    "(id INTEGER PRIMARY KEY, body TEXT)",
    "(id INTEGER PRIMARY KEY, body INTEGER CHECK (body > 1))",
  ],
  [
    "(id INTEGER PRIMARY KEY, body TEXT)",
    "(id INTEGER PRIMARY KEY, note TEXT /* patina: was body */)",
  ],
  [
    "(id INTEGER PRIMARY KEY, body TEXT)",
    "(id INTEGER NOT NULL, body TEXT NOT NULL, PRIMARY KEY (body, id))",
  ],
  [
    "(id INTEGER PRIMARY KEY, body TEXT, account INTEGER REFERENCES accounts)",
    "(id INTEGER PRIMARY KEY)",
  ],
  [
    "/* patina: regional */ (id INTEGER PRIMARY KEY, body TEXT)",
    "/* patina: regional */ (id INTEGER PRIMARY KEY)",
  ],
] as const;

export class Operator {
  /** How many tasks have not ended. */
  busy = 0;
  /** The names of the voters, once their group has been started. */
  voters: readonly string[] = [];
  /** Whether a replacement of the authority has begun, and has not finished. No join token is valid then. */
  isAuthorityChanging = false;
  readonly #now: Circumstances;
  #tasks = 0;

  constructor(now: Circumstances) {
    this.#now = now;
  }

  /** @param own a workload's task; otherwise the name is that of a common one */
  async carryOut(name: Variant<"operator">, node: HostedNode, own?: Task): Promise<void> {
    this.busy++;
    this.#tasks++;
    try {
      const common = name as (typeof commonTasks)[number];
      await (own === undefined
        ? this[common === "voters" ? "startVoters" : common](node)
        : own(node));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    } finally {
      this.busy--;
    }
  }

  async inspect(node: HostedNode): Promise<void> {
    const { host } = node;
    for (const path of ["/metrics", "/v1/health", "/v1/tables", "/v1/members"])
      await host.get(path);
    await host.post("/v1/table_stats", { tables: ["items"] });
    await host.post("/v1/origins?table=items", ["first"]);
    await host.post("/v1/parameters", "UPDATE items SET price = ? WHERE id = ?");
    await host.post("/v1/queries", ["SELECT * FROM items WHERE id = :id", { id: "first" }]);
    const commands = ["doctor", "status", "sync-state", "subs", "reload", "config check"];
    await this.run(node, pick(running().rng, commands));
  }

  async startVoters(node: HostedNode): Promise<void> {
    const names = this.#now.members.slice(0, 3).map(({ name }) => name);
    const init = `agreement init ${names.join(" ")} --prefix locks/`;
    await this.run(node, init).catch(async (error: unknown) => {
      // If a crash has interrupted the command, the group has no id yet, and the status says to repeat it.
      const isUnfinished = async (): Promise<boolean> => {
        const reply = await node.host.get("/v1/agreement", { signal: timeoutSignal(10_000) });
        return reply.status === 200 && reply.json.group?.id === 0;
      };
      if (!(error instanceof Refusal) || node.host.isRunning) throw error;
      if (!(await within(20_000, isUnfinished))) throw error;
      await this.run(node, init);
    });
    this.voters = names;
  }

  async token(): Promise<void> {
    const name = `reader-${this.#tasks}`;
    const token = await this.run(this.#issuer, `token create ${name} --cluster --read items`);
    const headers = { authorization: `Bearer ${token}` };
    const accepts = async ({ host }: HostedNode): Promise<boolean> =>
      (
        await host.post("/v1/queries", "SELECT id FROM items", {
          headers,
          signal: timeoutSignal(2000),
        })
      ).status !== 401;
    await this.#expectOfAll("token", "refuses a new token of the cluster", accepts);
    await this.run(this.#issuer, `token revoke ${name} --cluster`);
    await this.#expectOfAll(
      "token",
      "accepts a revoked token",
      async (one) => !(await accepts(one)),
    );
  }

  async authority(): Promise<void> {
    const issuer = this.#issuer;
    this.isAuthorityChanging = true;
    await this.run(issuer, "tls replace-authority");
    issuer.cluster.joinToken = await this.run(issuer, `join-token create --uses ${joinTokenUses}`);
    this.isAuthorityChanging = false;
  }

  async backup(node: HostedNode): Promise<void> {
    node.host.machine.disk.makeFolder("/var/backups");
    const target = pick(running().rng, ["/var/backups/", `/var/backups/${this.#tasks}.db`]);
    await this.run(node, `backup ${target}`);
    await this.run(node, `backup verify ${target}`);
  }

  async schema(node: HostedNode): Promise<void> {
    const table = `report_${this.#tasks}`;
    for (const [i, definition] of pick(running().rng, reports).entries()) {
      // An operator who applied old files would undo a release.
      if (this.#now.bridge.world.scenario.faults.some(({ kind }) => kind === "release") && i > 0)
        return;
      const current = await this.run(node, "schema show");
      const others = current.replace(new RegExp(`CREATE TABLE "?${table}\\b[^;]*;`), "");
      node.host.machine.disk.write(
        `/tmp/${table}.sql`,
        `${others}\nCREATE TABLE ${table} ${definition};`,
      );
      await this.run(
        node,
        `schema apply /tmp/${table}.sql${i > 0 ? " --allow-destructive --allow-absent" : ""}`,
      );
      await sleep(1000);
      for (const { host, n } of this.#now.members)
        void host.write([`INSERT INTO ${table} (body) VALUES ('${n}'), ('1')`], "?timeout=5");
    }
    await this.run(node, "schema undo --allow-absent");
  }

  async canary(node: HostedNode): Promise<void> {
    await this.run(node, "canary start events --release-after 3s");
    await sleep(5000);
    await this.run(node, "canary stop events");
  }

  /** Deletes enough rows for a purge. A host that joins afterwards is rebuilt from a snapshot. */
  async purge({ host }: HostedNode): Promise<void> {
    const numbers = "WITH RECURSIVE s(i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM s LIMIT 1200)";
    await host.write([`INSERT INTO accounts (id) ${numbers} SELECT i FROM s`], "?timeout=5");
    await host.write(["DELETE FROM accounts WHERE id >= 100"], "?timeout=5");
  }

  async leave(node: HostedNode): Promise<void> {
    await this.#remove(node, () => this.run(node, "leave"));
  }

  async revoke(node: HostedNode): Promise<void> {
    const wasRemoved = node.isRemoved;
    try {
      await this.#remove(node, () => {
        // Like any write, the command waits for as long as its node's writer is busy.
        const givenUp = sleep(30_000).then(() => Promise.reject(new Refusal()));
        return Promise.race([this.run(this.#issuer, `members revoke ${node.name}`), givenUp]);
      });
    } catch (error) {
      // A revocation that is half done shuts the host out too.
      if (node.isRemoved && !wasRemoved) this.#switchOff(node);
      throw error;
    }
    await sleep(5000);
    const id = `revoked ${node.name}`;
    await node.host.write([`INSERT INTO events (id) VALUES ('${id}')`], "", {
      signal: timeoutSignal(2000),
    });
    await sleep(2000);
    this.#switchOff(node);
    const lacksRow = async ({ host }: HostedNode): Promise<boolean> =>
      (await host.rows(`SELECT 1 FROM events WHERE id = '${id}'`).catch(() => [])).length === 0;
    await this.#expectOfAll("revocation", `holds a later write of ${node.name}`, lacksRow);
  }

  #switchOff(node: HostedNode): void {
    this.#now.bridge.inWorld(() => node.switchOff());
  }

  get #issuer(): HostedNode {
    return this.#now.nodes[0] as HostedNode;
  }

  async #remove(node: HostedNode, command: () => Promise<string>): Promise<void> {
    if (node === this.#issuer || node.isRemoved || this.#now.members.length < 3)
      throw new Refusal();
    node.isRemoved = true;
    try {
      await command();
    } catch (error) {
      // A revocation that is half done already shuts the member out.
      const revoked = new RegExp(`"name":"${node.name}".*a member is revoked`);
      node.isRemoved = node.runState === "left" || revoked.test(this.#issuer.host.log);
      throw error;
    }
  }

  /** Runs `patina`. @returns what the command prints @throws Refusal */
  async run(node: HostedNode, command: string | readonly string[]): Promise<string> {
    if (node.runState !== "running") throw new Refusal();
    return await this.runOnHost(node, typeof command === "string" ? command.split(" ") : command);
  }

  /** Like `run`, but also while the node is stopped. The host must have power. */
  async runOnHost({ n, name, host }: HostedNode, words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await host.run(...words);
    const outcome = code === 0 ? "" : `: exit code ${code}: ${stderr.trim().split("\n")[0]}`;
    this.#now.bridge.note(n, `the operator on ${name}`, `patina ${words.join(" ")}${outcome}`);
    if (code === usageError && /unknown|missing required/.test(stderr)) throw new Error(stderr);
    if (code !== 0) throw new Refusal(stderr);
    return stdout.trim();
  }

  /** Reports a violation unless `holds` becomes true in time on each healthy member that reaches the issuer. */
  async #expectOfAll(
    kind: string,
    otherwise: string,
    holds: (node: HostedNode) => Promise<boolean>,
  ): Promise<void> {
    const [now, issuer] = [this.#now, this.#issuer];
    for (const node of now.members) {
      const isExcused = (): boolean =>
        !now.isHealthy(node) || !now.isHealthy(issuer) || !now.reaches(issuer, node);
      if (await within(effectWithinMs, () => isExcused() || holds(node))) continue;
      const text = `after ${effectWithinMs / 1000} s, the node ${otherwise}`;
      now.bridge.inWorld(() => now.report("operations", kind, node, text));
    }
  }
}
