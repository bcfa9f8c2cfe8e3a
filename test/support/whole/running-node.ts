/** One run of `patina agent` on a simulated host. Its methods are those of `NodeProcess`. */
import type { Status } from "../../../runtime/client/wire/node-status.ts";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import type { TransactionAnswer } from "../../../runtime/lab/cluster/node-process.ts";
import type { ExitStatus } from "../../../runtime/lab/os/kernel/process.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { until } from "../whole-cluster.ts";
import { fetch } from "./fetch.ts";
import { commit, metric } from "./steps.ts";

export class RunningNode {
  readonly host: WholeHost;
  readonly name: string;
  readonly actorId: string;
  /** A URL for the simulated `fetch`. */
  readonly api: string;

  private constructor(host: WholeHost, { name, api }: NodePlan, actorId: string) {
    this.host = host;
    this.name = name;
    this.actorId = actorId;
    this.api = `http://${api.replace("127.0.0.1", host.machine.ip)}`;
  }

  /** Returns when the node listens. It may not have joined yet. @throws Error with `exitCode` and the last line of the log */
  static async start(
    host: WholeHost,
    plan: NodePlan,
    args: readonly string[],
  ): Promise<RunningNode> {
    const logged = host.log.length;
    const actorId = () => /^\{.*"actor_id":"([^"]+)"/m.exec(host.log.slice(logged))?.[1];
    host.args = ["-c", plan.configFile, "--json", ...args];
    const agent = host.start();
    await until(`${plan.name} listens`, () => agent.status !== null || actorId() !== undefined);
    if (agent.status === null) return new RunningNode(host, plan, actorId() as string);
    const last = host.log.trimEnd().split("\n").at(-1);
    throw Object.assign(new Error(last), { exitCode: agent.status.code });
  }

  end(signal: NodeJS.Signals): Promise<ExitStatus> {
    return this.host.stop(signal);
  }

  /** Returns the answer, even if it is a refusal. */
  async transact(statements: readonly unknown[], query = ""): Promise<TransactionAnswer> {
    return (await this.host.write(statements, query)).json;
  }

  commit(statements: readonly unknown[], query = ""): Promise<void> {
    return commit(this.host, statements, query);
  }

  rows(statement: unknown): Promise<unknown[][]> {
    return this.host.rows(statement);
  }

  status(): Promise<Status> {
    return this.host.status();
  }

  metric(name: string): Promise<number> {
    return metric(this.host, name);
  }

  async get<T>(path: string): Promise<T> {
    return (await this.host.get(path)).json;
  }

  post(path: string, body: unknown): Promise<Response> {
    const headers = { "content-type": "application/json" };
    return fetch(this.api + path, { method: "POST", headers, body: JSON.stringify(body) });
  }
}
