/** Decides whether a peer belongs to this node's cluster, before the two exchange anything else (`DESIGN.md`). */
import { assert } from "../base/assert.ts";
import { hashText } from "../base/hash.ts";
import type { Address, NodeId } from "../base/ids.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";
import { type Expectation, type Greeting, type History, mayJoin } from "./greeting.ts";

/** Stored in the database, so that copies, backups and snapshots have it too. */
export interface SavedLineage {
  /** `new`: in no cluster yet. `alone`: has founded one. `founding`: has met only nodes without a history. */
  readonly stage: "new" | "alone" | "founding" | "member";
  readonly marks: readonly string[];
  readonly unmetSeeds: readonly Address[];
  readonly foundedAt: Address | null;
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
  /** The configured list of seeds, which may include this node. */
  readonly bootstrap: readonly string[];
  readonly mergeWith: readonly string[];
  /** The members of the node's last run. */
  readonly former: readonly { readonly nodeId: NodeId }[];
  /** The other nodes of `bootstrap`, by name and by address. */
  seeds(): readonly Address[];
  /** Whether a member has or recently had this address. */
  knows(address: Address): boolean;
  /** The authors of which the node holds a version, sorted. */
  authors(): readonly string[];
  history(): History;
  /** When the stage leaves `new`, the node must also greet again those peers that had no marks. */
  save(lineage: SavedLineage): void;
}

/** Overflow policy: further marks are not stored. The first are the oldest, which most members know. */
const maxMarks = 16;

export class Lineage {
  readonly #host: LineageHost;
  /** Nodes that found a cluster with the same list of seeds have this mark in common without having met. */
  readonly #listMark: string;
  #saved: SavedLineage;
  /** The marks by which the last peers were recognized. A peer with an old database may know no others. */
  #recognized: readonly string[] = [];

  /** @param saved null if the database is empty, or comes from an earlier release */
  constructor(host: LineageHost, saved: SavedLineage | null) {
    this.#host = host;
    const { hi, lo } = hashText([...new Set(host.bootstrap)].sort().join(" "));
    this.#listMark = hexOfLanes(hi, lo).repeat(2);
    const found = saved ?? this.#inferred();
    this.#saved = found.stage === "alone" && host.history() === "none" ? newLineage : found;
    if (this.#saved !== saved) host.save(this.#saved);
  }

  /** Members of an earlier release may share no author yet, but they know each other's ids (LN06). */
  #inferred(): SavedLineage {
    const { self, nodeId, bootstrap, former } = this.#host;
    if (this.#host.authors().length === 0 && this.#host.history() === "none") return newLineage;
    const ids = [nodeId, ...former.map((one) => one.nodeId)].sort().slice(0, maxMarks / 2);
    const marks = bootstrap.length > 1 && bootstrap.includes(self) ? [this.#listMark, ...ids] : ids;
    return {
      stage: former.length > 0 ? "member" : "alone",
      marks,
      unmetSeeds: [],
      foundedAt: self,
    };
  }

  /** Until then the node must claim no numbers with others: founders would take them for separate histories. */
  get isInCluster(): boolean {
    return this.#saved.stage !== "new";
  }

  /** Call before the node serves clients. If it has joined no cluster by then, it founds one. */
  ready(): void {
    if (this.#saved.stage !== "new") return;
    const { self, nodeId } = this.#host;
    const seeds = this.#host.seeds();
    this.#update({
      stage: "alone",
      marks: seeds.length > 0 ? [nodeId, this.#listMark] : [nodeId],
      unmetSeeds: seeds,
      foundedAt: self,
    });
  }

  greeting(to: Address): Greeting {
    const { stage, marks, foundedAt } = this.#saved;
    if (stage === "new") return { marks, history: "none", role: "joiner", expects: "nothing" };
    const [authors, history] = [this.#host.authors(), this.#host.history()];
    // A member is bound before the first row arrives, or it could connect two clusters.
    const isBound = stage === "member" || (stage === "founding" && authors.length > 0);
    return {
      marks: [...new Set([...marks, ...this.#recognized, ...authors.slice(0, maxMarks)])],
      history: history === "none" && isBound ? "rows" : history,
      role: foundedAt === this.#host.self ? "founder" : stage === "alone" ? "moved" : "joiner",
      expects: this.#expects(to),
    };
  }

  #expects(at: Address): Expectation {
    const { stage, marks, unmetSeeds } = this.#saved;
    if (this.#host.mergeWith.includes(at)) return "merge";
    if (unmetSeeds.includes(at)) return "unmetSeed";
    if (!this.#host.seeds().includes(at)) return "nothing";
    // A name in the list may have come to resolve to this address since the founding.
    if (stage === "alone" && marks.includes(this.#listMark)) return "unmetSeed";
    return this.#host.knows(at) ? "metSeed" : "nothing";
  }

  /**
   * Whether the peer is admitted; if so, the two are one cluster from now on. The side that was dialled calls this
   * before it makes its own greeting.
   * @param peer null for an earlier release, which is always admitted
   */
  admit(from: Address, peer: Greeting | null): boolean {
    const { stage, marks, unmetSeeds } = this.#saved;
    if (stage === "new" && (peer === null || peer.marks.length === 0)) return true;
    const others = unmetSeeds.filter((seed) => seed !== from);
    if (peer === null) {
      this.#update({ stage: "member", unmetSeeds: others });
      return true;
    }
    const own = this.greeting(from);
    const known = new Set([...marks, ...this.#host.authors()]);
    const shared = peer.marks.find((mark) => known.has(mark));
    if (shared !== undefined) this.#recognized = [shared, ...this.#recognized.slice(0, 3)];
    else if (!mayJoin(own, peer) && !mayJoin(peer, own)) return false;
    const [isFree, isPeerFree] = [own.history === "none", peer.history === "none"];
    // The peer may yet join another cluster first, so its marks are not taken.
    if (isPeerFree && !isFree) this.#update({ stage: "member", unmetSeeds: others });
    else {
      const kept = shared === undefined ? marks.slice(0, maxMarks / 2) : marks;
      this.#update({
        stage: isPeerFree ? "founding" : "member",
        marks: [...new Set([...kept, ...peer.marks])].slice(0, maxMarks),
        unmetSeeds: isFree && !isPeerFree && shared === undefined ? [] : others,
      });
    }
    return true;
  }

  #update(change: Partial<SavedLineage>): void {
    const next = { ...this.#saved, ...change };
    assert(next.marks.length > 0, "a node that is in a cluster has a mark");
    if (JSON.stringify(next) === JSON.stringify(this.#saved)) return;
    this.#saved = next;
    this.#host.save(next);
  }
}
