/** Simulates snapshots and backups: copies the disks of nodes, and rebuilds nodes from such copies. */
import type { Address } from "../../core/base/ids.ts";
import type { SimNode } from "../host/node.ts";
import type { Disk, StoreFactory } from "../store/store-factory.ts";
import type { SimWorld } from "./world.ts";

/** How long a snapshot of a small disk takes. */
const snapshotTakesUs = 100_000;

/** A copy of a node's disk. */
export interface Image {
  /** Whether the copy is a backup, which is installed by `patina restore`, and may be old. */
  readonly isBackup?: boolean;
  readonly of: SimNode;
  readonly disk: Disk;
  readonly schema: readonly string[];
  readonly heads: Readonly<Record<string, number>>;
}

export class Rebuilds {
  readonly #world: SimWorld;
  readonly #stores: StoreFactory;

  constructor(world: SimWorld, stores: StoreFactory) {
    this.#world = world;
    this.#stores = stores;
  }

  /** @param forNode the number of the node that is to use the copy */
  copyDisk({ disk, clock, sender }: SimNode, forNode: number): Disk {
    const lies = this.#world.scenario.signed === true && sender.recent !== null;
    if (lies) this.#world.rotted = true;
    return this.#stores.copy(forNode, disk, clock.read(this.#world.kernel.nowUs), lies);
  }

  /** Asks for a snapshot that arrives in one step. */
  askFor(node: SimNode, peer: Address): void {
    const { nodes, addresses } = this.#world;
    const n = addresses.numberOf(peer);
    node.after(snapshotTakesUs, () => this.#snapshotDue(node, nodes[n]));
  }

  /** Rebuilds a stale node (one that missed a purge) from a snapshot of a peer's disk, if the peer can provide one. */
  #snapshotDue(node: SimNode, peer: SimNode | undefined): void {
    if (node.runState !== "running" || node.leaving || node.blocked) return;
    if (peer === undefined || peer.runState !== "running" || peer.blocked) return;
    if (this.#world.apart(node.n, peer.n) || this.#world.apart(peer.n, node.n)) return;
    if (!this.#fits(node, peer.schema) || peer.replica?.giveSnapshot() !== true) return;
    this.#rebuild(node, this.imageOf(peer, node.n));
  }

  /** @param forNode the number of the node that is to use it */
  imageOf(node: SimNode, forNode = node.n): Image {
    const holdings = node.replica?.ledger.holdings() ?? [];
    const heads = Object.fromEntries(holdings.map(({ actor, head }) => [actor, head]));
    return { of: node, disk: this.copyDisk(node, forNode), schema: node.schema, heads };
  }

  /** Rebuilds a node from an image that others may use too. @returns false if the node cannot use it */
  rebuildFrom(node: SimNode, image: Image): boolean {
    if (!this.#fits(node, image.schema)) return false;
    const wallMs = node.clock.read(this.#world.kernel.nowUs);
    const disk = this.#stores.copy(node.n, image.disk, wallMs);
    this.#rebuild(node, { ...image, disk });
    return true;
  }

  /**
   * Whether the node can use a snapshot, which may have columns that the node's schema lacks. The newest schema has
   * them all.
   */
  #fits(node: SimNode, schema: readonly string[]): boolean {
    return node.schema === schema || node.schema === this.#world.schema;
  }

  #rebuild(node: SimNode, { of: peer, disk: snapshot, heads, isBackup = false }: Image): void {
    const world = this.#world;
    for (const check of world.checks) check.adopting?.(node, peer);
    for (const check of world.checks) check.dying?.(node, "lost", true);
    world.markDown(node);
    node.adopt(snapshot);
    node.beganMs = peer.beganMs;
    // A snapshot from another region lacks the regional rows of the node's own region.
    const lacksRegion = !node.isComplete && peer.summary.regional !== undefined;
    node.isComplete = peer.isComplete && !isBackup && !lacksRegion;
    node.isRestored = isBackup;
    world.agreement.gone(node);
    const t = world.kernel.nowUs;
    world.trace.write({ t, k: "crash", n: node.n, disk: "lost" });
    world.trace.write({ t, k: "snapshot", n: node.n, from: peer.n, heads });
    world.boot(node);
    world.trace.write({ t, k: "restart", n: node.n, actor: node.actor });
    // The rebuild is a repair, whose time counts towards convergence.
    const { disturbedUs } = world;
    world.begin(
      node,
      world.scenario.fleet === undefined ? [peer.address] : node.bootstrapNodes,
      [],
    );
    world.disturbedUs = disturbedUs;
    // The snapshot may have brought all that the node will ever get, and then no other event would say what it holds.
    world.summaries.tellSoon(node);
  }
}
