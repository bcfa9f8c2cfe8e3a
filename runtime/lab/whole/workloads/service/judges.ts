/** Checks progress, service discovery and reported problems for the workload `service`, given the faults in force. */
import type { ProblemCode } from "../../../../engine/observe/problem.ts";
import type { Circumstances } from "../../nodes/circumstances.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Deadlines } from "../../application/deadlines.ts";
import type { Stage } from "../../application/stage.ts";
import { bounds, type Symptom } from "./bounds.ts";
import type { Instance } from "./instance.ts";
import type { Records } from "./records.ts";
import { dirtyMessage, takesLock } from "./releases.ts";

/** Whether this error refuses a migration because the member is absent. A node that has just started knows only addresses. */
function isNamed({ name, host }: HostedNode, error: string): boolean {
  return (
    error.startsWith("55000") &&
    [` ${name} (`, ` ${host.machine.ip}:`].some((text) => error.includes(text))
  );
}

/** The codes of problems that do not tell an operator why a node refuses writes. */
const aboutOtherThings =
  /^(member_|schema_files_differ|checks_critical|conflicts|writes_left_out|no_issuer|clock_off)/;

/** After one of these, messages may be late for a while, although the hosts reach each other. */
const outages = ["partition", "link", "crash", "leave", "pause", "slow", "kill", "join"] as const;

export class Judges {
  readonly #stage: Stage;
  readonly #now: Circumstances;
  readonly #deadlines: Deadlines<Symptom>;
  readonly #records: Records;
  readonly #instances: ReadonlyMap<HostedNode, Instance>;

  constructor(stage: Stage, records: Records, instances: ReadonlyMap<HostedNode, Instance>) {
    this.#stage = stage;
    this.#now = stage.now;
    this.#deadlines = stage.deadlines(bounds);
    this.#records = records;
    this.#instances = instances;
  }

