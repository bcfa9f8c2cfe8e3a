/**
 * The top level of the network thread: wires together the transport, the replica and the store client, and runs the
 * main thread's commands.
 */
import type { ActorId, Address, NodeId } from "../../../../core/base/ids.ts";
import type { ActorDoubt } from "../../../../core/node/actor-watch.ts";
import type { Notice } from "../../../../core/node/event.ts";
import type { Identity } from "../../../../core/swim/identity.ts";
import type { Transport, TransportOptions, TransportTls } from "../../transport/transport.ts";
import { loadDetector } from "../../config/detector-module.ts";
import { LazyHost, voterFileOf } from "../../agreement/lazy-host.ts";
import { CertificateError, readCertificate } from "../../security/certificate-info.ts";
import { signingKeyOf } from "../../writer/signing-key.ts";
import type { StoreAnswer } from "../../writer/messages.ts";
import { type Opened, StoreClient } from "../../writer/client/store-client.ts";
import { LoadReports } from "./monitoring/load-reports.ts";
import { SnapshotExchange } from "./snapshots/exchange.ts";
import { LifeCycleHost } from "./peers/life-cycle-host.ts";
import type { MainThread, NetCommand, NetFailure, NetOptions, NetReport } from "../net-messages.ts";
import { NetRequests, type NodeParts } from "./net-requests.ts";
import { makeSigning } from "./signatures/net-signing.ts";
import { logNotice } from "./monitoring/notice-log.ts";
import { freshActorReason, logOpened } from "./monitoring/opened-log.ts";
import { randomHexId } from "../../../base/process/random.ts";
import { failedPrefix } from "../../store/database/isolation.ts";
import { limitDeadBuffers } from "../../../base/process/dead-buffers.ts";
import { realProfile } from "./real-profile.ts";
import { ReplicaHost } from "./replica-host.ts";
import { Reports } from "./reports.ts";
import { ofPeers, StoreFailures } from "../store-failures.ts";
import { StoreUpkeep } from "./store-upkeep.ts";
import { answerCall, Calls, type Reply } from "../../../base/process/rpc.ts";
import { afterDamage } from "../../../base/sqlite/store-error.ts";
import { Admission } from "./peers/admission.ts";
import { RevocationHost } from "./peers/revocation-host.ts";
import { DecreeHost } from "./peers/decree-host.ts";
import { OwnActor, doubtOf } from "./own-actor.ts";
import { MemberReports } from "./monitoring/member-reports.ts";
import { OwnCertificates } from "./signatures/own-certificates.ts";
import { transportEvents } from "./transport-events.ts";
import { PurgeHost } from "./purge-host.ts";
import { StallHost } from "./stall-host.ts";

export type OpenTransport = (options: TransportOptions) => Promise<Transport>;

const epochAgainMs = 1000;
/** After a wait this long, the main thread watches the store closely. Even with one more tick, this is too short to be a stall. */
const slowStoreMs = 250;
const damageMessage = `the database is damaged: ${afterDamage}`;
const leftMessage = "parts of the cluster's schema cannot be applied on this node";
const movingMessage =
  "the node stays in its former region until another node of that region has all its regional rows; if the region has no other node, start one";
/** How long the store gets to finish its work at shutdown. */
const storeGraceMs = 2000;
/** How long queued messages get to be sent at shutdown. */
const closeGraceMs = 500;

