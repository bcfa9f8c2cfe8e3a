/**
 * Makes the trace of a simulated run of whole nodes from what each node's network thread reports to its main thread. These are the
 * events of the live trace. They are always asked for, so that a run is the same with and without a trace file.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import { silenceEvent } from "../../../../core/trace/silence-event.ts";
import { Packet, planeIndex } from "../../../../sim/network/packet.ts";
import type { LiveEvent, LiveState } from "../../../engine/observe/live-trace.ts";
import type { NetCommand, NetReport } from "../../../engine/replication/net-messages.ts";
import type { Thread } from "../../os/kernel/thread.ts";
import type { Bridge } from "./bridge.ts";
import type { HostedNode } from "./hosted-node.ts";

type Message = Extract<LiveEvent, { k: "send" | "recv" }>;

/** A message that has not arrived after this long is taken to be lost with its connection. */
const lostAfterUs = 5_000_000;

export class Reports {
  readonly #bridge: Bridge;
  readonly #nodes: readonly HostedNode[];
  /** Messages have no ids, so an arrival is matched with the oldest message that looks the same. */
  readonly #inFlight = new Map<string, Packet[]>();

  constructor(bridge: Bridge, nodes: readonly HostedNode[]) {
    this.#bridge = bridge;
    this.#nodes = nodes;
  }

  /** Observes each message that a node's thread posts. @returns true for trace events, which are then not delivered */
  tap(thread: Thread, message: unknown, answer: (command: NetCommand) => void): boolean {
    const node = this.#nodes[thread.machine.n];
    const report = message as NetReport | null;
    if (node === undefined || thread === thread.process.main || thread.hasHalted) return false;
    switch (report?.type) {
      case "started":
        answer({ type: "trace", wanted: true });
        node.isOpen = true;
        this.#takeActor(node, report.actorId);
        return false;
      case "author":
        this.#takeActor(node, report.actorId);
        return false;
      case "joining":
        node.isReady = report.why === null;
        return false;
      case "stopped":
        // A rebuild is about to write the file.
        node.isOpen = node.isReady = false;
        node.file.close();
        return false;
      case "trace": {
        const events = report.events.filter((event) => this.#bridge.hasBegun || !("msg" in event));
        this.#bridge.inWorld(() => events.forEach((event) => this.#take(node, event)));
        return true;
      }
      default:
        return false;
    }
  }

  #takeActor(node: HostedNode, actor: string): void {
    const bridge = this.#bridge;
    if (node.actor !== actor && bridge.hasBegun) bridge.inWorld(() => bridge.world.renamed(node));
    node.actor = actor as ActorId;
  }

  readonly #numberOf = (address: string): number =>
    this.#nodes.findIndex(({ host }) => host.address === address);

  #take(node: HostedNode, event: LiveEvent): void {
    const { world } = this.#bridge;
    const at = { t: world.kernel.nowUs, n: node.n };
    switch (event.k) {
      case "send":
        return this.#send(node.n, this.#numberOf(event.to), event);
      case "recv":
        return this.#receive(this.#numberOf(event.from), node.n, event);
      case "member":
        return world.trace.write({ ...at, ...event, about: this.#numberOf(event.about) });
      case "silence":
        return world.trace.write(silenceEvent(at.t, at.n, event, this.#numberOf));
      case "snapshot":
        return;
      default:
        world.trace.write({ ...at, ...event });
        if (event.k === "state") this.#takeState(node, event);
        else if (event.k === "commit") world.disturbed();
        else if (event.k === "outdated") node.wasRebuilt = true;
    }
  }

  #takeState(node: HostedNode, { hash, rows, heads }: LiveState): void {
    const { world } = this.#bridge;
    node.summary = { hash, rows };
    node.heads = heads;
    world.agreement.changed(node);
    for (const check of world.checks) check.changed?.(node.n);
  }

  #send(from: number, to: number, message: Message): void {
    const { world } = this.#bridge;
    if (to < 0) return;
    const packet = this.#sent(from, to, message);
    const why = world.network.cutFor(packet) ?? (world.bootOf(to) < 0 ? "dead" : null);
    if (why === null) this.#alike(from, to, message).push(packet);
    else world.dropped(packet, why);
  }

  #receive(from: number, to: number, message: Message): void {
    const { world } = this.#bridge;
    const alike = this.#alike(from, to, message);
    while (alike.length > 1 && (alike[0] as Packet).sentUs < world.kernel.nowUs - lostAfterUs)
      world.dropped(alike.shift() as Packet, "cut");
    // What was dropped may come after all, as TCP retransmits it.
    world.received(alike.shift() ?? this.#sent(from, to, message));
  }

  #alike(from: number, to: number, { msg, bytes }: Message): Packet[] {
    return getOrAdd(this.#inFlight, `${from} ${to} ${msg} ${bytes}`, () => []);
  }

  #sent(from: number, to: number, { plane, msg, bytes }: Message): Packet {
    const { world } = this.#bridge;
    const [number, { nowUs }] = [++world.network.messages, world.kernel];
    const content = new Uint8Array(bytes);
    const packet = new Packet(number, from, to, planeIndex[plane], true, msg, content, nowUs, 0, 0);
    world.sent(packet);
    return packet;
  }
}
