/** Answers the main thread's requests to the network thread: waits, status, schema and checks. */
import type { AwaitedMember } from "../../../../core/members/waiting.ts";
import { setTimeout as sleep } from "node:timers/promises";
import type { ActorId, Address } from "../../../../core/base/ids.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import type { Transport, TransportTls } from "../../transport/transport.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import type { LazyHost } from "../../agreement/lazy-host.ts";
import type { Signing } from "./signatures/signing.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import type {
  CommandTables,
  CommittedVersion,
  SchemaNews,
  StoreAnswer,
  StoreInfo,
} from "../../writer/messages.ts";
import type { StoreClient, WriterState } from "../../writer/client/store-client.ts";
import type { HandedOver } from "../../../../core/life-cycle/departure.ts";
import type { LifeCycleHost } from "./peers/life-cycle-host.ts";
import type { WaitResult } from "../../../../core/wait/port.ts";
import { decodeHost, type HostMessage } from "../../../../core/wire/host-messages.ts";
import type { SnapshotExchange } from "./snapshots/exchange.ts";
import { type LiveAnswers, PeerQuestions } from "./peers/peer-questions.ts";
import { MemberPoll } from "./peers/member-poll.ts";
import type { AskOptions, MemberReply } from "../../service/member-questions.ts";
import type { RowQuestion, RowView } from "../../service/why/views.ts";
import { nodePrefixOf } from "../../../../core/node/region.ts";
import { ClockHost } from "./peers/clock-host.ts";
import { encodeForPeer, withoutDisguise } from "./peers/previous-release.ts";
import { RangeRelay } from "./peers/range-relay.ts";
import { LoopDelay } from "./monitoring/loop-delay.ts";
import type { MainThread, MigrateReply, NetStatus, PlanReply } from "../net-messages.ts";
import { netStatus, totals } from "./net-status.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Reports } from "./reports.ts";
import { QuarantinedVersions } from "./quarantined-versions.ts";
import { MajorityWatch } from "./majority-watch.ts";
import type { MajorityCheck } from "../../../../core/wait/majority-checks.ts";
import { endsWithin } from "../../../base/process/ends-within.ts";
import { WaitDriver } from "../../../../core/wait/wait-driver.ts";
import { SystemRng } from "../../../base/process/random.ts";
import { DueTimers } from "./due-timers.ts";
import type { PeersWanted } from "../../service/node-service.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { JobReport, RevertJob } from "../../store/revert/jobs.ts";
import { runAgain } from "../../service/revert/questions.ts";
import type { PlainError } from "../../service/result.ts";
import type { CellOrigin } from "../../store/merge/row-origins.ts";
import { handlingOf, type OperatorCommand } from "../../service/operator-command.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { Admission } from "./peers/admission.ts";
import { lastAddressOf, withoutFormerAddresses } from "../../../../core/swim/whereabouts.ts";
import type { RevocationHost } from "./peers/revocation-host.ts";
import type { RevokeAnswer, RevokeRequest } from "../../../client/wire/revocation.ts";
import { LockHost } from "./lock-host.ts";
import type { LockOutcome, LockWish } from "../../../../core/locks/port.ts";
import { MigrationLockHost } from "./migration-lock-host.ts";
import type { MigrationRequest } from "../../../../core/migration-lock/asker.ts";
import type { Absentee, HeldMigrationLock } from "../../../../core/migration-lock/port.ts";
import type { Decree } from "../../../../core/wire/decree-messages.ts";
import type { DecreesAnswer } from "../../../client/wire/decrees.ts";
import type { Authority } from "../../security/authority.ts";
import type { DecreeHost, Voiding } from "./peers/decree-host.ts";
import type { RosterEntry } from "../../writer/messages.ts";
import type { StoreFailures } from "../store-failures.ts";
import type { MemberErasure } from "../../../../core/purge/inquiry.ts";
import type { PurgeHost } from "./purge-host.ts";
import type { StallHost } from "./stall-host.ts";
import { readClocks } from "../../../base/process/clock.ts";
import { isRunning } from "../../../../core/members/member-view.ts";

