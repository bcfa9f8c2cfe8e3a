/**
 * Broadcasts versions along computed trees (`routes.ts`). What those miss, because a node has died or two nodes know different
 * members, is repaired as in Plumtree (Leitão, Pereira, Rodrigues, SRDS 2007): messages are announced to the neighbours in the
 * overlay, and one that was announced but does not arrive is requested.
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import { TimerSlot } from "../node/timer-slot.ts";
import {
  type Announcement,
  type ChunkRef,
  encodeGraft,
  encodeIhave,
  isBulk,
  isRouted,
  markRouted,
  maxRefs,
} from "../wire/gossip-messages.ts";
import { MissingMessages } from "./missing.ts";
import type { Neighbour, Overlay } from "./overlay.ts";
import { GraftDelay } from "./graft-delay.ts";
import type { Recent } from "./recent.ts";
import type { Spreading, SpreadingParts } from "./spreading.ts";
import { Routes } from "./routes.ts";
import { SpareCopies } from "./spare-copies.ts";

/** The most messages waiting to be announced. Overflow policy: they are announced at once. */
const maxAnnounced = maxRefs;

/**
 * While nothing is missed, announcements to all neighbours would cost nearly as many packets as the pushes. So only the backbone
 * (a few neighbours that suffice to reach every member) gets them, except for this long after a sign of trouble.
 */
const alertMs = 5000;

/** Scratch space of `#flush`: the messages announced to the previous neighbour. Emptied before it returns. */
const toldLast: Recent[] = [];

export class Tree implements Spreading {
  readonly #parts: SpreadingParts;
  readonly #missing = new MissingMessages();
  readonly #ihaveTimer: TimerSlot;
  readonly #graftTimer: TimerSlot;
  readonly #routes: Routes;
  readonly #graftDelay: GraftDelay;
  readonly #spares: SpareCopies;
  readonly #rng: Rng;
  readonly #announce: Recent[] = [];
  #alertUntilMs = 0;
  /** Until when each neighbour that had to ask for a message gets pushes, whatever their route. */
  readonly #bypassUntilMs = new WeakMap<Neighbour, number>();

  constructor(parts: SpreadingParts) {
    this.#parts = parts;
    this.#ihaveTimer = new TimerSlot(parts.ids);
    this.#graftTimer = new TimerSlot(parts.ids);
    this.#rng = parts.rng.fork("tree");
    this.#routes = new Routes(parts.self, parts.peers, parts.overlay);
    this.#spares = new SpareCopies(parts);
    this.#graftDelay = new GraftDelay(parts.config.graftDelayMs);
  }

  get missing(): number {
    return this.#missing.size;
  }

  get parent(): Address | null {
    return this.#routes.parent;
  }

  pushesTo(): Address[] {
    return [
      ...this.#routes.members(null, "batched"),
      ...this.#routes.regions(null, false).map(([gateway]) => gateway),
    ];
  }

