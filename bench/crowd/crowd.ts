/**
 * The light peers of one real node. Each has a real transport, with its own sockets and certificate, and a real replica
 * for membership and the watch. What they send each other is handed over in memory. Their replicas hold no versions:
 * `holdings.ts` answers for all of them, and `write` sends what the routes would bring to the node.
 */
import { KeyedHeap } from "../../core/base/heap.ts";
import { type Address, address } from "../../core/base/ids.ts";
import { emptySummary } from "../../core/crdt/state-summary.ts";
import type { Greeting } from "../../core/lineage/greeting.ts";
import { defaultConfig } from "../../core/node/config.ts";
import type { Effect, Event, Now } from "../../core/node/event.ts";
import { Replica } from "../../core/node/replica.ts";
import { Directory } from "../../core/swim/directory.ts";
import { isPurge } from "../../core/wire/purge-messages.ts";
import {
  encodePrune,
  encodePush,
  markRouted,
  markUntimed,
} from "../../core/wire/gossip-messages.ts";
import {
  decodeCredentialMessage,
  encodeCredentials,
} from "../../runtime/engine/security/credential-messages.ts";
import { createTransport } from "../../runtime/engine/transport/create-transport.ts";
import type { Channel, Transport } from "../../runtime/engine/transport/transport.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import type { History, Write } from "./history.ts";
import { Holdings } from "./holdings.ts";
import { clusterId, type Host, type Hosts, type Role } from "./hosts.ts";

const { gossip, sync } = defaultConfig;
/** The peers' timers and the gateway's batches are looked at this often. */
const tickMs = 1;
/** More handshakes at once would make the node send retries. */
const connectingAtOnce = 8;

interface Peer {
  readonly replica: Replica;
  readonly transport: Transport;
}

export class Crowd {
  readonly #hosts: readonly Host[];
  readonly #history: History;
  readonly #role: Role;
  readonly #node: Address;
  readonly #holdings: Holdings;
  readonly #credentials: ReadonlyMap<string, Uint8Array>;
  readonly #peers = new Map<Address, Peer>();
  readonly #timers = new KeyedHeap<readonly [peer: Address, token: number]>();
  readonly #rng = createRng("crowd");
  #ticks: NodeJS.Timeout | undefined;
  /** The writes that wait at the gateway, if that is a peer. */
  #batch: Write[] = [];
  #batchDueMs = 0;
  #digestMs = 0;
  #wroteMs = -Infinity;
  /** How many writes of the history have been made. */
  written = 0;
  /** Called when a write leaves for the node. */
  onSent: (write: Write) => void = () => {};

