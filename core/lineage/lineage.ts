/**
 * Decides in the handshake whether a peer belongs to this node's cluster (`DESIGN.md`). Without this check, one wrong address
 * could merge two unrelated clusters' data. If both sides have founded a cluster, one may *yield*: it enters the other's.
 */
import { assert, unreachable } from "../base/assert.ts";
import { hashText } from "../base/hash.ts";
import type { Address, NodeId } from "../base/ids.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";
import { type Expectation, type Greeting, haveOneOrigin, type History } from "./greeting.ts";
import { type Claim, unionOfClaims } from "../sequence/claims.ts";
import { decisionOn } from "./decision.ts";

/**
 * Which cluster the node is in. It is stored in the database, so that copies, backups and snapshots have it too. *Marks* are ids
 * that only this cluster knows. A *history* is data that a wrong merge could damage (`greeting.ts`).
 */
export interface SavedLineage {
  /** `new`: in no cluster yet. `alone`: has founded one. `founding`: has met only nodes without a history. */
  readonly stage: "new" | "alone" | "founding" | "member";
  readonly marks: readonly string[];
  /** The bootstrap nodes without which this node founded its cluster, and which it has not met since. */
  readonly unmetSeeds: readonly Address[];
  readonly foundedAt: Address | null;
  /** The ids of the cluster's founders. Release 0.4.0 stored neither this field nor the following. */
  readonly origins?: readonly string[];
  /** Ids shared with the sides that were meant to be one cluster with this one. */
  readonly kin?: readonly string[];
  /** A member has said that the cluster has issued keys that another would repeat. Such rows may arrive before other signs of it. */
  readonly isExclusive?: boolean;
  /** The claims to ranges of sequence numbers that members have named. */
  readonly claims?: readonly Claim[];
}

export const newLineage: SavedLineage = {
  stage: "new",
  marks: [],
  unmetSeeds: [],
  foundedAt: null,
};

export interface LineageHost {
  readonly self: Address;
  readonly nodeId: NodeId;
  /** The configured list of bootstrap nodes, which may include this node. */
  readonly bootstrap: readonly string[];
  readonly mergeWith: readonly string[];
  /** The members of the node's last run. */
  readonly former: readonly { readonly nodeId: NodeId }[];
  /** The other nodes of `bootstrap`, by name and by address. */
  bootstrapNodes(): readonly Address[];
  /** Whether a member has or recently had this address. */
  knows(address: Address): boolean;
  /** The actors of which the node holds a version, sorted. */
  actors(): readonly string[];
  history(): History;
  /** The claims to ranges of sequence numbers that this side has won (`Ranges.claims`). */
  claims(): readonly Claim[];
  /** When the stage leaves `new`, the node must also repeat the handshake with the peers that had no marks. */
  save(lineage: SavedLineage): void;
  /**
   * Enters the peer's cluster. First stores all versions that have arrived. Then, unless the history has become exclusive, gives
   * up the node's sequence numbers (`Ranges.yieldTo`) and stores the lineage. After `done`, the node must greet all peers again.
   */
  yieldTo(peer: Address, lineage: SavedLineage, done: (hasYielded: boolean) => void): void;
  /** Marks the database as incomplete until it has the data of the peer's cluster (`LifeCycle.joinAgain`). */
  joinAgain(peer: Address): void;
}

/** Overflow policy: further marks are not stored. The first are the oldest, which most members know. */
const maxMarks = 16;

export class Lineage {
  readonly #host: LineageHost;
  /** Nodes that found a cluster with the same list of bootstrap nodes have this mark in common without having met. */
  readonly #listMark: string;
  #saved: SavedLineage;
  /** The marks by which the last peers were recognized. A peer with an old database may know no others. */
  #recognized: readonly string[] = [];
  /** The peers whose last handshake left nothing for either side to give up. */
  readonly #settled = new Set<Address>();
  #isYielding = false;