  spread(now: Now, message: Recent, out: Effect[]): void {
    const { overlay, outbox, config } = this.#parts;
    const { parent: from, bytes } = message;
    this.#learn(now, message);
    if (from === null) markRouted(bytes);
    else message.told |= overlay.find(from)?.bit ?? 0;
    for (const to of this.#recipients(now, message, out)) {
      if (to === from) continue;
      message.told |= overlay.find(to)?.bit ?? 0;
      outbox.send(now, to, "push", bytes, from === null, out);
    }
    // Bulk data is not announced: it would often arrive seconds later, and so be requested too. Anti-entropy repairs a loss.
    if (isBulk(bytes) || overlay.neighbours().every(({ bit }) => (message.told & bit) !== 0))
      return;
    // Under load, further copies would make more messages late.
    if (!message.untimed && now.monoMs < this.#alertUntilMs) this.#bypass(now, message, out);
    this.#announce.push(message);
    if (this.#announce.length >= maxAnnounced) this.#flush(now, out);
    else if (!this.#ihaveTimer.armed) {
      const delayMs = config.ihaveDelayMs * (0.5 + this.#rng.unit());
      this.#ihaveTimer.arm(now.monoMs, delayMs, out);
    }
  }

  /** Also pushes to neighbours that recently had to request a message, since their route may lead through an undetected dead node. */
  #bypass(now: Now, message: Recent, out: Effect[]): void {
    const { overlay, outbox } = this.#parts;
    for (const neighbour of overlay.neighbours()) {
      const untilMs = this.#bypassUntilMs.get(neighbour) ?? 0;
      if (now.monoMs >= untilMs || (message.told & neighbour.bit) !== 0) continue;
      // It may have moved to another region since it asked.
      if (!overlay.isNear(neighbour.address)) continue;
      message.told |= neighbour.bit;
      outbox.send(now, neighbour.address, "push", message.bytes, message.parent === null, out);
    }
  }

  #recipients(
    now: Now,
    { parent: from, bytes, untimed, grafted }: Recent,
    out: Effect[],
  ): Address[] {
    const { overlay } = this.#parts;
    // An actor that floods relies on its neighbours to push to theirs.
    if (!isRouted(bytes))
      return overlay.neighbours().flatMap(({ address, eager }) => (eager ? [address] : []));
    const kind = isBulk(bytes) ? "bulk" : untimed ? "batched" : "small";
    if (from !== null && overlay.isNear(from)) {
      // If the message did not come by its route, those around this node probably lack it too.
      const isAstray = from === grafted || (kind === "small" && !this.#routes.isAdjacent(from));
      return this.#routes.members(isAstray ? null : from, kind);
    }
    const entries = this.#routes.regions(from, kind === "bulk");
    if (kind !== "bulk") this.#spares.add(now, bytes, entries, out);
    return [...entries.map(([gateway]) => gateway), ...this.#routes.members(null, kind)];
  }

  duplicate(now: Now, known: Recent | undefined, from: Address): void {
    if (known === undefined) return;
    known.told |= this.#parts.overlay.find(from)?.bit ?? 0;
    if (known.grafted === null || from === known.parent) return;
    // The graft (the request for the message) was premature, and the message came both ways.
    known.grafted = null;
    this.#graftDelay.observe(now.monoMs - known.announcedMs);
  }

  goesAhead(): boolean {
    return false;
  }

  ihave(now: Now, from: Address, have: readonly Announcement[], out: Effect[]): void {
    const { intake, recent, overlay, batching, config } = this.#parts;
    const neighbour = overlay.find(from);
    const delayMs = Math.max(this.#graftDelay.delayMs, config.graftDelayMs + batching.delayMs(now));
    let overflow = 0;
    for (const ref of have) {
      const known = recent.find(ref.actor, ref.version, ref.index);
      if (known !== undefined) {
        if (neighbour !== undefined) known.told |= neighbour.bit;
        continue;
      }
      if (intake.verdict(ref.actor, ref.version, ref.index, ref.count) !== "new") continue;
      if (!this.#missing.announced(now.monoMs, ref, from, now.monoMs + delayMs)) overflow++;
    }
    if (overflow > 0) {
      const notice = { type: "overflow", queue: "missing", count: overflow } as const;
      notify(notice, out);
      intake.missed(now, from, out);
    }
    if (this.#missing.size > 0) this.#graftTimer.armBy(now.monoMs, delayMs, out);
  }

  graft(now: Now, from: Address, refs: readonly ChunkRef[], out: Effect[]): void {
    const { overlay, outbox, recent } = this.#parts;
    this.#alert(now);
    const neighbour = overlay.accept(from);
    if (neighbour !== undefined) {
      neighbour.eager = true;
      if (overlay.isNear(from)) this.#bypassUntilMs.set(neighbour, this.#alertUntilMs);
    }
    for (const { actor, version, index } of refs) {
      // The peer gets evicted messages through sync.
      const message = recent.find(actor, version, index);
      if (message === undefined) continue;
      if (neighbour !== undefined) message.told |= neighbour.bit;
      outbox.send(now, from, "push", message.bytes, message.parent === null, out);
    }
  }

  prune(_now: Now, from: Address): void {
    const neighbour = this.#parts.overlay.find(from);
    if (neighbour === undefined) return;
    neighbour.eager = false;
    this.#parts.overlay.dropIfIdle(neighbour);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#ihaveTimer.take(token)) this.#flush(now, out);
    else if (this.#graftTimer.take(token)) this.#graftDue(now, out);
    else this.#spares.timer(now, token, out);
  }

  gone(now: Now, peer: Address, out: Effect[]): void {
    this.#missing.discardSource(peer);
    this.#armGraft(now, out);
  }

  unreachable(now: Now): void {
    this.#alert(now);
  }

  #alert({ monoMs }: Now): void {
    this.#alertUntilMs = monoMs + alertMs;
  }

  /** Announces to each neighbour the messages that were not pushed or announced to it yet. */
  #flush(now: Now, out: Effect[]): void {
    const { overlay, outbox } = this.#parts;
    const messages = this.#announce;
    let last = 0;
    let lastBytes: Uint8Array | null = null;
    for (const neighbour of overlay.neighbours()) {
      if (!neighbour.backbone && now.monoMs >= this.#alertUntilMs) continue;
      const { bit } = neighbour;
      let count = 0;
      let same = true;
      for (let i = 0; i < messages.length; i++) {
        const message = messages[i] as Recent;
        if ((message.told & bit) !== 0) continue;
        message.told |= bit;
        same &&= count < last && toldLast[count] === message;
        toldLast[count++] = message;
      }
      if (count === 0) continue;
      // Most neighbours get the same list, so the encoding is reused.
      if (lastBytes === null || !same || count !== last) {
        toldLast.length = count;
        lastBytes = encodeIhave(now.monoMs, toldLast);
        last = count;
      }
      outbox.send(now, neighbour.address, "ihave", lastBytes, false, out);
    }
    toldLast.length = 0;
    // Pops one by one: setting the length to 0 would free memory that the next batch needs.
    while (messages.length > 0) messages.pop();
  }

  #graftDue(now: Now, out: Effect[]): void {
    const { intake, overlay, outbox, config } = this.#parts;
    const bySource = new Map<Address, ChunkRef[]>();
    for (const missing of this.#missing.due(now.monoMs)) {
      const { actor, version, index, count } = missing.ref;
      if (intake.verdict(actor, version, index, count) !== "new") {
        this.#missing.drop(missing);
        continue;
      }
      const source = takeNearest(missing.sources, overlay);
      if (source === undefined) {
        this.#missing.drop(missing);
        const peer = overlay.neighbours()[0];
        if (peer !== undefined) intake.missed(now, peer.address, out);
        continue;
      }
      this.#alert(now);
      missing.asked = source;
      missing.dueMs = now.monoMs + Math.max(config.graftRetryMs, this.#graftDelay.delayMs);
      const refs = bySource.get(source);
      if (refs === undefined) bySource.set(source, [missing.ref]);
      else if (refs.length < maxRefs) refs.push(missing.ref);
    }
    for (const [source, refs] of bySource) {
      outbox.send(now, source, "graft", encodeGraft(refs), false, out);
    }
    this.#armGraft(now, out);
  }

  /** Measures how long announced messages take to arrive unasked. */
  #learn(now: Now, message: Recent): void {
    if (message.parent === null) return;
    const missing = this.#missing.arrived(message);
    if (missing === undefined) {
      this.#graftDelay.observe(0);
      return;
    }
    message.announcedMs = missing.announcedMs;
    message.grafted = missing.asked;
    // A message that came in answer to a graft is no valid sample (Karn's rule).
    if (missing.asked !== message.parent) {
      this.#graftDelay.observe(now.monoMs - missing.announcedMs);
    }
  }

  #armGraft(now: Now, out: Effect[]): void {
    if (this.#missing.size === 0) return;
    const due = this.#missing.nextDueMs();
    this.#graftTimer.armBy(now.monoMs, Math.max(0, due - now.monoMs), out);
  }
}

/** Takes the first source in this node's region, or else the first source. */
function takeNearest(sources: Address[], overlay: Overlay): Address | undefined {
  const near = sources.findIndex((source) => overlay.isNear(source));
  return near > 0 ? sources.splice(near, 1)[0] : sources.shift();
}
