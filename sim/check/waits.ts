/**
 * Checks two claims of a node against the stores: that a client's wait for a version or for peers is met, and that the node has
 * caught up after a start. A peer that has since changed its actor is exempt, since it may have lost or dropped what it confirmed.
 */
import type { ActorId } from "../../core/base/ids.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { WaitResult } from "../../core/wait/port.ts";
import type { WaitRequest } from "../../core/wait/waits.ts";
import type { Head } from "../../core/wire/migration-messages.ts";
import type { SimNode } from "../host/node.ts";
import { type Packet, planeIndex } from "../network/packet.ts";
import type { Check, CheckContext } from "../host/check.ts";

/** Another node at the moment when a wait began. */
interface Peer {
  readonly node: SimNode;
  readonly actor: ActorId;
  /** Whether a `wait=decided` write must wait for this peer. */
  readonly decides: boolean;
  /** The peer's own versions, up to its latest. */
  readonly past: { readonly actor: ActorId; readonly from: 1; readonly to: number } | null;
}

export class WaitsCheck implements Check {
  readonly #context: CheckContext;
  readonly #heldAtDeath = new Map<SimNode, VersionSet>();
  /** For each node that is catching up: every other node's boot count and versions when it started (`held` is null if down). */
  readonly #atStart = new Map<SimNode, Map<SimNode, { boot: number; held: VersionSet | null }>>();
  readonly #startedUs = new Map<SimNode, number>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  dying(node: SimNode): void {
    if (node.waits !== null) this.#heldAtDeath.set(node, this.#heldBy(node));
  }

  booted(node: SimNode): void {
    if (this.#context.hasClients !== true || this.#context.kernel.nowUs === 0) return;
    const others = this.#othersOf(node).map((peer) => {
      // A peer whose I/O is blocked may still send a very old report.
      const held = !peer.up ? null : peer.blocked ? new VersionSet() : sharedVersions(peer);
      return [peer, { boot: peer.boot, held }] as const;
    });
    this.#atStart.set(node, new Map(others));
    this.#startedUs.set(node, this.#context.kernel.nowUs);
  }

  /** Handles reports sent before the receiver started: they show the sender's versions at that earlier time. */
  received({ from, to, sentUs, plane }: Packet): void {
    if (this.#atStart.size === 0 || plane !== planeIndex.sync) return;
    const { nodes } = this.#context;
    const node = nodes[to] as SimNode;
    if (sentUs <= (this.#startedUs.get(node) ?? -1))
      this.#atStart.get(node)?.delete(nodes[from] as SimNode);
  }

  caughtUp(node: SimNode): void {
    const atStart = this.#atStart.get(node);
    this.#atStart.delete(node);
    if (atStart === undefined || this.#isForged) return;
    const own = this.#heldBy(node);
    const hasAllOfOne = this.#othersOf(node).some((peer) => {
      const then = atStart.get(peer);
      if (then?.boot !== peer.boot) return true;
      return then.held?.without(own).ranges().length === 0;
    });
    if (hasAllOfOne) return;
    this.#report(node, "is ready, but every other node held more when it started");
  }

  waiting(node: SimNode, request: WaitRequest): (result: WaitResult) => void {
    const others = request.peers === null ? [] : this.#othersOf(node);
    const peers = others.map((peer) => this.#peerOf(node, peer, request));
    const seen = request.isOfClient === true ? sharedHeads(node) : [];
    return ({ wanted, applied }) => {
      if (applied < wanted || this.#isForged) return;
      const wrong =
        this.#whyNotMet(node, request, peers, applied) ??
        this.#whyNotCovered(node, seen, peers, applied);
      const what = request.peers === null ? "a wait for" : `wait=${request.peers} of`;
      if (wrong === null) return;
      this.#report(
        node,
        `${what} version ${request.version} of ${request.actor} was met, but ${wrong}`,
      );
    };
  }

  #whyNotMet(
    node: SimNode,
    request: WaitRequest,
    peers: readonly Peer[],
    applied: number,
  ): string | null {
    const { actor, version } = request;
    const own = this.#heldBy(node, "applied");
    const withEarlier = { actor, from: 1, to: Math.max(1, version) };
    if (request.peers === null) {
      if (!own.has(actor, version)) return "it is not applied here";
      return this.#heldBy(node).hasAll(withEarlier) ? null : "earlier versions are missing here";
    }
    const lacking = peers.filter(({ node: peer, actor }) => {
      return version > 0 && peer.actor === actor && !this.#heldBy(peer).hasAll(withEarlier);
    });
    const holders = this.#othersOf(node).length - lacking.length;
    if (holders < applied) return `${holders} other nodes hold it, not ${applied}`;
    const left = lacking.find(({ decides }) => decides);
    if (left !== undefined) return `${left.node.name} does not hold it`;
    const ahead = peers.find(({ node: peer, actor, decides, past }) => {
      return decides && peer.actor === actor && past !== null && !own.hasAll(past);
    });
    return ahead === undefined ? null : `earlier writes of ${ahead.node.name} are not applied here`;
  }

  /** Checks that enough peers hold all that the transaction could read (WT12). `peers` lacks nodes that joined during the wait. */
  #whyNotCovered(
    node: SimNode,
    seen: readonly Head[],
    peers: readonly Peer[],
    applied: number,
  ): string | null {
    const lacking = peers.filter(({ node: peer, actor }) => {
      const held = this.#heldBy(peer);
      const has = (head: Head): boolean =>
        held.has(head.actor, head.version) || peer.replica?.holds(head) === true;
      return peer.actor === actor && !seen.every(has);
    });
    const holders = this.#othersOf(node).length - lacking.length;
    if (holders >= applied) return null;
    return `${holders} other nodes hold what the transaction could read, not ${applied}`;
  }

  #peerOf(asker: SimNode, node: SimNode, { actor, peers }: WaitRequest): Peer {
    const member = asker.replica?.membership.memberOf(node.address);
    const isRegional = actor !== asker.actor;
    const decides =
      peers === "decided" &&
      member?.actor === node.actor &&
      member.state !== "left" &&
      (!isRegional || member.region === asker.identity.region) &&
      // If several nodes share an address, only one of them answers.
      !this.#othersOf(node).some(({ address }) => address === node.address);
    const own = isRegional ? node.store?.regionalActor : node.actor;
    const to = decides ? (node.store?.holdings().find((one) => one.actor === own)?.head ?? 0) : 0;
    const past = own === undefined || to === 0 ? null : ({ actor: own, from: 1, to } as const);
    return { node, actor: node.actor, decides, past };
  }

  #heldBy(node: SimNode, only?: "applied"): VersionSet {
    const { store } = node;
    if (store === null) return this.#heldAtDeath.get(node) ?? new VersionSet();
    const held = VersionSet.heldIn(store.holdings());
    if (only !== undefined) for (const range of store.waitingVersions()) held.remove(range);
    return held;
  }

  #othersOf(node: SimNode): SimNode[] {
    return this.#context.nodes.filter((other) => other !== node);
  }

  get #isForged(): boolean {
    return this.#context.hostile || this.#context.rotted;
  }

  #report(node: SimNode, detail: string): void {
    this.#context.report("waits", node.n, detail);
  }
}

/** The version vector of a running node: its latest version of each actor, except the actors of regional tables. */
function sharedHeads({ replica }: SimNode): Head[] {
  return (replica?.ledger.actors() ?? []).flatMap(({ actor, held }) =>
    held.count === 0 ? [] : [{ actor, version: held.max ?? 0 }],
  );
}

/** What a running node holds of the versions that all regions share. */
function sharedVersions({ store, replica }: SimNode): VersionSet {
  const holdings = store?.holdings() ?? [];
  return VersionSet.heldIn(
    holdings.filter(({ actor }) => replica?.ledger.get(actor) !== undefined),
  );
}
