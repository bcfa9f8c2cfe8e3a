/** Collects the list of a node's problems. `patina doctor`, `patina status`, the console and `patina_problems` all show it. */
import type { NodeConfig } from "../../engine/config/node-config.ts";
import type { NetStatus } from "../../engine/replication/net-messages.ts";
import type { NodeStatus } from "../../engine/service/node-service.ts";
import type { LocalNode } from "../local-node.ts";
import { actorProblems } from "./actors.ts";
import { Backlog } from "./backlog.ts";
import { catalogProblems, voterProblems } from "./catalog.ts";
import { fileProblems, liveProblems, vitalProblems } from "./host.ts";
import {
  asSeenFromMinority,
  memberProblems,
  olderMemberProblems,
  oldNodeProblems,
  sharedNameProblems,
} from "./members.ts";
import { Probe } from "./probe.ts";
import type { NodeProblem } from "../../engine/observe/problem.ts";
import { SchemaFiles } from "./schema-files.ts";
import { schemaProblems } from "./schema.ts";
import { sequenceProblems, writeProblems } from "./writes.ts";
import { purgeProblems } from "./purges.ts";
import { stallProblems, migrationLockProblems } from "./stalls.ts";

/** Longer than `glanceAtVoters` takes. */
const votersWaitMs = 3000;

export class NodeProblems {
  readonly #node: LocalNode;
  readonly #sources: (() => Iterable<NodeProblem>)[] = [];
  readonly #backlog = new Backlog();
  readonly #schemaFiles = new SchemaFiles();
  readonly #voters = new Probe(() => this.#askVoters(), votersWaitMs);
  // The live query process may have just exited, and its queries with it.
  readonly #live = new Probe(() => this.#node.live.list().then(liveProblems, () => []));
  /** The settings in effect; null while the node starts. */
  config: (() => NodeConfig) | null = null;

  constructor(node: LocalNode) {
    this.#node = node;
  }

  /** Adds the problems of a component that the status does not describe. */
  watch(source: () => Iterable<NodeProblem>): void {
    this.#sources.push(source);
  }

  async addTo(
    status: NodeStatus,
    net: Pick<
      NetStatus,
      "olderMembers" | "oldNodes" | "retired" | "store" | "unlisted" | "purgeDelay"
    >,
  ): Promise<NodeStatus> {
    const node = this.#node;
    const retired = new Set(net.retired);
    const members = node
      .members()
      .filter(({ addr, state }) => state === "alive" || !retired.has(addr));
    const unlikeLoaded = net.store?.unlikeFiles ?? [];
    const { catalog } = node.agreement;
    const hasOwnName = catalog?.unready === null || this.config?.().gossip.autoRenew === true;
    await catalog?.sizes.update();
    const problems = [
      ...vitalProblems(node, status),
      ...fileProblems(status),
      ...memberProblems(status, [...members, ...(net.unlisted ?? [])]),
      ...oldNodeProblems(net.oldNodes ?? []),
      ...olderMemberProblems(net.olderMembers ?? []),
      ...stallProblems(status.addr, members),
      ...migrationLockProblems(node.migrationLock.fences.migrationLock, status.schema.tables),
      ...purgeProblems(net.purgeDelay ?? null, members),
      ...(hasOwnName ? sharedNameProblems(members) : []),
      ...writeProblems(status, members, Date.now()),
      ...actorProblems(status),
      ...this.#backlog.look(status, performance.now()),
      // A node that has yet to join has no numbers, and says why already.
      ...(node.unready === null ? sequenceProblems(status, net.store?.reserve?.away) : []),
      ...(catalog?.unready === null ? catalogProblems(catalog, status.name, members) : []),
      ...this.#sources.flatMap((source) => [...source()]),
    ];
    const [unlike, ofVoters, ofLive] = await Promise.all([
      this.#unlikeNow(unlikeLoaded),
      this.#voters.problems(),
      this.#live.problems(),
    ]);
    const unapplied = [...new Set(status.schemaTrouble).difference(new Set(unlikeLoaded))];
    problems.push(...schemaProblems(unlike, unapplied), ...ofVoters, ...ofLive);
    const mayBeCutOff =
      node.withoutMajorityMs > 0 && problems.some(({ code }) => code === "member_down");
    const advised = mayBeCutOff ? problems.map(asSeenFromMinority) : problems;
    const { error = [], warning = [] } = Object.groupBy(advised, ({ severity }) => severity);
    return {
      ...status,
      schemaTrouble: [...unlike, ...unapplied],
      problems: [...error, ...warning],
    };
  }

  /** Compares the schema files with the cluster's schema again, since they may have been edited and applied without a reload. */
  async #unlikeNow(unlikeLoaded: readonly string[]): Promise<readonly string[]> {
    if (unlikeLoaded.length === 0 || this.config === null) return unlikeLoaded;
    const { version } = this.#node.schema();
    return (await this.#schemaFiles.compare(this.config(), version)) ?? unlikeLoaded;
  }

  async #askVoters(): Promise<Iterable<NodeProblem>> {
    const { group, catalog } = this.#node.agreement;
    if (group === null || catalog === null) return [];
    const { glanceAtVoters } = await import("../../engine/agreement/orders.ts");
    return voterProblems(await glanceAtVoters(this.#node, catalog));
  }
}