  round(): void {
    for (const node of this.#now.nodes) if (node.host.token === null) this.#judgeJoining(node);
    for (const instance of this.#instances.values()) this.#judge(instance);
  }

  #judge(instance: Instance): void {
    const { node } = instance;
    instance.hasBeenReady ||= node.isReady;
    if (!this.#now.runs(node)) return;
    if (this.#mustServe(instance)) this.#judgeProgress(instance);
    else if (this.#hasData(node)) this.#judgeSickNode(instance);
    if (this.#hasData(node)) this.#judgeDiscovery(instance);
    this.#judgeDrops(instance);
    const text = `a live query has differed from a fresh run: ${instance.wrongQuery}`;
    if (instance.wrongQuery !== null && this.#now.isHealthy(node))
      this.#deadlines.wrong("live-query", node, text);
    if (node.live) this.#judgeProblems(instance);
  }

  #judgeJoining(node: HostedNode): void {
    const now = this.#now;
    const issuer = now.nodes[0] as HostedNode;
    const isAble =
      node.runState === "running" && !now.isSick(node) && !this.#stage.operator.isAuthorityChanging;
    if (isAble && issuer.isReady && now.isHealthy(issuer) && now.reaches(node, issuer))
      this.#deadlines.wrong("join", node, `the host has not joined: ${node.host.lastWords}`);
  }

  /** Whether the node is required to serve clients now. One that starts or is rebuilt is, only if it reaches a ready peer. */
  #mustServe({ node, hasBeenReady }: Instance): boolean {
    if (!this.#now.isHealthy(node) || this.#now.lacksSecondMember(node)) return false;
    return (
      (hasBeenReady && !node.wasRebuilt) || this.#healthyAround(node).some((one) => one.isReady)
    );
  }

  /** Whether the node is ready, or was until it fell sick. */
  #hasData(node: HostedNode): boolean {
    const hasBeenReady = this.#instances.get(node)?.hasBeenReady === true && !node.wasRebuilt;
    return node.isReady || (hasBeenReady && node.live && this.#now.isSick(node));
  }

  #judgeSickNode(instance: Instance): void {
    const { node, problems } = instance;
    const [now, deadlines] = [this.#now, this.#deadlines];
    const trouble = instance.trouble("writes");
    if (!now.isSick(node)) return;
    this.#judgeReads(instance);
    if (now.hasOnly("hung-writer", node) && trouble !== null)
      deadlines.wrong("hung-writer", node, `the writer has not been replaced: ${trouble}`);
    const isUnready =
      instance.trouble("status") === null && problems.some(({ code }) => code === "store_failing");
    if (
      now.hasOnly("long-write", node) &&
      isUnready &&
      !now.hasHad("full-disk") &&
      !now.hasHad("file-lock")
    )
      deadlines.wrong("busy-unready", node, "a long write has kept the node from being ready");
    if (trouble === null) return;
    for (const other of this.#healthyAround(node)) {
      const listed = this.#instances.get(other)?.problems ?? [];
      const text = `no problem has named ${node.name}, which takes no writes`;
      if (
        other.isReady &&
        !listed.some(({ message }) => message.includes(`${node.name} is stalled`))
      )
        deadlines.wrong("unnamed", other, text, node.name);
    }
  }

  #judgeReads({ node, lookups, problems }: Instance): void {
    // A node that is not ready denies no name in DNS, since another server may know better.
    const mayPassOn =
      problems.some(({ code }) => code === "store_failing") &&
      this.#now.members.every((other) => this.#wrongAbout(other, node) !== "healthy-service");
    for (const { way, trouble } of lookups)
      if (trouble !== null && !(mayPassOn && trouble.startsWith("ESERVFAIL")))
        this.#deadlines.wrong("reads", node, `${way} has failed: ${trouble}`, way);
  }

  /** The healthy members that a node reaches, itself included. */
  #healthyAround(node: HostedNode): HostedNode[] {
    const now = this.#now;
    return now.members.filter((other) => now.isHealthy(other) && now.reaches(node, other));
  }

  #judgeProgress(instance: Instance): void {
    const { node, unmigrated, problems } = instance;
    const [now, deadlines] = [this.#now, this.#deadlines];
    this.#judgeReads(instance);
    // The deadline starts anew for each idle session that blocks a migration, provided that the node's status names it.
    const blocker = problems.find(({ code }) => code === "migration_blocking")?.remedy;
    const idler = now.has("idle-migration") ? blocker : undefined;
    const around = this.#healthyAround(node);
    const { voters } = this.#stage.operator;
    const votes = around.filter((one) => voters.includes(one.name) && one.lostDiskAfter === null);
    const expected = [
      ["writes", "writes to a table that nobody migrates", true],
      ["migrated-writes", "writes to a migrated table", true],
      // The cluster's first claim of numbers needs the vote of every member.
      ["serial-writes", "inserts with a SERIAL key", now.areAllPresent],
      ["locks", "requests for a lock", 2 * votes.length > voters.length],
    ] as const;
    for (const [symptom, what, isExpected] of expected) {
      const trouble = instance.trouble(symptom);
      if (!isExpected || trouble === null) continue;
      const text = `${what} have failed: ${trouble}`;
      if (symptom === "migrated-writes" && idler)
        deadlines.wrong("idle-session", node, text, idler);
      else deadlines.wrong(symptom, node, text);
    }
    if (unmigrated === null || unmigrated === dirtyMessage) return;
    // The others must wait for a tool that holds its lock on a node that is slow but makes progress (ST01).
    const mayLock = (other: Instance): boolean => other.isOverloaded && other.unmigrated !== null;
    if (takesLock(this.#stage.options.tool) && this.#instances.values().some(mayLock)) return;
    const isRefused = now.members.some((one) => !around.includes(one) && isNamed(one, unmigrated));
    // The deadline starts anew whenever a migration has finished.
    const progress = String(this.#records.migrated.size);
    if (2 * around.length <= now.members.length || isRefused) return;
    const text = `the migration tool has failed: ${unmigrated}`;
    deadlines.wrong(idler ? "idle-session" : "migration", node, text, idler ?? progress);
  }

  #judgeDiscovery({ node, lookups }: Instance): void {
    const now = this.#now;
    const isCalm = !outages.some((kind) => now.hasHad(kind));
    for (const other of now.members) {
      const symptom = this.#wrongAbout(other, node);
      if (symptom === null) continue;
      for (const { way, trouble, offered, askedMs } of lookups) {
        const isOffered = offered.includes(other.host.machine.ip);
        if (trouble !== null || isOffered === (symptom === "healthy-service")) continue;
        const text = {
          "dead-host": `offered the instance on ${other.name}, whose node does not run`,
          "dead-host-alone": `offered the instance on ${other.name}, whose node does not run`,
          "dead-service": `offered the instance on ${other.name}, which is down`,
          "healthy-service": `left out the instance on ${other.name}, which is healthy`,
        }[symptom];
        this.#deadlines.wrong(symptom, node, `${way} has ${text}`, `${way} ${other.n}`);
        const failedMs = askedMs - (this.#instances.get(other)?.failsMs ?? Infinity);
        if (symptom !== "dead-service" || !isCalm || !other.live || failedMs < 0) continue;
        const late = `${way} has offered the instance on ${other.name}, whose check has failed`;
        this.#deadlines.wrong(
          now.isSick(node) ? "failed-check-stalled" : "failed-check",
          node,
          late,
          `${way} ${other.n}`,
          failedMs,
        );
      }
    }
  }

  /** Checks that no live query has dropped a healthy instance, even too briefly for the periodic checks to notice. */
  #judgeDrops({ node, droppedMs }: Instance): void {
    const now = this.#now;
    const isCalm = !outages.some((kind) => now.hasHad(kind)) && !now.hasHad("operator");
    for (const [other, { failsMs, recoveredMs }] of isCalm ? this.#instances : []) {
      const atMs = droppedMs.get(other.host.machine.ip);
      if (atMs === undefined || atMs >= failsMs) continue;
      const text = `the check on ${other.name} had passed, and yet a live query dropped its instance`;
      this.#deadlines.wrong("flap", node, text, other.name, atMs - recoveredMs);
    }
    droppedMs.clear();
  }

  /** The symptom to report if node `asked` wrongly lists or omits the instance on `other`; null if either answer is right. */
  #wrongAbout(other: HostedNode, asked: HostedNode) {
    const now = this.#now;
    if (other.runState !== "running") {
      // Without a witness, a node must wait until membership declares the host down.
      const isWitness = (one: HostedNode): boolean =>
        one !== asked && now.runs(one) && now.reaches(asked, one);
      return now.members.some(isWitness) ? "dead-host" : "dead-host-alone";
    }
    if (!now.reaches(asked, other)) return null;
    if (now.has("service-down", other)) return "dead-service";
    return now.runs(other) && this.#hasData(other) ? "healthy-service" : null;
  }

  #judgeProblems(instance: Instance): void {
    const { node, problems } = instance;
    const listed = instance.trouble("status") === null ? problems : [];
    const refusal = instance.trouble("writes") ?? instance.trouble("migrated-writes");
    if (refusal !== null && listed.every(({ code }) => aboutOtherThings.test(code))) {
      const silence =
        instance.trouble("status") === null ? "no problem is listed" : "there is no status";
      this.#deadlines.wrong("unreported", node, `writes have failed and ${silence}: ${refusal}`);
    }
    const now = this.#now;
    if (!now.areAllPresent || now.inForce.some(({ kind }) => kind !== "load")) return;
    for (const { code, message } of listed)
      if (!this.#needsOperator(code as ProblemCode))
        this.#deadlines.wrong(
          "groundless",
          node,
          `a healthy cluster has listed ${code}: ${message}`,
          code,
        );
  }

  /** Whether something has happened after which this problem stays until an operator acts. */
  #needsOperator(code: ProblemCode): boolean {
    const now = this.#now;
    const hasLostHost = now.nodes.some((one) => one.isRemoved || one.lostDiskAfter !== null);
    const causes: Partial<Record<ProblemCode, boolean>> = {
      schema_files_differ: now.hasHad("release") || now.hasHad("operator"),
      writes_left_out: now.hasHad("release") || now.nodes.some(({ wasRebuilt }) => wasRebuilt),
      conflicts: now.hasHad("load"),
      authority_changing: this.#stage.operator.isAuthorityChanging,
      other_authority: this.#stage.operator.isAuthorityChanging,
      voters_degraded: hasLostHost,
      no_leader: hasLostHost,
    };
    return causes[code] === true;
  }
}