  constructor({ peers, node }: Hosts, history: History, role: Role) {
    this.#hosts = peers;
    this.#history = history;
    this.#role = role;
    this.#node = address(node[role].gossip);
    this.#holdings = new Holdings(history, this.#node);
    this.#credentials = new Map(
      peers.map(({ credential }) => [credential.keyId, credential.bytes]),
    );
    for (const chunk of history.registrations) this.#holdings.hold(chunk);
  }

  /** The first peer of the node's region: its bootstrap node, and its gateway unless the node is that itself. */
  get first(): Address {
    return (this.#hosts[0] as Host).identity.address;
  }

  async start(): Promise<void> {
    const directory = new Directory();
    for (const host of this.#hosts) {
      const { identity: self } = host;
      const rng = this.#rng.fork(self.name);
      const empty = { holdings: [], summary: emptySummary, config: defaultConfig };
      const replica = new Replica({ self, actor: self.actor, ...empty, rng, directory });
      this.#peers.set(self.address, { replica, transport: await this.#listen(host) });
    }
    const identities = this.#hosts.map(({ identity }) => identity);
    for (const [self, { replica }] of this.#peers) {
      const out: Effect[] = [];
      replica.membership.seedMembers(now(), identities, out);
      replica.handle(now(), { type: "start", seeds: [] }, out);
      this.#carryOut(self, out);
    }
    this.#ticks = setInterval(() => this.#tick(), tickMs);
  }

  /** Connects every peer to the node, as a few minutes of writes and probes would. */
  async connect(): Promise<void> {
    const waiting = this.#peers.values();
    const connectNext = async (): Promise<void> => {
      for (const { transport } of waiting) {
        const isConnected = (): boolean => {
          const { connections, queuedBytes } = transport.stats();
          // A message that changes nothing.
          if (connections + queuedBytes === 0)
            transport.send(this.#node, "gossip", true, encodePrune());
          return connections > 0 && queuedBytes === 0;
        };
        await until("a peer to connect", isConnected, { timeoutMs: 30_000, everyMs: 5 });
      }
    };
    await Promise.all(Array.from({ length: connectingAtOnce }, connectNext));
  }

  /** Makes the next write of the history. */
  write(): void {
    const write = this.#next();
    // A gateway gets each write from its actor. Any other member gets them all from its gateway, in batches.
    if (this.#role === "gateway") this.#push(write.host.identity.address, write, 1);
    else this.#batch.push(write);
  }

  /** Makes writes of which no broadcast reaches the node. */
  writeUnheard(count: number): void {
    for (let i = 0; i < count; i++) this.#next();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#ticks);
    const peers = [...this.#peers.values()];
    this.#peers.clear();
    await Promise.all(peers.map(({ transport }) => transport.close(0)));
  }

  #next(): Write {
    const write = this.#history.writes[this.written++];
    if (write === undefined) throw new Error("the peers have used up their signed versions");
    this.#holdings.hold(write.chunk);
    this.#wroteMs = performance.now();
    return write;
  }

  #push(from: Address, write: Write, hops: number): void {
    const { replica, transport } = this.#peers.get(from) as Peer;
    if (!replica.membership.isPeer(this.#node)) return;
    const push = encodePush(write.chunk, hops);
    markRouted(push);
    markUntimed(push);
    transport.send(this.#node, "gossip", true, push);
    this.onSent(write);
  }

  #tick(): void {
    const nowMs = performance.now();
    while (this.#timers.minKey <= nowMs) {
      const [peer, token] = this.#timers.pop() as readonly [Address, number];
      this.#handle(peer, { type: "timer", token });
    }
    if (this.#batch.length > 0 && nowMs >= this.#batchDueMs) {
      this.#batchDueMs = nowMs + (gossip.batchMs ?? 0);
      for (const write of this.#batch.splice(0)) this.#push(this.first, write, 2);
    }
    // Every member sends its digests to random others, so the node gets as many as one member sends.
    const isBusy = nowMs - this.#wroteMs < sync.digestIntervalMs;
    if (nowMs - this.#digestMs < (isBusy ? sync.digestIntervalMs : sync.digestIntervalMaxMs))
      return;
    this.#digestMs = nowMs;
    const { identity } = this.#hosts[this.#rng.below(this.#hosts.length)] as Host;
    const out: Effect[] = [];
    this.#holdings.sendDigest(false, out);
    this.#carryOut(identity.address, out);
  }

  #listen({ identity: { address: self }, tls }: Host): Promise<Transport> {
    const founder = [(this.#hosts[0] as Host).identity.nodeId];
    const past = { marks: founder, origins: founder, history: "rows" } as const;
    const greeting: Greeting = { ...past, role: "joiner", expects: "nothing", claims: [] };
    const ignore = (): void => undefined;
    return createTransport({
      listen: self,
      clusterId,
      tls,
      kind: "auto",
      events: {
        greeting: () => greeting,
        message: (_from, channel, bytes) => this.#received(self, channel, bytes),
        unreachable: (to, plane) => {
          if (plane === "swim") this.#handle(self, { type: "unreachable", to, plane });
        },
        rtt: ignore,
        datagramBytes: ignore,
        rejected: ignore,
      },
    });
  }

  /** Pushes and announcements are dropped: the peers hold every version already. */
  #received(self: Address, channel: Channel, bytes: Uint8Array): void {
    if (channel === "host") this.#sendCredentials(self, bytes);
    else if (isForReplica(channel, bytes))
      this.#handle(self, { type: "message", from: this.#node, plane: channel, bytes });
    else if (channel === "sync") {
      const out: Effect[] = [];
      this.#holdings.message(bytes, out);
      this.#carryOut(self, out);
    }
  }

  #sendCredentials(self: Address, question: Uint8Array): void {
    const message = decodeCredentialMessage(question);
    if (message?.type !== "wanted") return;
    const known = message.keyIds.flatMap((keyId) => this.#credentials.get(keyId) ?? []);
    this.#peers.get(self)?.transport.send(this.#node, "host", true, encodeCredentials(known));
  }

  #handle(self: Address, event: Event): void {
    const out: Effect[] = [];
    this.#peers.get(self)?.replica.handle(now(), event, out);
    const isKept = (effect: Effect): boolean =>
      effect.type !== "send" || isForReplica(effect.plane, effect.bytes);
    this.#carryOut(self, out.filter(isKept));
  }

  #carryOut(self: Address, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type === "timer") {
        this.#timers.push(performance.now() + effect.delayMs, [self, effect.token]);
      } else if (effect.type === "send") {
        const { to, plane, reliable, bytes } = effect;
        if (to === this.#node) this.#peers.get(self)?.transport.send(to, plane, reliable, bytes);
        else queueMicrotask(() => this.#handle(to, { type: "message", from: self, plane, bytes }));
      }
    }
  }
}

function isForReplica(channel: Channel, bytes: Uint8Array): boolean {
  return channel === "swim" || (channel === "sync" && isPurge(bytes));
}

function now(): Now {
  return { monoMs: performance.now(), wallMs: Date.now() };
}