export class NetNode {
  readonly #options: NetOptions;
  readonly #reports: Reports;
  readonly #openTransport: OpenTransport;
  readonly #parts: NodeParts;
  readonly #requests: NetRequests;
  readonly #admission: Admission;
  readonly #certificates: OwnCertificates;
  readonly #members: MemberReports;
  readonly #ownActor: OwnActor;
  #left: (() => void) | null = null;
  #stopping = false;
  /** The latest epoch taken since startup. The epoch lets peers tell this run of the node from earlier ones. */
  #newestEpoch = 0;
  readonly #main: MainThread = new Calls((call) => this.#reports.send(call));
  readonly #loggedMembers = new Set<string>();
  readonly #load = new LoadReports();
  readonly #snapshots: SnapshotExchange;
  readonly #upkeep = new StoreUpkeep({
    store: () => this.#parts.store,
    isCutOff: () => this.#parts.revocations?.isCutOff,
    isClockOff: () => this.#requests.clocks.isOff,
    onRound: () => this.#tick(),
    reported: (news) => this.#parts.purges?.schedule.storeReported(performance.now(), news),
    listed: ({ ids, awaitsPurge }) => {
      if (awaitsPurge) this.#parts.purges?.schedule.wantOnce(performance.now());
      else this.#reports.send({ type: "incrementsDue", ids });
    },
    // In this order, so that a failing voter's file does not have the log of live queries emptied again and again.
    erase: async () => {
      await this.#requests.agreement?.erase();
      await this.#main.call("erase");
    },
    damaged: (what) => this.#reports.log("error", damageMessage, { what }),
  });

  constructor(
    options: NetOptions,
    report: (report: NetReport | Reply<never>) => void,
    transport: OpenTransport,
  ) {
    this.#options = options;
    this.#reports = new Reports(report);
    this.#openTransport = transport;
    this.#parts = {
      reports: this.#reports,
      storeFailures: new StoreFailures(
        (level, message, fields) => this.#reports.log(level, message, fields),
        (why) => this.#reports.send({ type: "storing", failing: why }),
        ofPeers,
      ),
      store: null,
      host: null,
      transport: null,
      lifeCycleHost: null,
      sealing: null,
      admitsPeers: options.admitsPeers,
    };
    this.#certificates = new OwnCertificates(options, this.#parts);
    this.#members = new MemberReports(this.#parts);
    this.#ownActor = new OwnActor(this.#parts, (why) => {
      if (!this.#stopping) this.#fail(why, "disk");
    });
    this.#requests = new NetRequests(this.#parts, async (tls) => {
      const ca = this.#certificates.tls?.ca;
      const why = await this.#certificates.rotate(tls);
      if (why === null && tls.ca !== ca) this.#admission.authoritiesChanged();
      return why;
    });
    this.#snapshots = new SnapshotExchange(options, this.#parts, this.#members.rtts);
    this.#requests.snapshots = this.#snapshots;
    this.#admission = this.#requests.admission = new Admission(options, this.#parts);
  }

  /** Opens the database, listens, and begins to join. Errors are reported to the main thread. */
  async start(): Promise<void> {
    try {
      this.#certificates.signing = signingKeyOf(this.#options);
    } catch (error) {
      this.#fail(`gossip.sign: ${(error as Error).message}`, "certificate");
      return;
    }
    const opened = await this.#openStore();
    if (opened === null) return;
    for (const policy of opened.policies)
      this.#reports.log("info", "loaded a merge policy", policy);
    const { tls } = this.#options;
    if (this.#certificates.signing !== null && tls !== null) {
      const { signing } = this.#certificates;
      const hears = (peer: Address): boolean => this.#admission.lineage?.hears(peer) === true;
      this.#parts.sealing = makeSigning(this.#parts, signing, tls.ca, opened, hears);
    }
    if (tls !== null) {
      this.#parts.decrees = new DecreeHost({
        parts: this.#parts,
        clusterId: this.#options.gossip.clusterId,
        stored: this.#options.decrees ?? [],
        tls,
        excluded: (why) => {
          void this.#main.call("excluded", why);
          this.#parts.lifeCycleHost?.memberChanged();
        },
        save: this.#main.method("decreed"),
      });
    }
    const epoch = Math.max(opened.epoch + 1, Date.now());
    if (!(await this.#saveEpoch(epoch))) return;
    const transport = await this.#listen();
    if (transport === null) return;
    if (tls !== null) this.#certificates.expiresMs = readCertificate(tls.cert).expiresMs;
    const { gossip, name } = this.#options;
    const address = (gossip.externalAddr ?? transport.listening) as Address;
    const { node: nodeId, actor, schema } = opened;
    const { region, movesTo } = opened;
    const identity: Identity = { address, nodeId, epoch, actor, name, region };
    if (movesTo !== null) this.#reports.log("warn", movingMessage, { from: region, to: movesTo });
    const doubt = doubtOf(opened, address);
    // If both the machine and the address have changed, the database may come from a disk image of any age (RD12).
    const isImage = doubt === "moved" && opened.isComplete;
    if (isImage) void this.#parts.store?.call({ type: "markRestored" });
    this.#parts.host = this.#makeHost(identity, opened, doubt, transport);
    this.#parts.stalls = new StallHost({
      replica: this.#parts.host.replica,
      send: (to, bytes) => transport.send(to, "host", true, bytes),
      changed: (about) => {
        this.#members.report(about);
        this.#requests.stallChanged();
      },
      noted: (about, values) => this.#reports.send({ type: "notes", about, values }),
    });
    this.#parts.purges = new PurgeHost({
      host: this.#parts.host,
      db: this.#options.db,
      beganMs: opened.beganMs,
      review: () => this.#upkeep.review(),
      eraseHistory: () => this.#upkeep.eraseHistory(),
      send: (to, bytes) => transport.send(to, "host", true, bytes),
    });
    if (this.#certificates.signing !== null) {
      this.#parts.revocations = new RevocationHost({
        parts: this.#parts,
        host: this.#parts.host,
        clusterId: gossip.clusterId,
        stored: opened.revocations,
        revoked: (member) => void this.#main.call("revoked", member),
        tls: () => this.#certificates.tls as TransportTls,
        needsSnapshot: (need) => this.#snapshots.needs(need),
      });
      transport.closeRefused?.();
    }
    if (doubt === "none") this.#ownActor.admitWrites(null);
    this.#parts.host.replica.schemaChanged(
      schema.hash,
      opened.quarantined.length > 0,
      schema.regionalDrops,
    );
    this.#requests.quarantined.replace(opened.quarantined);
    this.#requests.questions.statements = schema.statements;
    this.#requests.agreement = new LazyHost({
      address,
      clusterId: gossip.reseedId ?? gossip.clusterId,
      members: () => this.#parts.host?.replica.membership.aliveAddresses() ?? [],
      headOf: (actor) => this.#parts.host?.replica.booksOf(actor)?.held.max ?? 0,
      hurry: () => this.#parts.host?.handle({ type: "hurry" }),
      path: voterFileOf(this.#options.db.path),
      send: (to, isReliable, bytes) => transport.send(to, "host", isReliable, bytes),
      report: (output) => {
        if (output.type === "group") this.#admission.sawGroup();
        this.#reports.send({ type: "agreement", output });
      },
      log: (level, message, fields) => this.#reports.rareLog(level, message, fields),
    });
    const { listening } = transport;
    const freshAuthor = opened.renewal === null ? null : freshActorReason(opened.renewal.why);
    const { schemaGrew } = opened;
    const names = { actorId: actor, nodeId, address, listening };
    const started = { ...names, schema, schemaGrew, freshAuthor, region };
    this.#reports.send({ type: "started", ...started });
    this.#members.report(address);
    this.#parts.lifeCycleHost = new LifeCycleHost({
      net: this.#options,
      self: address,
      admission: this.#admission,
      questions: this.#requests.questions,
      lineage: opened.lineage,
      peersExcerpt: {
        saved: opened.peersExcerpt,
        save: async (excerpt) =>
          (await this.#parts.store?.call({ type: "savePeersExcerpt", excerpt }))?.type === "done",
      },
      isComplete: opened.isComplete && !isImage,
      isRestored: opened.isRestored || isImage,
      saveComplete: async (isComplete) =>
        (await this.#parts.store?.call({ type: "saveComplete", isComplete }))?.type === "done",
      expiresMs: () => this.#certificates.expiresMs,
      exclusion: this.#parts.decrees ?? null,
      policyFault: () => this.#requests.quarantined.policyFault,
      isClockDeciding: () => this.#requests.clocks.isDeciding,
      host: this.#parts.host,
      reports: this.#reports,
    });
    this.#requests.start(this.#parts.host, this.#parts.lifeCycleHost, this.#main);
    await this.#parts.lifeCycleHost.start();
    this.#requests.ranges.view = (away) => this.#parts.lifeCycleHost?.view(away) ?? null;
    this.#upkeep.start();
  }

  handle(command: NetCommand): void {
    switch (command.type) {
      case "call":
        // These calls report expected failures in their results, so an error is a bug.
        answerCall(
          this.#requests,
          command,
          (reply) =>
            "error" in reply ? this.#failWithBug(reply.error) : this.#reports.send(reply),
          (error) => error,
        );
        break;
      case "agreement":
        this.#requests.agreement?.use((host) => host.take(command.input));
        break;
      case "trace":
        if (this.#parts.host === null) break;
        this.#parts.host.tracing = command.wanted;
        if (command.wanted) this.#reports.trace(this.#parts.host.state());
        break;
      case "reply":
        this.#main.take(command);
        break;
      case "snapshotMade":
        this.#snapshots.made(command.path, command.why);
        break;
      case "liveAnswer":
        this.#requests.questions.answerLive(command.peer as Address, command.id, command.queries);
        break;
      case "snapshotUnused":
        this.#snapshots.unused(command.verdict, command.path);
        break;
      case "stall":
        this.#parts.stalls?.setStall(command.stall);
        break;
      case "notes":
        this.#parts.stalls?.setNotes(command.notes, command.withdrawn);
        break;
      case "restartStore":
        this.#parts.store?.restart(command.why);
        break;
      case "stop":
        void this.#stop(command.graceMs, command.isForGood);
        break;
    }
  }

  // Start

  async #openStore(): Promise<Opened | null> {
    const { db, clientSocket, schema } = this.#options;
    limitDeadBuffers(db.bufferBytes ?? Infinity);
    const result = await StoreClient.open({
      path: db.path,
      clientSocket,
      open: () => ({
        ...db,
        name: this.#options.name,
        schema,
        region: this.#options.gossip.region,
        freshActor: randomHexId() as ActorId,
        freshNode: randomHexId() as NodeId,
        signing: this.#certificates.signing,
      }),
      ownHead: () => this.#parts.host?.ownHead ?? 0,
      regionalHead: () => this.#parts.host?.regionalHead ?? 0,
      committed: (chunks, summary) => {
        this.#parts.stalls?.committed(chunks);
        this.#parts.host?.committed(chunks, summary);
      },
      cannotReopen: (why) => this.#parts.storeFailures.note(performance.now(), why),
      wantsRanges: () => this.#requests.ranges.wake(),
      history: (history) => (this.#admission.history = history),
      claims: (claims) => (this.#admission.claims = claims),
      followed: (news) => this.#followed(news),
      log: (level, message, fields) => this.#reports.log(level, message, fields),
      ended: ({ why, code }) => this.#fail(why, code),
    });
    if ("type" in result) {
      this.#fail(result.why, result.code);
      return null;
    }
    this.#parts.store = result.client;
    this.#admission.history = result.opened.history;
    this.#admission.claims = result.opened.claims;
    this.#requests.ranges.mandate = result.opened.mandate;
    logOpened(result.opened, (message, fields) => this.#reports.log("warn", message, fields));
    return result.opened;
  }

  #followed(news: Extract<StoreAnswer, { type: "followed" }>): void {
    this.#requests.tookSchema(news);
    const { schema, news: changes, left } = news;
    if (changes.length > 0)
      this.#reports.log("info", "the cluster's schema has changed", { changes });
    if (left.length > 0) this.#reports.log("warn", leftMessage, { left });
    this.#reports.send({ type: "schema", schema });
  }

  /** An epoch that peers have seen must never be reused, so it is stored before its first use. */
  async #saveEpoch(epoch: number): Promise<boolean> {
    const answer = await this.#parts.store?.call({ type: "saveEpoch", epoch });
    if (answer?.type === "done") return true;
    if (!this.#stopping) {
      this.#fail(answer?.type === "failed" ? answer.why : "the store is closed", "disk");
    }
    return false;
  }

  /** Peers already see this epoch, so storing it is retried until it succeeds. */
  async #saveEpochWithRetry(epoch: number): Promise<void> {
    this.#newestEpoch = epoch;
    while (!this.#stopping && this.#newestEpoch === epoch) {
      const answer = await this.#parts.store?.call({ type: "saveEpoch", epoch });
      if (answer?.type !== "failed") return;
      this.#reports.log("warn", "could not store the node's epoch; retrying", {
        why: answer.why,
      });
      await new Promise((resolve) => setTimeout(resolve, epochAgainMs).unref());
    }
  }

  async #listen(): Promise<Transport | null> {
    const { gossip, tls } = this.#options;
    try {
      this.#parts.transport = await this.#openTransport({
        listen: gossip.addr,
        ...(gossip.externalAddr === null ? {} : { advertise: gossip.externalAddr as Address }),
        clusterId: gossip.reseedId ?? gossip.clusterId,
        tls,
        plaintextAnywhere: gossip.plaintext === "force",
        kind: gossip.transport,
        maxPacketBytes: gossip.maxMtu,
        events: transportEvents({
          parts: this.#parts,
          admission: this.#admission,
          requests: this.#requests,
          members: this.#members,
          main: this.#main,
        }),
        withoutQuic: (why) =>
          this.#reports.log("warn", "QUIC is not available; using only TLS over TCP", { why }),
      });
      return this.#parts.transport;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      if (error instanceof CertificateError) this.#fail(`gossip.tls: ${why}`, "certificate");
      else this.#fail(`gossip.addr: ${listenReason(gossip.addr, why)}`, "listen");
      return null;
    }
  }

  #makeHost(
    identity: Identity,
    opened: Opened,
    doubt: ActorDoubt,
    transport: Transport,
  ): ReplicaHost {
    return new ReplicaHost({
      identity,
      doubt,
      opened,
      config: realProfile(
        this.#options.gossip,
        this.#options.db,
        this.#certificates.signing !== null,
        loadDetector(this.#options.gossip.detectorModule, (why) =>
          this.#reports.log("error", "the custom failure detector failed; using SWIM's probes", {
            why,
          }),
        ),
      ),
      send: (to, plane, reliable, bytes, bulk) => transport.send(to, plane, reliable, bytes, bulk),
      store: (request, done) =>
        this.#parts.store?.protocol(request, (response) => {
          if (!this.#stopping && request.type === "receive") {
            const why = response.type === "failed" ? response.why : null;
            this.#parts.storeFailures.note(performance.now(), why);
          }
          done(response);
        }),
      notice: (notice) => this.#onNotice(notice),
      actor: (fresh) => this.#ownActor.admitWrites(fresh),
      handedOver: (upTo) => this.#ownActor.moveRegion(this.#options.gossip.region, upTo),
      needsSnapshot: (need) => this.#snapshots.needs(need),
      quarantined: (version, why) => {
        this.#requests.quarantined.add(version);
        if (why === null) return;
        if (why.startsWith(failedPrefix)) {
          const message = "a version could not be merged and is kept aside: see patina quarantine";
          this.#reports.rareLog("error", message, {
            why,
            actor: version.actor,
            version: version.version,
          });
          return;
        }
        const description =
          "versions from a peer are not applied yet: this node's schema lacks a table or column that they need, or merges it by another policy";
        this.#reports.rareLog("warn", description, { why, actor: version.actor });
      },
      moved: (actor) => this.#requests.moved(actor),
      trace: (event) => this.#reports.trace(event),
      late: (ms) => this.#requests.loopDelay.add(performance.now(), ms),
      broke: (error) => this.#failWithBug(error),
    });
  }

  #fail(why: string, code: NetFailure): void {
    this.#parts.host?.stop();
    this.#reports.send({ type: "failed", why, code });
  }

  #failWithBug(error: unknown): void {
    this.#fail(error instanceof Error ? (error.stack ?? error.message) : String(error), "bug");
  }

  // Notices

  #onNotice(notice: Notice): void {
    logNotice(notice, this.#reports, this.#loggedMembers);
    this.#parts.stalls?.notice(notice);
    this.#members.notice(notice);
    switch (notice.type) {
      case "member":
        this.#parts.lifeCycleHost?.memberChanged();
        this.#requests.membersChanged();
        break;
      case "tooOld":
        this.#admission.metTooOld(notice.about, notice.name);
        break;
      case "collected":
        if (notice.why !== null) this.#parts.purges?.schedule.failed(performance.now(), notice.why);
        break;
      case "schema":
        this.#reports.send({ type: "otherSchema", peer: notice.peer, hash: notice.hash });
        break;
      case "silence":
        this.#requests.silenceChanged();
        break;
      case "forgotten":
        this.#requests.membersChanged();
        break;
      case "left":
        this.#left?.();
        break;
      case "renewed":
        void this.#saveEpochWithRetry(notice.epoch);
        break;
      default:
        break;
    }
  }

  /** Periodic work: checks the store, clocks and load, drives snapshots and reports round-trip times. */
  #tick(): void {
    const { host } = this.#parts;
    if (this.#requests.waitedMs() > slowStoreMs) this.#reports.send({ type: "slowStore" });
    this.#requests.clocks.tick();
    this.#load.poll(host?.replica.membership.pace ?? 1, this.#reports);
    this.#parts.revocations?.tick();
    this.#parts.decrees?.tick();
    this.#parts.purges?.schedule.tick(performance.now());
    this.#snapshots.tick();
    this.#members.reportRtts();
  }

  // Shutdown

  /** Leaves the cluster, ends running work and closes the database. */
  async #stop(graceMs: number, isForGood: boolean): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    await this.#requests.agreement?.loaded?.resign();
    this.#upkeep.stop();
    await this.#snapshots.close();
    await this.#requests.ranges.leave();
    await this.#parts.lifeCycleHost?.stop();
    await this.#leave(graceMs, isForGood);
    const { store, host, transport } = this.#parts;
    await store?.close(storeGraceMs);
    host?.handle({ type: "hurry" });
    host?.stop();
    this.#parts.stalls?.stop();
    this.#requests.stop();
    await transport?.close(closeGraceMs);
    this.#reports.send({ type: "stopped" });
  }

  #leave(graceMs: number, isForGood: boolean): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, graceMs);
      this.#left = () => {
        clearTimeout(timer);
        resolve();
      };
      const { host } = this.#parts;
      if (host === null) return this.#left();
      host.handle({ type: "leave" });
      if (isForGood)
        host.handle({ type: "retire", address: host.replica.membership.identity.address });
    });
  }
}

/** Adds advice to the known errors of binding an address. */
function listenReason(addr: string, why: string): string {
  if (why.includes("EADDRINUSE")) {
    return `${addr} is in use by another process; stop that process, or choose another port`;
  }
  if (why.includes("EADDRNOTAVAIL")) {
    return `this machine has no address ${addr}; listen on one of its own addresses, and set gossip.external_addr to the address that peers use`;
  }
  return why;
}
