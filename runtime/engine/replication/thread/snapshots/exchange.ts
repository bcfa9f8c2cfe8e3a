/**
 * Exchanges the snapshots from which nodes are rebuilt: connects the sender and receiver to the transport, replica and main
 * thread.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import { isTooOld } from "../../../../../core/purge/older-members.ts";
import { noSnapshot } from "../../../../../core/snapshot/transfer.ts";
import { encodeHost, type HostMessage } from "../../../../../core/wire/host-messages.ts";
import type { NetOptions, PeerSnapshot } from "../../net-messages.ts";
import type { NodeParts } from "../net-requests.ts";
import type { SnapshotNeed } from "../replica-host.ts";
import { SnapshotSender } from "./sender.ts";
import { SnapshotReceiver } from "./receiver.ts";
import type { TransferHost } from "./transfer.ts";
import { UnconfirmedSnapshots } from "./unconfirmed.ts";
import type { Sender } from "../../../../../core/snapshot/confirmation.ts";
import type { Unused } from "../../../writer/rebuild/verify-snapshot.ts";
import { assert } from "../../../../../core/base/assert.ts";

export class SnapshotExchange {
  readonly #parts: NodeParts;
  readonly #rtts: ReadonlyMap<Address, number>;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  /** Callbacks for the copies that the main thread is making, by path. */
  readonly #copies = new Map<string, (why: string | null) => void>();
  readonly #unconfirmed: UnconfirmedSnapshots;
  #need: SnapshotNeed | null = null;
  /** The snapshot that the main thread is verifying. */
  #offered: PeerSnapshot | null = null;

  /**
   * @param parts the node's components; its replica and transport may be set later
   * @param rtts round-trip times to peers, kept current by the caller
   */
  constructor({ db, gossip }: NetOptions, parts: NodeParts, rtts: ReadonlyMap<Address, number>) {
    this.#parts = parts;
    this.#rtts = rtts;
    this.#unconfirmed = new UnconfirmedSnapshots(gossip.reseedId !== null);
    const host: TransferHost = {
      dbPath: db.path,
      nowMs: () => performance.now(),
      send: (to, message) => parts.transport?.send(to, "host", true, encodeHost(message)),
      log: (level, message, fields) => parts.reports.rareLog(level, message, fields),
    };
    this.#sender = new SnapshotSender({
      ...host,
      mayGive: () => parts.host?.replica.giveSnapshot() ?? false,
      copy: (path) => this.#copy(path),
    });
    this.#receiver = new SnapshotReceiver({
      ...host,
      progress: (what) => this.#report(what, null),
      nameOf: (peer) => this.#unconfirmed.names.get(peer) ?? "",
      taken: (from, path, digest, name) => {
        // While this one was being downloaded, the node decided to accept an earlier snapshot.
        if (this.#offered !== null) this.#receiver.wantAnother();
        else this.#offer({ from, name, path }, digest);
      },
    });
  }

  /**
   * @param name the name in the sender's certificate
   * @returns whether the message was about snapshots
   */
  heard(from: Address, name: string | null, message: HostMessage): boolean {
    if (message.kind === "snapshotPart" && name !== null && this.#receiver.expects(from))
      this.#unconfirmed.names.set(from, name);
    if (message.kind === "askSnapshot") this.#asked(from, message.id, message.from);
    else if (message.kind === "snapshotPart") void this.#receiver.heard(from, message);
    else return false;
    return true;
  }

  #asked(peer: Address, id: number, from: number): void {
    const { host, reports, transport } = this.#parts;
    const member = host?.replica.membership.identityOf(peer);
    if (member === undefined || !host || !isTooOld(member, host.replica.collection))
      return void this.#sender.asked(peer, id, from);
    const why = "a member of an older release cannot be rebuilt from this node; upgrade it";
    reports.rareLog("warn", why, { member: member.name });
    transport?.send(peer, "host", true, encodeHost(noSnapshot));
  }

  /** Starts fetching a peer's snapshot, from which this node must be rebuilt. */
  needs(need: SnapshotNeed): void {
    this.#need = need;
    this.tick();
  }

  /** Call if the received snapshot is not installed. @param path where its file is now, if it is kept */
  unused(verdict: Unused, path: string): void {
    assert(this.#offered !== null, "the main thread reports only on a snapshot that it was given");
    const { received } = this.#offered;
    this.#unconfirmed.heard(received, verdict, path);
    this.#offered = null;
    if (verdict.type === "refused") this.#receiver.refuse(verdict.why, received.from);
    else this.#receiver.wantAnother();
    this.tick();
  }

  /** Call when the requested copy is ready, or with `why` if it failed. */
  made(path: string, why: string | null): void {
    const done = this.#copies.get(path);
    assert(done !== undefined, "the main thread reports only copies that were requested");
    this.#copies.delete(path);
    done(why);
  }

  tick(): void {
    void this.#sender.tick();
    const replica = this.#parts.host?.replica;
    if (this.#need === null || replica === undefined) return this.#receiver.idle();
    if (this.#offered !== null) return;
    const step = this.#unconfirmed.next(replica);
    if (step.type === "believe") return this.#offer(step.kept, null);
    const isSecond = step.type === "confirm";
    if (isSecond && step.ask.length === 0)
      this.#report(this.#unconfirmed.whyWaiting(replica, step.absent), null);
    const members = replica.membership;
    const purpose = `${replica.actor} ${this.#need.era}`;
    const { region } = members.identity;
    const isNear = (peer: Address): boolean => members.identityOf(peer)?.region === region;
    const ahead = this.#need.peers.filter((peer) => members.stateOf(peer) !== "left");
    const peers = isSecond ? step.ask : ahead;
    const sick = peers.filter(
      (peer) => members.stateOf(peer) !== "alive" || this.#parts.stalls?.announcedBy(peer),
    );
    // Members that have not reported the purge may be joining too.
    const ordered = nearestFirst(peers, isNear, this.#rtts).toSorted(
      (a, b) => Number(ahead.includes(b)) - Number(ahead.includes(a)),
    );
    this.#receiver.want(ordered, purpose, sick, isSecond);
  }

  /** Hands a snapshot to the main thread. @param digest null if it was checked before */
  #offer(snapshot: Sender & { readonly path: string }, digest: string | null): void {
    const replica = this.#parts.host?.replica;
    assert(this.#need !== null, "a snapshot is fetched only when one is needed");
    assert(replica !== undefined, "a node that needs a snapshot has started");
    const { era } = this.#need;
    const expected = {
      era,
      // After a revocation, the era (the number of the latest purge) rests on one member's report, so it is not required.
      leastEra: replica.outdated ? era : replica.era,
      ownEra: replica.era,
      region: replica.membership.identity.region,
    };
    this.#offered = { ...this.#unconfirmed.describe(replica, snapshot), expected, digest };
    this.#report(`verifying the snapshot received from ${snapshot.from}`, this.#offered);
  }

  close(): Promise<void> {
    return this.#sender.close();
  }

  #report(what: string, snapshot: PeerSnapshot | null): void {
    const why = `${this.#need?.why}: ${what}`;
    this.#parts.lifeCycleHost?.needsRebuild(why);
    this.#parts.reports.send({ type: "leftBehind", why, snapshot });
  }

  #copy(path: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#copies.set(path, (why) => (why === null ? resolve() : reject(new Error(why))));
      this.#parts.reports.send({ type: "makeSnapshot", path });
    });
  }
}

/** Peers of this node's region before others, then by round-trip time. */
export function nearestFirst(
  peers: readonly Address[],
  isInRegion: (peer: Address) => boolean,
  rtts: ReadonlyMap<Address, number>,
): Address[] {
  const rttOf = (peer: Address): number => rtts.get(peer) ?? Number.MAX_SAFE_INTEGER;
  return peers.toSorted(
    (a, b) => Number(isInRegion(b)) - Number(isInRegion(a)) || rttOf(a) - rttOf(b),
  );
}
