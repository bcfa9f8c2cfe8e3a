/**
 * Replaces the broadcast tree with a module's dissemination (the user's own broadcast algorithm). Patina still does duplicate
 * detection, merging and sync.
 */
import type { ActorId, Address } from "../../core/base/ids.ts";
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import { decodeUtf8, encodeUtf8 } from "../../core/base/utf8.ts";
import { Flood } from "../../core/gossip/flood.ts";
import type { Recent } from "../../core/gossip/recent.ts";
import type { Spreading, SpreadingParts } from "../../core/gossip/spreading.ts";
import { Tree } from "../../core/gossip/tree.ts";
import type { Effect, Now } from "../../core/node/event.ts";
import { envelopeBytes, wireVersion } from "../../core/wire/envelope.ts";
import type { ChunkRef } from "../../core/wire/gossip-messages.ts";
import { type MessageKind, messageKinds, moduleKind } from "../../core/wire/kinds.ts";
import { readNumber, readString, ScenarioError, show } from "../scenario/json-reader.ts";
import { readNodeNumber } from "../scenario/parse-workload.ts";
import type { SimWorld } from "../world/world.ts";
import type { Dissemination, Gossiper, Update } from "./api.ts";
import { randomOf } from "../protocol/random.ts";
import type { UserCode } from "../protocol/user-code.ts";

export class OwnSpreading implements Spreading {
  readonly missing = 0;
  readonly #parts: SpreadingParts;
  readonly #world: SimWorld;
  readonly #code: UserCode;
  readonly #make: (node: Gossiper) => Dissemination | null;
  readonly #timers = new Map<number, () => void>();
  #own: Dissemination | undefined;
  /** The handler that is running; null between handlers. */
  #turn: { readonly now: Now; readonly out: Effect[] } | null = null;
  #alive: readonly Address[] = [];
  #peers: readonly number[] = [];

  constructor(
    parts: SpreadingParts,
    world: SimWorld,
    code: UserCode,
    make: (node: Gossiper) => Dissemination | null,
  ) {
    this.#parts = parts;
    this.#world = world;
    this.#code = code;
    this.#make = make;
  }

