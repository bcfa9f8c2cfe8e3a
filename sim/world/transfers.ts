/**
 * Runs the state machines for snapshot transfer (`collect.snapshotBytes`). Random bytes stand in
 * for the database on the network; when they have arrived, the node is rebuilt from the disk image
 * that was made at the same time.
 */
import type { Address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import { TransferSender, type SenderEffect } from "../../core/snapshot/sender.ts";
import { TransferReceiver, type ReceiverEffect } from "../../core/snapshot/receiver.ts";
import { decodeHost, encodeHost } from "../../core/wire/host-messages.ts";
import { Reader } from "../../core/wire/reader.ts";
import { Writer } from "../../core/wire/writer.ts";
import { type Packet, planeIndex } from "../network/packet.ts";
import type { Image } from "./rebuilds.ts";
import type { SimWorld } from "./world.ts";
import type { SimNode } from "../host/node.ts";

/** The size of a snapshot part. Far smaller than on real nodes, so that a small snapshot takes many windows. */
const partBytes = 1024;
const windowBytes = 4 * partBytes;
const tickUs = 1_000_000;
/** How long it takes to copy the database, and to install it. */
const diskUs = 100_000;

interface Snapshot {
  readonly image: Image;
  readonly bytes: Uint8Array;
}

/** The transfer state of one process of a node, as a sender (`giver`) and as a receiver (`taker`) of snapshots. */
interface Side {
  readonly node: SimNode;
  readonly boot: number;
  readonly giver: TransferSender;
  readonly taker: TransferReceiver;
  readonly copies: Map<number, Snapshot>;
  download: Uint8Array[];
  /** Where an incomplete download comes from. This field and `download` survive a restart. */
  source: { readonly from: Address; readonly id: number } | null;
  /** The peers to ask for a snapshot; empty while the node needs none. */
  givers: readonly Address[];
}

export class Transfers {
  readonly #world: SimWorld;
  readonly #bytes: number;
  readonly #rng: Rng;
  readonly #sides = new Map<SimNode, Side>();
  /** All snapshots made so far. A snapshot's digest is its index here. */
  readonly #made: Snapshot[] = [];

  constructor(world: SimWorld, bytes: number, rng: Rng) {
    this.#world = world;
    this.#bytes = bytes;
    this.#rng = rng;
  }

  needs(node: SimNode, givers: readonly Address[]): void {
    const side = this.#sideOf(node);
    if (side.givers.length === 0 && side.source !== null) {
      const at = side.download.reduce((sum, { length }) => sum + length, 0);
      side.taker.resume(this.#world.kernel.nowUs / 1000, side.source.from, side.source.id, at);
    }
    side.givers = givers;
  }

  /** @returns whether the packet was about snapshots */
  takes(node: SimNode, packet: Packet): boolean {
    const { plane, kind } = packet;
    if (plane !== planeIndex.sync || (kind !== "askSnapshot" && kind !== "snapshotPart"))
      return false;
    const [side, from] = [this.#sideOf(node), this.#world.addressOf(packet.from)];
    const message = decodeHost(packet.bytes);
    this.#run(side, (nowMs, giving, taking) => {
      if (message?.kind === "snapshotPart") side.taker.heard(nowMs, from, message, taking);
      if (message?.kind === "askSnapshot")
        side.giver.asked(nowMs, from, message.id, message.from, giving);
    });
    return true;
  }

  #sideOf(node: SimNode): Side {
    const known = this.#sides.get(node);
    if (known?.boot === node.boot) return known;
    const mayGive = (): boolean => node.replica?.giveSnapshot() === true;
    const rng = this.#rng.fork(`${node.n}/${node.boot}`);
    const side: Side = {
      node,
      boot: node.boot,
      giver: new TransferSender({ mayGive, partBytes, windowBytes, rng }),
      taker: new TransferReceiver(windowBytes),
      copies: new Map(),
      download: known?.download ?? [],
      source: known?.source ?? null,
      givers: [],
    };
    this.#sides.set(node, side);
    this.#tick(side, 0);
    return side;
  }

  #tick(side: Side, afterUs: number): void {
    this.#later(side, afterUs, () => {
      this.#run(side, (nowMs, giving, taking) => {
        side.giver.tick(nowMs, giving);
        side.taker.want(nowMs, side.givers, taking);
      });
      this.#tick(side, tickUs);
    });
  }

  /** Runs `work` between handlers, once the process is not paused. */
  #later(side: Side, afterUs: number, work: () => void): void {
    const { node, boot } = side;
    this.#world.after(afterUs, () => {
      if (node.boot !== boot || !node.live) return;
      if (node.runState === "running") work();
      else this.#later(side, diskUs, work);
    });
  }

  #run(
    side: Side,
    work: (nowMs: number, giving: SenderEffect[], taking: ReceiverEffect[]) => void,
  ): void {
    const effects: [SenderEffect[], ReceiverEffect[]] = [[], []];
    work(this.#world.kernel.nowUs / 1000, ...effects);
    for (const effect of effects.flat()) this.#runEffect(side, effect);
  }

  #runEffect(side: Side, effect: SenderEffect | ReceiverEffect): void {
    switch (effect.type) {
      case "send":
        side.node.sender.sendOnStream(effect.to, effect.message.kind, encodeHost(effect.message));
        break;
      case "copy":
        this.#copy(side, effect.id);
        break;
      case "read": {
        const { id, from, length } = effect;
        const window = side.copies.get(id)?.bytes.subarray(from, from + length) ?? null;
        this.#run(side, (_, giving) => side.giver.read(effect, window, giving));
        break;
      }
      case "remove":
        side.copies.delete(effect.id);
        break;
      case "begin":
        side.download = [];
        side.source = effect;
        break;
      case "append":
        side.download.push(effect.bytes.slice());
        break;
      case "taken":
        side.source = null;
        this.#taken(side, this.#made[new Reader(effect.digest).varint()] as Snapshot);
        break;
      default:
        break;
    }
  }

  #copy(side: Side, id: number): void {
    this.#later(side, 0, () => {
      const bytes = Uint8Array.from({ length: this.#bytes }, () => this.#rng.below(256));
      const snapshot = { image: this.#world.rebuilds.imageOf(side.node), bytes };
      const digest = new Writer();
      digest.varint(this.#made.push(snapshot) - 1);
      side.copies.set(id, snapshot);
      const copy = { id, total: bytes.length, digest: digest.finish() };
      this.#later(side, diskUs, () => {
        this.#run(side, (nowMs, giving) => side.giver.copied(nowMs, copy, giving));
      });
    });
  }

  #taken(side: Side, { image, bytes }: Snapshot): void {
    const { node, download } = side;
    for (const check of this.#world.checks) check.downloaded?.(node, download, bytes);
    this.#later(side, diskUs, () => {
      if (this.#world.rebuilds.rebuildFrom(node, image)) return;
      this.#run(side, (nowMs, _, taking) => side.taker.refuse(nowMs, "its schema differs", taking));
    });
  }
}