/** The components of a node. Each is null until it has started. */
export interface NodeParts {
  readonly reports: Reports;
  readonly storeFailures: StoreFailures;
  stalls?: StallHost;
  purges?: PurgeHost;
  store: StoreClient | null;
  host: ReplicaHost | null;
  transport: Transport | null;
  lifeCycleHost: LifeCycleHost | null;
  /** Null if versions are not signed. */
  sealing: Signing | null;
  /** Absent if versions are not signed. */
  revocations?: RevocationHost;
  /** Absent without TLS. */
  decrees?: DecreeHost;
  /** False if the node has no TLS and must therefore refuse all peers. A reload may change it. */
  admitsPeers?: boolean | undefined;
}

export type Forgetting =
  | { readonly type: "forgotten"; readonly addresses: readonly string[] }
  | { readonly type: "minority" }
  /** `predecessors`: the absent members that had the running one's name or address, by their present addresses. */
  | { readonly type: "running"; readonly predecessors: readonly string[] };

const storeInfoKeptMs = 1000;
/** How long an operator's command waits for the other nodes to apply it. */
const awaitPeersMs = 5000;

export class NetRequests {
  readonly loopDelay = new LoopDelay();
  readonly quarantined = new QuarantinedVersions();
  /** Unknown peers and malformed data that the transport rejected. */
  rejectedDoors = 0;
  admission: Admission | null = null;
  readonly questions = new PeerQuestions({
    send: (to, message) => this.#send(to, message),
    hinted: (peer) => this.#parts.reports.send({ type: "schemaHint", peer }),
    liveAsked: (peer, id, names) =>
      this.#parts.reports.send({ type: "liveAsked", peer, id, names }),
  });
  snapshots: SnapshotExchange | null = null;
  readonly ranges: RangeRelay;
  readonly clocks: ClockHost;
  agreement: LazyHost | null = null;
  readonly #parts: NodeParts;
  /** @returns why the new certificates were refused; null if they are in use */
  readonly rotate: (tls: TransportTls) => Promise<string | null>;
  /** Runs clients' waits; null until the replica exists. */
  #waits: WaitDriver | null = null;
  readonly #waitTimers = new DueTimers((token) => this.#waits?.timer(token));
  #migrationLock: MigrationLockHost | null = null;
  #majorityWatch: MajorityWatch | null = null;
  #locks: LockHost | null = null;
  #poll: MemberPoll | null = null;
  #info: { readonly at: number; readonly info: StoreInfo } | null = null;

  constructor(parts: NodeParts, rotate: (tls: TransportTls) => Promise<string | null>) {
    this.#parts = parts;
    this.rotate = rotate;
    this.ranges = new RangeRelay(parts, (to, message) =>
      this.#send(to, { kind: "ranges", message }),
    );
    this.clocks = new ClockHost(
      parts,
      () => this.#migrationLock?.reach.lostForMs(performance.now()) === null,
    );
  }

  /** If peers are no longer admitted, their connections are closed when this returns. */
  admitPeers(isAdmitting: boolean): void {
    this.#parts.admitsPeers = isAdmitting;
    this.#parts.transport?.closeRefused?.();
  }

  /** Whether a member of this name has ever signed a version, as far as this node knows. */
  hasSigned(name: string): boolean {
    return this.#parts.sealing?.hasName(name) ?? false;
  }

