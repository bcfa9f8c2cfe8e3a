/** Replicas with `core/revoke` beside them, on the simulator's disks, with partitions, restarts and rebuilds. */
import { KeyedHeap } from "../../../../core/base/heap.ts";
import type { ActorId, Address, NodeId } from "../../../../core/base/ids.ts";
import type { Rng } from "../../../../core/base/rng.ts";
import { carryOver } from "../../../../core/rejoin/carry-over.ts";
import type { Effect, Event, Now } from "../../../../core/node/event.ts";
import { nodePrefixOf } from "../../../../core/node/region.ts";
import { Replica } from "../../../../core/node/replica.ts";
import { runStore } from "../../../../core/node/run-store.ts";
import type { Op } from "../../../../core/node/store.ts";
import { Revocations } from "../../../../core/revoke/revocations.ts";
import {
  isCleanUnder,
  nextStatement,
  survey,
  surveyEveryMs,
} from "../../../../core/revoke/survey.ts";
import { Directory } from "../../../../core/swim/directory.ts";
import {
  decodeRevocationMessage,
  encodeRevocationMessage,
  type Revocation,
  type RevocationMessage,
} from "../../../../core/wire/revocation-messages.ts";
import { replicaConfig } from "../../../../sim/host/replica-config.ts";
import { createRng, randomHexId } from "../../../../sim/kernel/rng.ts";
import { memoryStores } from "../../../../sim/store/memory-disk.ts";
import type { Disk, SimStore } from "../../../../sim/store/store-factory.ts";

const columns = "(k TEXT NOT NULL PRIMARY KEY, v TEXT)";
const schema = [
  `CREATE TABLE kv ${columns}`,
  `CREATE TABLE near /* patina: regional */ ${columns}`,
];
const proof = Uint8Array.of(1);
const disks = memoryStores();

export class World {
  readonly rng: Rng;
  readonly hosts: Host[];
  readonly names = new Map<string, string>();
  readonly forgetAfterMs: number;
  /** One side of the partition. */
  apart: readonly Host[] = [];
  #nowMs = 0;
  readonly #queue = new KeyedHeap<() => void>();
  readonly #arrivals = new Map<string, number>();

  constructor(seed: string, regions: readonly string[], forgetAfterMs = 3_600_000) {
    this.rng = createRng(seed);
    this.forgetAfterMs = forgetAfterMs;
    this.hosts = regions.map((region, n) => new Host(this, n, region));
    for (const host of this.hosts) host.boot();
    this.run(3000);
  }

