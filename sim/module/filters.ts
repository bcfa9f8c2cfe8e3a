/** Asks a module's filters about each message that arrives, and drops, holds or delays it. */
import type { Plane } from "../../core/node/event.ts";
import { type Packet, Payload, planes } from "../network/packet.ts";
import { readNumber, readObject, readOneOf } from "../scenario/json-reader.ts";
import { parseExact } from "../scenario/json-values.ts";
import type { SimWorld } from "../world/world.ts";
import type { Fate, Message } from "./api.ts";
import type { UserCode } from "../protocol/user-code.ts";

export type Filter = readonly [path: string, decide: (message: Message) => unknown];

const longestDelayMs = 86_400_000;

/** A message that is held or delayed, or waits behind one that is. */
interface Kept {
  readonly packet: Packet;
  state: "held" | "delayed" | "free";
}

export class Filters {
  readonly counts = { dropped: 0, held: 0, delayed: 0 };
  /** By filter path: the number of messages that the filter acted on. */
  readonly #acted: Map<string, number>;
  readonly #world: SimWorld;
  readonly #code: UserCode;
  #filters: readonly Filter[];
  /** The held and delayed messages, in order of arrival. */
  readonly #kept = new Set<Kept>();
  /** The held and delayed messages of sync streams, by link. Sync relies on their order. */
  readonly #streams = new Map<number, Kept[]>();

  constructor(world: SimWorld, code: UserCode, filters: readonly Filter[]) {
    this.#world = world;
    this.#code = code;
    this.#filters = filters;
    this.#acted = new Map(filters.map(([path]) => [path, 0]));
  }

  get countsByName(): Record<string, number> {
    return Object.fromEntries(
      Array.from(this.#acted, ([path, count]) => [path.slice("filters.".length), count]),
    );
  }

  /** @returns false if the message is to arrive now */
  takes(packet: Packet): boolean {
    const world = this.#world;
    if (this.#filters.length === 0 && this.#kept.size === 0) return false;
    if (packet.corrupt || world.network.cutFor(packet) !== null) return false;
    const fate = this.#fateOf(messageOf(packet));
    if (fate === "drop") {
      this.counts.dropped++;
      world.disturbed();
      if (isInOrder(packet)) world.network.lose(packet, "filter");
      else world.dropped(packet, "filter");
    } else if (fate === "hold") {
      this.counts.held++;
      this.#keep({ packet, state: "held" });
    } else if (fate !== undefined) {
      this.counts.delayed++;
      this.#free(this.#keep({ packet, state: "delayed" }), fate.delayMs);
    } else if (isInOrder(packet) && this.#streams.has(packet.link)) {
      this.#keep({ packet, state: "free" });
    } else return false;
    return true;
  }

  release(which: (message: Message) => boolean): number {
    const held = [...this.#kept].filter(({ state }) => state === "held");
    const released = held.filter(({ packet }) => which(messageOf(packet)));
    for (const kept of released) this.#free(kept, 0);
    return released.length;
  }

  /** Turns the filters off. They count as faults, so they end when the other faults do. */
  lift(): void {
    this.#filters = [];
    for (const kept of this.#kept) this.#free(kept, 0);
  }

  #keep(kept: Kept): Kept {
    const { link } = kept.packet;
    this.#kept.add(kept);
    if (!isInOrder(kept.packet)) return kept;
    if (!this.#streams.has(link)) this.#streams.set(link, []);
    this.#streams.get(link)?.push(kept);
    return kept;
  }

  #free(kept: Kept, afterMs: number): void {
    if (kept.state === "held") kept.state = "delayed";
    this.#world.after(afterMs * 1000, () => {
      if (!this.#kept.has(kept)) return;
      kept.state = "free";
      const { link } = kept.packet;
      const line = isInOrder(kept.packet) ? (this.#streams.get(link) as Kept[]) : [kept];
      const stuck = line.findIndex(({ state }) => state !== "free");
      const leaving = line.splice(0, stuck < 0 ? line.length : stuck);
      if (stuck < 0 && isInOrder(kept.packet)) this.#streams.delete(link);
      for (const one of leaving) {
        this.#kept.delete(one);
        this.#world.disturbed();
        this.#world.network.arrive(one.packet);
      }
    });
  }

  #fateOf(message: Message): Fate | undefined {
    for (const [path, decide] of this.#filters) {
      const fate = this.#code.attempt(path, () => readFate(decide(message)));
      if (fate === undefined) continue;
      this.#acted.set(path, (this.#acted.get(path) ?? 0) + 1);
      return fate;
    }
    return undefined;
  }
}

function readFate(given: unknown): Fate | undefined {
  if (given === undefined || given === null) return undefined;
  if (typeof given !== "object") return readOneOf(given, "its result", ["drop", "hold"] as const);
  const { delayMs } = readObject(given, "its result", ["delayMs"]);
  return { delayMs: readNumber(delayMs, "delayMs", 0, longestDelayMs) };
}

function messageOf({ m, from, to, plane, kind, bytes, sentUs }: Packet): Message {
  const sentMs = sentUs / 1000;
  const own = bytes instanceof Payload ? { data: parseExact(bytes.json) as unknown } : {};
  return {
    id: m,
    from,
    to,
    plane: planes[plane] as Plane,
    kind,
    bytes: bytes.length,
    sentMs,
    ...own,
  };
}

function isInOrder({ plane, reliable }: Packet): boolean {
  return reliable && planes[plane] === "sync";
}