  start(now: Now, out: Effect[]): Spreading | null {
    this.#run("dissemination", now, out, () => {
      const own = this.#make(this.#gossiper());
      if (own === null) return;
      if (typeof own?.spread !== "function") {
        throw new ScenarioError(
          "",
          "must return an object with a function spread(update), or null",
        );
      }
      this.#own = own;
    });
    if (this.#own !== undefined) return null;
    return this.#parts.config.mode === "flood" ? new Flood(this.#parts) : new Tree(this.#parts);
  }

  spread(now: Now, message: Recent, out: Effect[]): void {
    this.#run("dissemination.spread", now, out, () => this.#own?.spread(this.#updateOf(message)));
  }

  duplicate(now: Now, known: Recent | undefined, from: Address, out: Effect[]): void {
    if (known === undefined) return;
    this.#run("dissemination.duplicate", now, out, () =>
      this.#own?.duplicate?.(this.#updateOf(known), this.#world.numberOf(from)),
    );
  }

  unknown(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): boolean {
    const message = bytes[1] === moduleKind ? parseMessage(bytes) : null;
    if (message === null) return false;
    this.#run("dissemination.message", now, out, () => {
      if (this.#own?.message === undefined) {
        throw new ScenarioError("", `is missing, and a message ${show(message[0])} has arrived`);
      }
      this.#own.message(this.#world.numberOf(from), message[0], message[1]);
    });
    return true;
  }

  timer(now: Now, token: number, out: Effect[]): void {
    const then = this.#timers.get(token);
    this.#timers.delete(token);
    if (then !== undefined) this.#run("dissemination.after", now, out, then);
  }

  goesAhead(): boolean {
    return false;
  }

  // These handlers do nothing: they apply only to the broadcast tree.
  ihave(): void {}
  graft(): void {}
  prune(): void {}
  gone(): void {}
  unreachable(): void {}

  #run(name: string, now: Now, out: Effect[], work: () => void): void {
    this.#turn = { now, out };
    this.#code.attempt(name, work);
    this.#turn = null;
  }

  #gossiper(): Gossiper {
    const { self, rng, recent, intake, outbox, ids } = this.#parts;
    const world = this.#world;
    const n = world.numberOf(self);
    const turn = (name: string) => {
      if (this.#turn !== null) return this.#turn;
      throw new ScenarioError(name, `is called on node ${n} while another node's code runs`);
    };
    const addressOf = (to: number, name: string): Address => {
      if (to === n) throw new ScenarioError(name, "a node cannot send to itself");
      return world.addressOf(readNodeNumber(to, name, world.nodes.length));
    };
    const peers = (): readonly number[] => this.#livePeers();
    return {
      n,
      params: world.scenario.params,
      rng: randomOf(rng.fork("module")),
      get nowMs() {
        return world.kernel.nowUs / 1000;
      },
      get peers() {
        return peers();
      },
      has(id) {
        const { actor, version, index, count } = refOf(id, "has");
        if (recent.find(actor, version, index) !== undefined) return true;
        return intake.verdict(actor, version, index, count) === "known";
      },
      push(to, update) {
        const { now, out } = turn("push");
        const address = addressOf(to, "push");
        const { actor, version, index } = refOf((update as Update | null)?.id ?? update, "push");
        const message = recent.find(actor, version, index);
        if (message === undefined) return false;
        outbox.send(now, address, "push", message.bytes, message.parent === null, out);
        return true;
      },
      send(to, kind, data = null) {
        if (Object.hasOwn(messageKinds, readString(kind, "send"))) {
          throw new ScenarioError(
            "send",
            `${show(kind)} is a kind of Patina's; choose another name`,
          );
        }
        const text = encodeUtf8(`..${JSON.stringify([kind, data])}`);
        text.set([wireVersion, moduleKind]);
        const message = { to: addressOf(to, "send"), kind: kind as MessageKind, bytes: text };
        turn("send").out.push({ type: "send", plane: "gossip", reliable: true, ...message });
      },
      after: (ms, then) => {
        const delayMs = readNumber(ms, "after", 0.001, 86_400_000, "a number of milliseconds");
        const token = ids.next();
        turn("after").out.push({ type: "timer", token, delayMs });
        this.#timers.set(token, then);
      },
    };
  }

  #livePeers(): readonly number[] {
    const { peers, self } = this.#parts;
    const alive = peers.aliveAddresses();
    if (alive !== this.#alive) {
      const others = alive.filter((address) => address !== self);
      this.#alive = alive;
      this.#peers = Object.freeze(
        others.map((address) => this.#world.numberOf(address)).filter((n) => n >= 0),
      );
    }
    return this.#peers;
  }

  #updateOf({ actor, version, index, count, parent, hops, bytes }: Recent): Update {
    const from = parent === null ? null : this.#world.numberOf(parent);
    return { id: `${actor}/${version}/${index}/${count}`, from, hops, bytes: bytes.length };
  }
}

function refOf(id: unknown, path: string): ChunkRef {
  const parts = typeof id === "string" ? /^([0-9a-f]{32})\/(\d+)\/(\d+)\/(\d+)$/.exec(id) : null;
  if (parts === null) throw new ScenarioError(path, `${show(id)} is not the id of an update`);
  const [version, index, count] = parts.slice(2).map(Number) as [number, number, number];
  return { actor: parts[1] as ActorId, version, index, count };
}

/** Parses a module's message. Null if it is malformed, as those of a hostile node are. */
function parseMessage(bytes: Uint8Array): readonly [kind: string, data: unknown] | null {
  const json: unknown = unlessThrown(
    () => JSON.parse(decodeUtf8(bytes, envelopeBytes) ?? ""),
    null,
  );
  return Array.isArray(json) && typeof json[0] === "string" ? [json[0], json[1]] : null;
}