  get now(): Now {
    return { monoMs: this.#nowMs, wallMs: 1_780_000_000_000 + Math.floor(this.#nowMs) };
  }

  after(ms: number, work: () => void): void {
    this.#queue.push(this.#nowMs + ms, work);
  }

  run(ms: number): void {
    const endMs = this.#nowMs + ms;
    while (this.#queue.minKey <= endMs) {
      this.#nowMs = this.#queue.minKey;
      this.#queue.pop()?.();
    }
    this.#nowMs = endMs;
  }

  /** Messages on one link keep their order. */
  send(from: Host, to: Address, deliver: (to: Host) => void, lost = () => {}): void {
    const link = from.name + to;
    const ms = Math.max(this.rng.below(80), (this.#arrivals.get(link) ?? 0) - this.#nowMs) + 0.01;
    this.#arrivals.set(link, this.#nowMs + ms);
    from.after(ms, () => {
      const peer = this.hosts.find(({ name }) => name === to) as Host;
      const isRefused = from.isOff || peer.isOff || from.saved.has(to) || peer.saved.has(from.name);
      if (isRefused || this.apart.includes(from) !== this.apart.includes(peer)) lost();
      else deliver(peer);
    });
  }
}

export class Host {
  readonly name: Address;
  readonly region: string;
  readonly saved = new Map<string, Revocation>();
  store!: SimStore;
  replica!: Replica;
  revocations!: Revocations;
  rebuilds = 0;
  /** Whether it says that it is clean, but ignores all revocations. */
  lies = false;
  /** Whether it is cut off from all others. */
  isOff = false;
  readonly #world: World;
  readonly #disk: Disk;
  #boots = 0;

  constructor(world: World, n: number, region: string) {
    this.#world = world;
    this.name = `n${n}` as Address;
    this.region = region;
    this.#disk = disks.disk(n);
  }

  /** @param image a snapshot to be rebuilt from */
  boot(image?: Disk): void {
    const [world, { name, region }] = [this.#world, this];
    const { wallMs } = world.now;
    const rng = world.rng.fork(`${name}/${this.#boots}`);
    if (this.#boots++ > 0) this.#disk.crash("kept");
    if (image !== undefined) this.#disk.adopt(image);
    const ids = {
      freshActor: randomHexId(rng) as ActorId,
      freshNodeId: randomHexId(rng) as NodeId,
    };
    const { store, aside, nodeId } = this.#disk.open({ schema, wallMs, region, ...ids });
    if (aside !== null)
      carryOver(aside, store, wallMs, undefined, this.revocations.voidUnder(this.saved.values()));
    const { actor, collection } = (this.store = store);
    world.names.set(nodePrefixOf(actor), name);
    const config = replicaConfig({ profile: "lan", broadcast: "tree", signed: true });
    this.replica = new Replica({
      self: { address: name, name, region, actor, nodeId, epoch: wallMs + this.#boots },
      actor,
      collection,
      rng,
      holdings: store.holdings(),
      summary: store.summary(),
      config: { ...config, collect: { forgetAfterMs: world.forgetAfterMs, witnesses: 2 } },
      directory: new Directory(),
    });
    this.revocations = new Revocations(
      {
        replica: this.replica,
        nameOf: (actor) => world.names.get(nodePrefixOf(actor)),
        isProven: (one) => one.proof[0] === proof[0] && !this.lies,
        send: (to, message) => this.tell(to, message),
        learnt: (one) => this.saved.set(one.name, one),
        admitted: (peer) => this.handle({ type: "askHoldings", peer }),
        rebuild: (peers) => this.#rebuild(peers),
        retire: (address) => this.handle({ type: "retire", address }),
      },
      [...this.saved.values()],
    );
    const seeds = world.hosts.flatMap((one) => (one === this ? [] : one.name));
    this.handle({ type: "start", seeds });
    this.#tick();
  }

  /** Does nothing if the process has ended by then. */
  after(ms: number, work: () => void): void {
    const boots = this.#boots;
    this.#world.after(ms, () => boots === this.#boots && work());
  }

  tell(to: Address, message: RevocationMessage): void {
    const copy = decodeRevocationMessage(encodeRevocationMessage(message)) as RevocationMessage;
    const world = this.#world;
    world.send(this, to, (peer) => peer.revocations.heard(world.now.monoMs, this.name, copy));
  }

  write(...ops: Op[]): void {
    const outcome = this.store.commit(this.#world.now.wallMs, ops);
    if (outcome.type === "failed") throw new Error(outcome.error);
    this.handle(outcome);
  }

  takeFreshActor(): void {
    const actor = randomHexId(this.#world.rng) as ActorId;
    this.#world.names.set(nodePrefixOf(actor), this.name);
    this.store.renew(actor);
    this.boot();
  }

  keys(table = "kv"): string[] {
    return Array.from(this.store.rows(table), ([k]) => k as string);
  }

  /** What `patina members revoke` does. */
  revoke({ name }: Host): void {
    const [world, node] = [this.#world, this.revocations];
    for (let generation = 0; generation === 0; ) {
      const statement = nextStatement(node, world.now, name);
      world.run(300);
      if (!isCleanUnder(node, statement)) throw new Error("the proposed cut was not enforced");
      node.learn([{ ...statement, proof }]);
      for (const _ of survey(node, name)) world.run(surveyEveryMs);
      generation = statement.generation;
    }
  }

  handle(event: Event): void {
    const out: Effect[] = [];
    this.replica.handle(this.#world.now, event, out);
    for (const effect of out) {
      if (effect.type === "timer") this.after(effect.delayMs, () => this.handle(effect));
      else if (effect.type === "outdated") this.#rebuild(effect.peers);
      else if (effect.type === "store") {
        const response = runStore(this.store, this.#world.now.wallMs, effect.request);
        this.after(0, () => this.handle({ type: "stored", id: effect.id, response }));
      } else if (effect.type === "send") {
        const { to, plane, bytes, reliable } = effect;
        this.#world.send(
          this,
          to,
          (peer) => peer.handle({ type: "message", from: this.name, plane, bytes }),
          () => reliable && this.handle({ type: "unreachable", to, plane }),
        );
      }
    }
  }

  #tick(): void {
    this.revocations.tick(this.#world.now.monoMs);
    this.store.forgetDead(1000);
    this.after(1000, () => this.#tick());
  }

  #rebuild(peers: readonly Address[]): void {
    const world = this.#world;
    world.send(this, peers[world.rng.below(peers.length)] as Address, (peer) => {
      if (!peer.replica.giveSnapshot()) return;
      const image = disks.copy(0, peer.#disk, world.now.wallMs);
      this.after(world.rng.below(1500), () => {
        this.rebuilds++;
        this.boot(image);
      });
    });
  }
}