  start(host: ReplicaHost, lifeCycleHost: LifeCycleHost, main: MainThread): void {
    assert(this.#waits === null, "the network thread starts one replica");
    this.#migrationLock = new MigrationLockHost(host, lifeCycleHost, main, (to, message) =>
      this.#send(to, { kind: "migration", message }),
    );
    const majority = this.#migrationLock.reach;
    this.#waits = new WaitDriver({
      replica: host.replica,
      join: lifeCycleHost.lifeCycle,
      majority,
      isQuarantined: (actor, from, to) => this.quarantined.hasAny(actor, from, to),
      rng: new SystemRng(),
      nowMs: () => performance.now(),
      send: (to, message) => this.#send(to, message),
      setTimer: (token, delayMs) => this.#waitTimers.add(performance.now(), token, delayMs),
      hurry: () => host.handle({ type: "hurry" }),
    });
    this.#majorityWatch = new MajorityWatch(majority, (lostForMs) =>
      this.#parts.reports.send({ type: "majority", lostForMs }),
    );
    this.#locks = new LockHost(host, lifeCycleHost, majority, main, (to, message) =>
      this.#send(to, { kind: "locks", message }),
    );
    this.#poll = new MemberPoll({
      replica: host.replica,
      send: (to, message) => this.#send(to, message),
      answer: (question, region) => main.call("answerMember", question, region),
    });
  }

  async askMembers(question: Uint8Array, options: AskOptions): Promise<MemberReply<Uint8Array>[]> {
    return (await this.#poll?.ask(question, options)) ?? [];
  }

  async acquireLocks(wish: LockWish): Promise<LockOutcome | null> {
    return (await this.#locks?.acquire(wish)) ?? null;
  }

  releaseLocks(id: number, committed: readonly Head[]): readonly string[] {
    return this.#locks?.release(id, committed) ?? [];
  }

  async confirmLocks(owner: number): Promise<boolean> {
    return (await this.#locks?.confirm(owner)) ?? false;
  }

  locksHoldUp(id: number, owners: readonly number[]): void {
    this.#locks?.holdsUp(id, owners);
  }

  async holdMigrationLock(wish: MigrationRequest): Promise<HeldMigrationLock | null> {
    const migrationLock = (await this.#migrationLock?.hold(wish)) ?? null;
    if (migrationLock === null) return null;
    // Only the decrees (facts signed by the certificate authority) tell a replacement host from one that merely shares the name.
    const marked = (one: Absentee): Absentee =>
      this.#parts.decrees?.hasSuccessor(one.address) === true ? { ...one, isReplaced: true } : one;
    return {
      ...migrationLock,
      absent: migrationLock.absent.map(marked),
      undecided: migrationLock.undecided.map(marked),
    };
  }

  releaseMigrationLock(): void {
    this.#migrationLock?.release();
  }

  terminateSession(id: number): void {
    this.#migrationLock?.terminate(id);
  }

  /** Call when a member has joined, changed its state, or is gone for good. */
  membersChanged(): void {
    this.ranges.membersChanged();
    this.#migrationLock?.membersChanged();
    this.clocks.membersChanged();
    this.#parts.purges?.schedule.retrySoon();
    this.#majorityWatch?.membersChanged();
  }

  /** Call when a member has fallen silent, or answers again. */
  silenceChanged(): void {
    this.#majorityWatch?.membersChanged();
  }

  /** Call when a member has stalled, or makes progress again. */
  stallChanged(): void {
    this.#parts.host?.handle({ type: "stall" });
    this.#waits?.stalled();
    this.membersChanged();
  }

  async tablesOf(command: OperatorCommand): Promise<CommandTables> {
    const answer = await this.#parts.store?.call({ type: "tablesOf", command });
    // The command itself reports why it is refused.
    return answer?.type === "tables"
      ? answer.tables
      : { fenced: [], converted: [], copied: [], uncounted: [] };
  }

  stop(): void {
    this.#waitTimers.stop();
    this.#migrationLock?.stop();
    this.#majorityWatch?.stop();
    this.#locks?.stop();
    this.agreement?.loaded?.close();
  }

  /** Prepares to leave. Resolves when the remaining members hold all that this node holds, or on a timeout. */
  async handOver(): Promise<HandedOver> {
    // The store reports its last commits before it answers.
    this.#info = null;
    await this.#storeInfo();
    return (await this.#parts.lifeCycleHost?.handOver()) ?? { unconfirmed: 0, abandoned: 0 };
  }

  /** Resumes normal service after `handOver`, if the node does not leave after all. */
  stay(): void {
    this.#parts.lifeCycleHost?.stay();
  }

  /** The peer's statements for replicated tables and their UNIQUE indexes; null if it does not answer. */
  askSchema(peer: string): Promise<readonly string[] | null> {
    return this.questions.askSchema(peer as Address);
  }

  hintSchema(peer: string): void {
    this.questions.hint(peer as Address);
  }

  askLive(names: readonly string[]): Promise<LiveAnswers> {
    const peers = this.#parts.host?.replica.membership.peerAddresses().sort() ?? [];
    return this.questions.askLive(peers, names);
  }

  /** For how long the oldest work of this thread has waited for the writer, at least. */
  waitedMs(): number {
    const { store, host } = this.#parts;
    const pushedMs = host?.replica.pushedMs ?? Infinity;
    return Math.max(store?.silentMs ?? 0, performance.now() - pushedMs);
  }

  writerState(): WriterState & { readonly waitedMs: number } {
    const idle = { silentMs: 0, workedMs: null, job: "other", actor: null } as const;
    return { ...(this.#parts.store?.state ?? idle), waitedMs: this.waitedMs() };
  }

  /** Handles a message on the `host` channel, outside the protocol. @param name the name in the sender's certificate */
  hostMessage(from: Address, name: string | null, bytes: Uint8Array): void {
    let message: ReturnType<typeof decodeHost>;
    try {
      if (this.#parts.revocations?.heard(from, bytes) === true) return;
      if (this.#parts.decrees?.heard(from, bytes) === true) return;
      if (this.#parts.stalls?.heard(from, bytes) === true) return;
      if (this.#parts.purges?.heard(from, bytes) === true) return;
      if (this.clocks.heard(from, bytes)) return;
      message = decodeHost(withoutDisguise(bytes));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const why = error.message;
      this.#parts.reports.rareLog("warn", "could not decode a message from a peer", { from, why });
      return;
    }
    if (message === null || this.questions.heard(performance.now(), from, message)) return;
    if (this.snapshots?.heard(from, name, message) === true) return;
    this.#poll?.heard(from, message);
    if (message.kind === "migration") this.#migrationLock?.heard(from, message.message);
    if (message.kind === "locks") this.#locks?.heard(from, message.message);
    if (message.kind === "ranges") this.ranges.heard(from, message.message);
    if (message.kind === "applied" || message.kind === "askApplied")
      this.#waits?.heard(from, message);
  }

  #send(to: Address, message: HostMessage): void {
    const { host, transport } = this.#parts;
    if (host !== null) transport?.send(to, "host", true, encodeForPeer(host.replica, to, message));
  }

  /** Call when versions of this actor were applied. */
  moved(actor: ActorId): void {
    this.#waits?.moved(actor);
    this.#migrationLock?.moved();
    this.#locks?.moved();
  }

  async waitApplied(actor: string, version: number, timeoutMs: number): Promise<boolean> {
    const request = { actor: actor as ActorId, version, peers: null, timeoutMs };
    return await this.#isMet((waits, done) => waits.wait(request, done));
  }

  /** For a wait that wants only one confirmation. */
  #isMet(begin: (waits: WaitDriver, done: (result: WaitResult) => void) => void): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#waits === null) resolve(false);
      else begin(this.#waits, ({ applied }) => resolve(applied === 1));
    });
  }

  /** Waits until these versions and all earlier ones of their actors are applied. @returns those that are not */
  async unapplied(heads: readonly Head[], timeoutMs: number): Promise<Head[]> {
    const lacks = ({ actor, version }: Head): boolean =>
      version > 0 &&
      (this.#parts.host?.replica.booksOf(actor)?.held.hasAll(1, version) !== true ||
        this.quarantined.hasAny(actor, 1, version));
    const waits = heads.filter(lacks).map(async (head) => {
      // The wait above succeeds even while earlier versions are quarantined, so give those time to be applied.
      if ((await this.waitApplied(head.actor, head.version, timeoutMs)) && lacks(head))
        await sleep(timeoutMs);
    });
    await Promise.all(waits);
    return heads.filter(lacks);
  }

  /** The last versions that this node has written. */
  ownHeads(): Head[] {
    const replica = this.#parts.host?.replica;
    return [replica?.actor, replica?.regional?.actor].flatMap((actor) =>
      actor === undefined ? [] : { actor, version: replica?.booksOf(actor)?.held.max ?? 0 },
    );
  }

  /** Waits until enough peers have applied the version. Version 0 means this node's latest under the actor that writes `tables`. */
  async waitPeers(
    version: number,
    peers: PeersWanted,
    timeoutMs: number,
    actor: string | undefined = this.#parts.host?.replica.actor,
    tables?: readonly string[],
  ): Promise<WaitResult> {
    const untilMs = performance.now() + timeoutMs;
    const head =
      version === 0
        ? await this.#latestOwn(tables ?? [], timeoutMs)
        : { actor: actor as ActorId, version };
    if (head === null || this.#waits === null)
      return { wanted: typeof peers === "number" ? peers : 1, applied: 0 };
    const leftMs = Math.max(0, untilMs - performance.now());
    const request = { ...head, peers, timeoutMs: leftMs, isOfClient: tables !== undefined };
    return await new Promise((resolve) => this.#waits?.wait(request, resolve));
  }

  /**
   * This node's latest version under the actor that writes these tables; null if the store does not answer in time.
   * The store reports all earlier commits and merges before it answers.
   */
  async #latestOwn(tables: readonly string[], timeoutMs: number): Promise<Head | null> {
    const { store, host } = this.#parts;
    const asked = store?.call({ type: "actorOf", tables });
    if (asked === undefined || !(await endsWithin(asked, timeoutMs))) return null;
    const answer = await asked;
    if (answer.type !== "actor") return null;
    return { actor: answer.actor, version: host?.replica.booksOf(answer.actor)?.head ?? 0 };
  }

  async checkMajority(check: MajorityCheck): Promise<boolean> {
    return await this.#isMet((waits, done) => waits.checkMajority(check, done));
  }

  async status(listsAllHeads = false): Promise<NetStatus> {
    const info = await this.#storeInfo();
    const { host, store, transport } = this.#parts;
    const status = netStatus({
      host,
      store,
      info,
      transport,
      listsAllHeads,
      loopDelay: this.loopDelay.recent(performance.now()),
      counters: {
        ...sealCounters(this.#parts.sealing),
        ...this.#parts.revocations?.counters,
        ...this.#parts.purges?.counters,
        ...this.agreement?.loaded?.counters,
        other_cluster_refused: Number(this.admission?.hasMetStranger === true),
        other_authority_refused: Number(this.admission?.hasMetOtherAuthority === true),
        rejected_at_the_door_total: this.rejectedDoors,
        db_held_versions: info?.canaries.reduce((sum, { held }) => sum + held, 0) ?? 0,
        ...(info?.reserve && {
          sequence_reserve: Math.min(...info.reserve.sequences.map(({ left }) => left)),
          sequence_reserve_low: Number(info.reserve.isLow),
          sequence_voters_away: info.reserve.away.length,
        }),
        unshared_versions: this.#parts.lifeCycleHost?.lifeCycle.unsharedVersions ?? 0,
        version_waits: this.#waits?.machine.forVersions ?? 0,
        peer_waits: this.#waits?.machine.forPeers ?? 0,
      },
    });
    const nowMs = performance.now();
    return {
      ...status,
      oldNodes: this.admission?.oldNodes.list(nowMs) ?? [],
      purgeDelay: this.#parts.purges?.schedule.delay(nowMs) ?? null,
      storeAgeMs: Math.ceil(nowMs - (this.#info?.at ?? 0)),
    };
  }

  async #storeInfo(): Promise<StoreInfo | null> {
    const nowMs = performance.now();
    if (this.#info !== null && nowMs - this.#info.at < storeInfoKeptMs) return this.#info.info;
    const { store } = this.#parts;
    if (store === null) return this.#info?.info ?? null;
    let asked: Promise<boolean> | undefined;
    // A status request must not wait behind a long command, even one that has only just begun.
    while (store.silentMs <= storeInfoKeptMs) {
      asked ??= store.call({ type: "info" }).then((answer) => {
        if (answer.type === "info") this.#info = { at: nowMs, info: answer.info };
        return true;
      });
      if (await Promise.race([asked, sleep(storeInfoKeptMs / 4, false, { ref: false })])) break;
    }
    return this.#info?.info ?? null;
  }

  async migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    const answer = await this.#parts.store?.call({ type: "migrate", schema });
    if (answer?.type !== "migrated") return refused(answer);
    this.tookSchema(answer);
    const { schema: stored, changed, news } = answer;
    return { type: "migrated", schema: stored, changed, news };
  }

  async planSchema(schema: readonly SchemaSource[]): Promise<PlanReply> {
    const answer = await this.#parts.store?.call({ type: "planSchema", schema });
    return answer?.type === "planned" ? answer : refused(answer);
  }

  /** @returns undefined if the store did not answer */
  async origins(
    table: string,
    key: readonly Value[],
  ): Promise<readonly CellOrigin[] | null | undefined> {
    const answer = await this.#parts.store?.call({ type: "origins", table, key });
    return answer?.type === "origins" ? answer.origins : undefined;
  }

  /** Runs one job of a revert in the writer. By the time that this returns, the replica has been given the job's versions. */
  async revert(job: RevertJob): Promise<JobReport | { readonly failure: PlainError }> {
    const answer = await this.#parts.store?.call({ type: "revert", job });
    if (answer?.type === "reverted") return answer.result;
    const message = refused(answer).why;
    return { failure: { code: "store_failed", message, hint: runAgain, sqlite: null } };
  }

  /** @returns null if the store failed */
  async rowState(question: RowQuestion): Promise<Pick<RowView, "row" | "hasVoidWrites"> | null> {
    const answer = await this.#parts.store?.call({ type: "rowState", ...question });
    if (answer?.type !== "rowState") return null;
    const hasVoidWrites = Boolean(this.#parts.revocations?.counters["void_versions"]);
    return { row: answer.row, hasVoidWrites };
  }

  /** The names of the nodes that write or wrote as these actors. Without signatures, only present actors have one. */
  actorNames(actors: readonly string[]): Record<string, string> {
    const { host, sealing } = this.#parts;
    const members = host?.replica.membership.members() ?? [];
    const names = new Map(members.map(({ actor, name }) => [nodePrefixOf(actor), name]));
    return Object.fromEntries(
      actors.flatMap((actor) => {
        const name = names.get(nodePrefixOf(actor)) ?? sealing?.nameOf(actor as ActorId);
        return name === undefined ? [] : [[actor, name]];
      }),
    );
  }

  clockDecided(): Promise<void> {
    return this.clocks.decided();
  }

  awaitedMembers(): AwaitedMember[] {
    return this.#parts.host?.replica.awaitedMembers(readClocks()) ?? [];
  }

  /** Has the cluster purge now, and reports each member's progress. @returns null if purges are turned off */
  async purge(timeoutMs: number): Promise<MemberErasure[] | null> {
    const { purges } = this.#parts;
    if (purges === undefined || purges.isOff) return null;
    return await purges.purge(timeoutMs, this.#recordPurge());
  }

  /** Resolves when the replica knows of the request's version, and of all commits before it. */
  async #recordPurge(): Promise<void> {
    await this.#parts.store?.call({ type: "requestPurge" });
    // The store reports all earlier commits before it answers.
    await this.#parts.store?.call({ type: "actorOf", tables: [] });
  }

  /** Retires the absent members that have this name or address. @param force even without a majority (MR07) */
  async forgetMember(wanted: string, force: boolean): Promise<Forgetting> {
    const { host, reports } = this.#parts;
    if (host === null) return { type: "forgotten", addresses: [] };
    // Sequences keep their own list of voting nodes, which may still name members that membership has dropped.
    const away = (await this.#storeInfo())?.reserve?.away ?? [];
    const members = [
      ...withoutFormerAddresses(host.replica.membership.members()),
      ...host.replica.members.absent(performance.now()),
    ];
    const isWanted = ({ name, address }: RosterEntry): boolean =>
      name === wanted || address === wanted;
    const named = members.filter(isWanted);
    if (named.length > 0 && named.every(isRunning)) {
      const predecessors = [...members.filter((one) => !isRunning(one)), ...away]
        .filter((one) => isWanted(one) || lastAddressOf(one.address) === wanted)
        .map(({ address }) => address)
        .filter((address) => !named.some((one) => one.address === address));
      return { type: "running", predecessors: [...new Set(predecessors)] };
    }
    const absent = new Set(
      (named.length > 0 ? named.filter((one) => !isRunning(one)) : away.filter(isWanted)).map(
        ({ address }) => address,
      ),
    );
    const lifeCycle = this.#parts.lifeCycleHost?.lifeCycle;
    const isAlone = lifeCycle?.isComplete === false || host.replica.membership.joining;
    const awaited =
      lifeCycle && isAlone
        ? [
            ...lifeCycle.bootstrapNodes.others,
            ...lifeCycle.join.bootstrapNodes,
            ...lifeCycle.awaited,
          ]
        : [];
    if (named.length === 0 && awaited.includes(wanted as Address)) absent.add(wanted as Address);
    const isNews = absent.values().some((address) => !host.replica.members.hasEnded(address));
    if (
      isNews &&
      !force &&
      !(await this.checkMajority({ readsWrites: false, breaksTie: true, timeoutMs: awaitPeersMs }))
    )
      return { type: "minority" };
    this.ranges.membersChanged();
    for (const address of absent) {
      reports.log("info", "an operator has declared a member gone for good", { address });
      host.handle({ type: "retire", address });
    }
    this.#parts.lifeCycleHost?.known.saveNow();
    return { type: "forgotten", addresses: [...absent] };
  }

  /** Whether this node can declare its key invalid before it leaves: another member is up to learn of it, or there is none. */
  canVoidKey(): boolean {
    return this.#parts.decrees?.isCutOff !== true;
  }

  async voidKey(): Promise<Voiding> {
    return (await this.#parts.decrees?.voidKey()) ?? { type: "needless" };
  }

  /** @returns the answer, or why the decrees are refused */
  async publishDecrees(
    decrees: readonly Decree[],
    awaitsMembers: boolean,
  ): Promise<DecreesAnswer | string> {
    const answer = await this.#parts.decrees?.publish(decrees, awaitsMembers);
    return (
      answer ??
      "a cluster without gossip.tls has no authority; list tokens in each node's api.tokens"
    );
  }

  endorse(authority: Authority): void {
    this.#parts.decrees?.endorse(authority);
    this.#parts.revocations?.endorse(authority);
  }

  isRevoked(name: string): boolean {
    return this.#parts.revocations?.has(name) === true;
  }

  /** @returns the answer, or why the request is refused */
  async revokeMember(request: RevokeRequest): Promise<RevokeAnswer | string> {
    const answer = await this.#parts.revocations?.step(request);
    return answer ?? "members can be revoked only in a cluster with gossip.tls and gossip.sign";
  }

  async operate(command: OperatorCommand, isCutOff = false): Promise<MigrateReply> {
    const { host } = this.#parts;
    const answer = await this.#operateInSlices(command, isCutOff);
    if (answer?.type !== "schemaChanged") return refused(answer);
    this.tookSchema(answer);
    this.#info = null;
    for (const { chunks, summary } of answer.versions) host?.committed(chunks, summary);
    const { schema: stored, versions } = answer;
    const known = handlingOf[command.type].awaitsPeers ? await this.#awaitPeers(versions) : [];
    const news = [...answer.news, ...known];
    const changed = versions.length > 0;
    return { type: "migrated", schema: stored, changed, news, head: host?.ownHead ?? 0 };
  }

  /** Runs the backfills that a schema change needs as separate jobs, so that other writes get their turns. */
  async #operateInSlices(
    command: OperatorCommand,
    isCutOff: boolean,
  ): Promise<StoreAnswer | undefined> {
    const { store, host } = this.#parts;
    const answer = await store?.call({ type: "operate", command, isCutOff, backfills: "return" });
    const left = answer?.type === "schemaChanged" ? [...(answer.backfills ?? [])] : [];
    if (left.length === 0) return answer;
    for (let work = left.pop(); work !== undefined; work = left.pop()) {
      const slice = await store?.call({ type: "backfill", work });
      if (slice?.type !== "backfilled") return slice;
      for (const { chunks, summary } of slice.versions) host?.committed(chunks, summary);
      if (slice.rest !== null) left.push(slice.rest);
    }
    return await store?.call({ type: "operate", command, isCutOff, backfills: "done" });
  }

  /** Waits for the other nodes to apply a command, and reports how many did, so that the operator can rely on it. */
  async #awaitPeers([first]: readonly CommittedVersion[]): Promise<readonly string[]> {
    const version = first?.chunks[0]?.version;
    if (version === undefined) return [];
    const { wanted, applied } = await this.waitPeers(version, "all", awaitPeersMs);
    if (applied === wanted)
      return wanted === 0 ? [] : [`all ${wanted} other nodes have applied the command`];
    return [
      `${applied} of ${wanted} other nodes have applied the command; the rest will once they are reachable`,
    ];
  }

  /** Records the store's new schema. */
  tookSchema({ schema, summary, quarantined }: SchemaNews): void {
    const { host } = this.#parts;
    this.questions.statements = schema.statements;
    host?.schemaChanged(schema, quarantined.length > 0, summary);
    for (const actor of this.quarantined.replace(quarantined)) this.moved(actor);
  }

  async check(): Promise<readonly { readonly where: string; readonly what: string }[]> {
    const answer = await this.#parts.store?.call({ type: "check" });
    if (answer?.type === "checked") return answer.problems;
    const what = answer?.type === "failed" ? answer.why : "the store is closed";
    return [{ where: "file", what }];
  }
}

function refused(answer: StoreAnswer | undefined): Extract<MigrateReply, { type: "refused" }> {
  if (answer?.type !== "failed") return { type: "refused", why: "the store is closed" };
  return { type: "refused", why: answer.why, mentions: answer.mentions ?? null };
}

function sealCounters(sealing: Signing | null): Record<string, number> {
  if (sealing === null) return {};
  const { waiting, keys, ...counts } = sealing.stats();
  return { ...totals(counts, "seals_"), seals_waiting: waiting, author_keys: keys };
}