  /** @param saved null if the database is empty, or a release before 0.4.0 wrote it */
  constructor(host: LineageHost, saved: SavedLineage | null) {
    this.#host = host;
    const { hi, lo } = hashText([...new Set(host.bootstrap)].sort().join(" "));
    this.#listMark = hexOfLanes(hi, lo).repeat(2);
    const found = saved ?? this.#inferred();
    this.#saved = found.stage === "alone" && host.history() === "none" ? newLineage : found;
    if (this.#saved !== saved) host.save(this.#saved);
  }

  /** Members whose databases have no lineage may share no actor yet, but they know each other's ids (LN06). */
  #inferred(): SavedLineage {
    const { self, nodeId, bootstrap, former } = this.#host;
    if (this.#host.actors().length === 0 && this.#host.history() === "none") return newLineage;
    const ids = [nodeId, ...former.map((one) => one.nodeId)].sort().slice(0, maxMarks / 2);
    const marks = bootstrap.length > 1 && bootstrap.includes(self) ? [this.#listMark, ...ids] : ids;
    return {
      stage: former.length > 0 ? "member" : "alone",
      marks,
      unmetSeeds: [],
      foundedAt: self,
    };
  }

  /** Until this is true, the node must claim no sequence numbers with others: founders would take them for separate histories. */
  get isInCluster(): boolean {
    return this.#saved.stage !== "new";
  }

  /** Whether the node has met a cluster that has data. If its database is empty, it then knows that data exists elsewhere. */
  get isBound(): boolean {
    return this.#saved.stage === "member";
  }

  /** For `AllocatorView.claims`. While the node yields, it is not yet certain whose claims count. */
  get claims(): readonly Claim[] {
    return this.#isYielding ? [] : (this.#saved.claims ?? []);
  }

  /** Whether to take messages from an admitted peer. If not, the node must greet it again. */
  hears(peer: Address): boolean {
    return this.#settled.has(peer);
  }

  /** Call before the node serves clients. If it has joined no cluster by then, it founds one. */
  ready(): void {
    if (this.#saved.stage !== "new") return;
    const { self, nodeId } = this.#host;
    const bootstrapNodes = this.#host.bootstrapNodes();
    this.#update({
      stage: "alone",
      marks: bootstrapNodes.length > 0 ? [nodeId, this.#listMark] : [nodeId],
      origins: [nodeId],
      unmetSeeds: bootstrapNodes,
      foundedAt: self,
    });
  }

  greeting(to: Address): Greeting {
    const { stage, marks, foundedAt, origins = [], kin = [], isExclusive = false } = this.#saved;
    if (stage === "new") return { marks, history: "none", role: "joiner", expects: "nothing" };
    const actors = this.#host.actors();
    const own = this.#host.history();
    // A node without the sequence's table does not follow its claims, but may hold its rows.
    const mayHoldKeys = own === "rows" && this.claims.length > 0;
    const history = isExclusive || mayHoldKeys ? "exclusive" : own;
    // A member is bound before the first row arrives, or it could connect two clusters.
    const isBound = stage === "member" || (stage === "founding" && actors.length > 0);
    return {
      marks: [...new Set([...marks, ...this.#recognized, ...actors.slice(0, maxMarks)])],
      history: history === "none" && isBound ? "rows" : history,
      role: foundedAt === this.#host.self ? "founder" : stage === "alone" ? "moved" : "joiner",
      expects: this.#expects(to),
      origins,
      kin: union(marks.filter(isListMark), kin),
      claims: unionOfClaims(this.#saved.claims, this.#isYielding ? [] : this.#host.claims()),
    };
  }

  #expects(at: Address): Expectation {
    const { stage, marks, unmetSeeds } = this.#saved;
    if (this.#host.mergeWith.includes(at)) return "merge";
    if (unmetSeeds.includes(at)) return "unmetBootstrapNode";
    if (!this.#host.bootstrapNodes().includes(at)) return "nothing";
    // A name in the list may have come to resolve to this address since the founding.
    if (stage === "alone" && marks.includes(this.#listMark)) return "unmetBootstrapNode";
    return this.#host.knows(at) ? "metBootstrapNode" : "nothing";
  }

  /**
   * Whether the peer is admitted; if so, the two are one cluster from now on. The side that was dialled calls this
   * before it makes its own greeting.
   */
  admit(from: Address, peer: Greeting): boolean {
    // The handshake is repeated when the node has yielded.
    if (this.#isYielding) return true;
    this.#settled.add(from);
    const { stage, unmetSeeds } = this.#saved;
    if (stage === "new") {
      if (peer.marks.length > 0) this.#update(this.#following(peer, false));
      return true;
    }
    const others = unmetSeeds.filter((bootstrapNode) => bootstrapNode !== from);
    const own = this.greeting(from);
    if (peer.marks.length === 0) {
      this.#update({ stage: stageOf(own, peer), unmetSeeds: others });
      return true;
    }
    const mark = this.#sharedMark(peer);
    if (mark !== undefined) this.#recognized = [mark, ...this.#recognized.slice(0, 3)];
    const isRelated = haveCommonPast(own, peer, mark !== undefined);
    const decision = decisionOn(own, peer, isRelated);
    switch (decision) {
      case "refuse":
        this.#settled.delete(from);
        return false;
      case "prevail":
        // The peer greets again when it has yielded.
        this.#settled.delete(from);
        return true;
      case "unite":
        this.#update({ ...this.#united(own, peer, isRelated), unmetSeeds: others });
        return true;
      case "yield":
        this.#yield(from, own, peer, isRelated);
        return true;
      default:
        return unreachable(decision);
    }
  }

  #sharedMark(peer: Greeting): string | undefined {
    const known = new Set([...this.#saved.marks, ...this.#host.actors()]);
    return peer.marks.find((mark) => known.has(mark) && !isListMark(mark));
  }

  /** The lineage of two sides of which neither gives way: they are one cluster already, or an operator merges them. */
  #united(own: Greeting, peer: Greeting, isRelated: boolean): SavedLineage {
    const { marks, isExclusive = false } = this.#saved;
    return {
      ...this.#saved,
      stage: stageOf(own, peer),
      marks: union(isRelated ? marks : marks.slice(0, maxMarks / 2), peer.marks),
      // A member without an origin may have admitted other founders by their marks, so all must go by marks.
      origins: hasOrigin(own) && hasOrigin(peer) ? union(own.origins, peer.origins) : [],
      kin: union(own.kin, peer.kin),
      claims: unionOfClaims(this.claims, peer.claims),
      isExclusive: isExclusive || peer.history === "exclusive",
    };
  }

  /** The lineage of a node that enters the peer's cluster. */
  #following(peer: Greeting, keepsPast: boolean): SavedLineage {
    const { marks, origins, kin, unmetSeeds } = this.#saved;
    return {
      ...this.#saved,
      stage: peer.history === "none" ? "founding" : "member",
      marks: union(keepsPast ? marks.slice(0, maxMarks / 2) : [], peer.marks),
      origins: peer.origins ?? [],
      // Other nodes of the former side may have taken rows meanwhile, and must be able to follow.
      kin: union(origins, peer.kin, kin),
      claims: unionOfClaims(peer.claims),
      unmetSeeds: keepsPast ? unmetSeeds : [],
      isExclusive: peer.history === "exclusive",
    };
  }

  /** Gives up this node's cluster and enters the peer's (LN07). */
  #yield(to: Address, own: Greeting, peer: Greeting, isRelated: boolean): void {
    assert(own.history !== "exclusive", "a node that may have given keys does not yield");
    const before = this.#saved;
    // An empty node's marks and bootstrap nodes must not admit a second cluster to the one that it enters.
    const keepsPast = own.history === peer.history || own.history === "rows";
    this.#saved = this.#following(peer, keepsPast);
    this.#settled.clear();
    this.#isYielding = true;
    this.#host.yieldTo(to, this.#saved, (hasYielded) => {
      this.#isYielding = false;
      if (!hasYielded) this.#saved = before;
      else if (peer.history === "exclusive" && (hasOrigin(own) || !isRelated))
        this.#host.joinAgain(to);
    });
  }

  #update(change: Partial<SavedLineage>): void {
    const next = { ...this.#saved, ...change };
    assert(next.marks.length > 0, "a node that is in a cluster has a mark");
    if (JSON.stringify(next) === JSON.stringify(this.#saved)) return;
    this.#saved = next;
    this.#host.save(next);
  }
}

function hasOrigin({ origins = [] }: Greeting): boolean {
  return origins.length > 0;
}

/** LN01. Marks decide only if a side does not know its origin. */
function haveCommonPast(own: Greeting, peer: Greeting, shareMark: boolean): boolean {
  return hasOrigin(own) && hasOrigin(peer) ? haveOneOrigin(own, peer) : shareMark;
}

function stageOf(own: Greeting, peer: Greeting): SavedLineage["stage"] {
  return own.history === "none" && peer.history === "none" ? "founding" : "member";
}

/** A hash of a list of bootstrap nodes is written twice. It shows a common configuration, but no common past. */
function isListMark(mark: string): boolean {
  return mark.endsWith(mark.slice(0, mark.length / 2));
}

function union(...lists: (readonly string[] | undefined)[]): string[] {
  return [...new Set(lists.flatMap((ids) => ids ?? []))].slice(0, maxMarks);
}
