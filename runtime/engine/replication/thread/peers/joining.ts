/** Joins the cluster: finds the seeds, remembers peers from earlier runs, and decides when the node is ready. */
import type { Address } from "../../../../../core/base/ids.ts";
import type { MemberView } from "../../../../../core/sequence/peers.ts";
import { JoinWatch } from "../../../../../core/wait/join-watch.ts";
import type { NetOptions } from "../../net-messages.ts";
import { KnownPeers } from "./known-peers.ts";
import { unreachedOf } from "./other-cluster.ts";
import type { ReplicaHost } from "../replica-host.ts";
import type { Reports } from "../reports.ts";
import { SeedWatch } from "./seed-watch.ts";
import type { Cause } from "../../../transport/transport.ts";
import { assert } from "../../../../../core/base/assert.ts";
import type { Admission } from "./admission.ts";
import type { SavedLineage } from "../../../../../core/lineage/lineage.ts";
import { isStrangerReason } from "../../../transport/control.ts";

export interface JoiningOptions {
  readonly net: NetOptions;
  readonly self: Address;
  /** The database held nothing when it was opened. */
  readonly beganEmpty: boolean;
  readonly host: ReplicaHost;
  readonly admission: Admission;
  readonly lineage: SavedLineage | null;
  readonly reports: Reports;
}

/** Poll often at first: a node joins a healthy cluster within moments. */
const soonMs = 20;
const soonForMs = 2000;
const laterMs = 250;
const unmetMessage =
  "some members known before the restart have not been seen yet: wait=decided answers 202 until they are";

export class Joining {
  readonly watch: JoinWatch;
  readonly #options: JoiningOptions;
  readonly #watch: SeedWatch;
  readonly #known: KnownPeers;
  readonly #beganMs = performance.now();
  /** The other nodes of `gossip.bootstrap`, by name and by address. */
  #seeds: readonly Address[];
  #hasSettled = false;
  #reported: string | null | undefined;
  /** The last reason logged, with its numbers removed. */
  #logged = "";
  #timer: NodeJS.Timeout | null = null;
  #stopped = false;

  constructor(options: JoiningOptions) {
    this.#options = options;
    const { net, self, host, reports } = options;
    const { membership } = host.replica;
    this.#known = new KnownPeers({
      dbPath: net.db.path,
      clusterId: net.gossip.reseedId ?? net.gossip.clusterId,
      alive: () => membership.aliveAddresses(),
      absent: () => (begun ? host.absentMembers() : null),
      retired: () => (begun ? host.replica.retired.list() : null),
      members: () => this.watch.toSave(performance.now()),
      failed: (why) =>
        reports.rareLog("warn", "could not save the list of known peers for the next start", {
          why,
        }),
    });
    const known = this.#known.addresses.filter((address) => address !== self);
    const { absent, retired } = this.#known;
    this.watch = new JoinWatch(this.#beganMs, {
      replica: host.replica,
      former: this.#known.members,
      downRetentionMs: host.config.swim.downRetentionMs,
      namesItself: net.gossip.bootstrap.includes(self),
      beganEmpty: options.beganEmpty,
      isReseeded: net.gossip.reseedId !== null,
      activity: () => host.received,
    });
    const names = net.gossip.bootstrap.filter((seed) => seed !== self) as Address[];
    this.#seeds = names;
    options.admission.start(host.replica, options.lineage, {
      former: this.#known.members,
      seeds: () => this.#seeds,
      knows: (address) => this.#knows(address),
    });
    let begun = false;
    this.#watch = new SeedWatch({
      bootstrap: net.gossip.bootstrap,
      self,
      knows: (address) => membership.memberOf(address) !== undefined,
      alone: () => membership.size === 1,
      onSeeds: (seeds) => {
        this.#seeds = this.#watch.isEmpty ? [] : [...new Set([...names, ...seeds])];
        this.watch.seeds = [...new Set([...seeds, ...known])];
        host.handle(
          begun ? { type: "seeds", seeds } : { type: "start", seeds, known, absent, retired },
        );
        if (begun) reports.log("info", "the seeds have changed", { seeds });
        begun = true;
      },
      failing: (name, why) => {
        if (why === null) reports.log("info", "a bootstrap name resolves again", { name });
        else reports.log("warn", "could not resolve a bootstrap name", { name, why });
      },
    });
  }

  async start(): Promise<void> {
    assert(this.#reported === undefined, "a node joins once per start");
    await this.#watch.start();
    this.#poll();
  }

  /** Call when a member joins, leaves or changes state. */
  memberChanged(): void {
    this.#known.changed();
    if (this.#timer !== null) this.#poll();
  }

  view(): MemberView {
    const { self, host, net } = this.#options;
    const { membership, retired } = host.replica;
    const others = membership
      .members()
      .filter(({ address }) => address !== self && !retired.has(address));
    const inState = (...states: string[]): Address[] =>
      others.flatMap(({ state, address }) => (states.includes(state) ? address : []));
    return {
      self,
      seeds: this.#watch.isEmpty ? 0 : net.gossip.bootstrap.filter((seed) => seed !== self).length,
      hasJoined: this.#watch.isEmpty || (!membership.joining && membership.size > 1),
      up: inState("alive", "suspect"),
      down: [...inState("down"), ...this.watch.unmet(performance.now())],
      left: inState("left"),
      forgotten: retired.list().map(({ address }) => address),
    };
  }

  unreached(to: Address, why: string, cause: Cause): void {
    // A stranger among a member's peers must not keep it from serving. Only a node with no seed of its own cluster is astray.
    const isAtHome = !this.#seeds.includes(to) || this.#seeds.some((seed) => this.#knows(seed));
    const isIgnored = isAtHome && isStrangerReason(why);
    this.watch.readiness.unreached(to, unreachedOf(why, isIgnored ? "closed" : cause));
  }

  #knows(address: Address): boolean {
    const { membership } = this.#options.host.replica;
    return membership.memberOf(address) !== undefined || this.#known.addresses.includes(address);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#watch.stop();
    await this.#known.close();
  }

  #poll(): void {
    if (this.#stopped) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const nowMs = performance.now();
    this.#report(this.watch.look(nowMs));
    if (this.watch.readiness.settled && !this.#hasSettled) this.#settled(nowMs);
    if (this.watch.isOver) return;
    const waitMs = nowMs - this.#beganMs < soonForMs ? soonMs : laterMs;
    this.#timer = setTimeout(() => this.#poll(), waitMs);
  }

  #settled(nowMs: number): void {
    const { reports } = this.#options;
    this.#hasSettled = true;
    const { gaveUp: versions } = this.watch.readiness;
    if (versions > 0) {
      const what = "the node is ready, but its peers did not send some versions that they hold";
      reports.log("warn", what, { versions });
    }
    const members = this.watch.unmet(nowMs);
    if (members.length > 0) reports.log("warn", unmetMessage, { members });
  }

  #report(why: string | null): void {
    if (why === this.#reported) return;
    const first = this.#reported === undefined;
    this.#reported = why;
    const { reports } = this.#options;
    if (why === null) this.#options.admission.lineage?.ready();
    reports.send({ type: "joining", why });
    if (why === null) reports.log("info", "the node is ready");
    // Skip the first reason, as most nodes are ready in a moment, and reasons that differ only in a number.
    const reason = why?.replace(/\d+/g, "") ?? null;
    if (first || reason === null || reason === this.#logged) return;
    this.#logged = reason;
    reports.rareLog("info", "the node is not ready yet", { why });
  }
}
