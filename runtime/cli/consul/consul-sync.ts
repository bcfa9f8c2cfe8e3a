/**
 * The reconciliation loop of `patina consul sync`. Each round compares the Consul agent's services and checks with the rows that
 * the node has now, so it also repairs rows that were reaped, restored from a backup or changed with SQL.
 */
import { hostname } from "node:os";
import type { Parameter, PatinaClient, Status } from "../../client/client.ts";
import { mirrorCheckId } from "../../engine/catalog/mirror-watch.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { ConsulAgent } from "./consul-agent.ts";
import { catalogChanges, type Changes, corrosionChanges } from "./mirrors.ts";

/** How often unchanged rows of `consul_services` and `consul_checks` are rewritten, as in Corrosion, whose tables these are. */
const rewriteEveryMs = 15 * 60_000;
/** A large cluster's status is costly, and the node's name and tables rarely change. */
const keepStatusMs = 30_000;
const heartbeatMs = 2000;

/** For each table that changed, how many rows were written and deleted. */
export type Counts = Readonly<Record<string, { written: number; deleted: number }>>;

export class ConsulSync {
  readonly #agent: Pick<ConsulAgent, "read">;
  readonly #client: PatinaClient;
  readonly #now: () => number;
  #status: { readonly value: Status; readonly atMs: number } | null = null;
  #rewrittenMs: number;
  /** Whether the agent answered when it was last asked. */
  #isAgentUp = false;
  #heartbeats: NodeJS.Timeout | null = null;

  constructor(
    agent: Pick<ConsulAgent, "read">,
    client: PatinaClient,
    now = () => performance.now(),
  ) {
    this.#agent = agent;
    this.#client = client;
    this.#now = now;
    this.#rewrittenMs = now();
  }

  /**
   * From now on the node makes the mirrored instances critical if the agent or this command stops. Heartbeats have their
   * own timer, since a round may wait long for the node's writer.
   */
  startHeartbeats(): void {
    this.#heartbeats ??= setInterval(() => void this.#beat(), heartbeatMs).unref();
  }

  close(): void {
    clearInterval(this.#heartbeats ?? undefined);
  }

  /**
   * Sends a heartbeat, and ignores errors: a node without the catalog refuses heartbeats, and the rounds report any other failure.
   */
  async #beat(): Promise<void> {
    if (!this.#isAgentUp) return;
    await this.#client.changeServices("heartbeat", { id: mirrorCheckId }).catch(() => {});
  }

  /** Sends one transaction, or none if nothing has changed. @throws AgentError, NameInUseError, PatinaError, CliError */
  async round(): Promise<Counts> {
    const nowMs = this.#now();
    if (this.#status === null || nowMs - this.#status.atMs > keepStatusMs)
      this.#status = { value: await this.#client.status(), atMs: nowMs };
    const status = this.#status;
    // After a failure the status is read again: the node may have restarted with another name or schema.
    this.#status = null;
    const rewritesAll = nowMs - this.#rewrittenMs >= rewriteEveryMs;
    const changes = (await this.#changes(status.value, rewritesAll)).filter(
      ({ deletes, upserts }) => deletes.length + upserts.length > 0,
    );
    // Deletes come first, because deleting an instance also deletes its checks.
    const statements = [
      ...changes.flatMap(({ deletes }) => deletes),
      ...changes.flatMap(({ upserts }) => upserts),
    ].map(({ sql, parameters }) => [sql, parameters as readonly Parameter[]] as const);
    if (statements.length > 0) await this.#client.transaction(statements, { timeout: 60 });
    if (rewritesAll) this.#rewrittenMs = nowMs;
    this.#status = status;
    return Object.fromEntries(
      changes.map(({ table, deletes, upserts }) => [
        table,
        { written: upserts.length, deleted: deletes.length },
      ]),
    );
  }

  async #changes(status: Status, rewritesAll: boolean): Promise<Changes[]> {
    const { name, schema } = status;
    const hasCatalog = schema.tables.includes("catalog_instances");
    const hasCorrosion = schema.tables.some((table) => /^consul_(services|checks)$/.test(table));
    if (!hasCatalog && !hasCorrosion) {
      throw new CliError(
        exitCodes.configuration,
        `node ${name} has no tables to mirror into; add [catalog] to its configuration, or ` +
          "consul_services and consul_checks to its schema (docs/start/from/consul.md)",
      );
    }
    const state = await this.#agent.read().catch((error: unknown) => {
      this.#isAgentUp = false;
      throw error;
    });
    if (hasCatalog) await this.#requireName(status);
    const [beats, wasUp] = [this.#heartbeats !== null, this.#isAgentUp];
    this.#isAgentUp = hasCatalog;
    // Send a heartbeat first, or the node would make the instances critical again as soon as this round has repaired them.
    if (beats && !wasUp) await this.#beat();
    return [
      ...(hasCatalog ? await catalogChanges(this.#client, name, state, beats) : []),
      ...(hasCorrosion ? await corrosionChanges(this.#client, hostname(), state, rewritesAll) : []),
    ];
  }

  /** Two hosts with one name would delete each other's rows every second. */
  async #requireName({ name, addr }: Status): Promise<void> {
    const sql = "SELECT member FROM catalog_nodes WHERE name = ? AND member <> ?";
    const [holder] = await this.#client
      .query(sql, [name, addr])
      .objects<{ member: string }>()
      .all();
    if (holder !== undefined)
      throw new NameInUseError(
        `the node name "${name}" is in use by the member at ${holder.member}`,
      );
  }
}

export class NameInUseError extends Error {
  override name = "NameInUseError";
}
