/**
 * Subscribers as the live query process sees them. Each reads page by page until it has caught up and can receive
 * broadcasts. Those that arrive together read as a group, so that one page in memory and one message serve them all. A
 * subscriber that is slower than its group drops out of it, and continues alone.
 */
import { assert } from "../../../../../core/base/assert.ts";
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import type { LiveRoom } from "../../../config/memory.ts";
import type { LiveStart } from "../../../service/live.ts";
import { ServiceError } from "../../../service/node-service.ts";
import { TaskQueue } from "../../../../base/process/time-slice.ts";
import { plainError } from "../../../service/result.ts";
import type { EngineParts } from "../engine-parts.ts";
import type { PageRate } from "./page-rate.ts";
import { pageAt, type Position } from "./pages.ts";
import { Snapshots } from "../results/snapshots.ts";
import type { Subscription } from "../subscription.ts";
import { hints } from "../../../service/hints.ts";

/** The length of a page, in characters. Each group may have a page in flight, so more groups get shorter pages. */
const pageLength = { max: 64 * 1024, min: 4096, ofAll: 4 * 1024 * 1024 };
/** How long a new listener waits for others to join its group, per listener of its query that has not caught up. */
const gatherMs = { each: 1, max: 250 };
/** How long a group waits for its slower members. */
const patienceMs = { min: 25, each: 0.2 };
/** When snapshots take too much memory, one that has not been read for this long is dropped. */
const unreadMs = 1000;
/** Once new listeners have waited this long for memory, any snapshot may be dropped. */
const roomWaitMs = 5000;

interface Group {
  readonly live: Subscription;
  /** Null for new listeners, which get the rows as they are at their first page. */
  readonly position: Position | null;
  /** The group's key in `#open`, while other listeners may still join it. */
  readonly key?: string;
  readonly sinceMs: number;
  /** The members that have asked for the next page. */
  readonly asking: Set<number>;
  /** The number of members that have not asked yet. */
  missing: number;
  timer: NodeJS.Timeout | null;
  /** Whether the group's next page is already scheduled. */
  isDue: boolean;
}

interface Listener {
  readonly live: Subscription;
  /** The listener wants the changes after this number; null if it wants the rows first. */
  readonly from: number | null;
  /** The listener's group; null before it has requested a page, and while it receives broadcasts. */
  group: Group | null;
}

type Parts = Pick<EngineParts, "background" | "log" | "send">;

export class EngineSubscribers {
  readonly #parts: Parts;
  readonly #snapshots: Snapshots;
  readonly #all = new Map<number, Listener>();
  /** The number of listeners that are in a group. */
  #paging = 0;
  /** The groups that wait for their first page, and that others may still join. */
  readonly #open = new Map<string, Group>();
  readonly #rate: PageRate;
  readonly #due = new TaskQueue({ onePerTurn: true, delayMs: () => this.#rate.restMs });
  #stopped = false;

  constructor(parts: Parts, room: LiveRoom, rate: PageRate) {
    this.#parts = parts;
    this.#snapshots = new Snapshots(room.oneBytes / 2);
    this.#rate = rate;
  }

  stop(): void {
    this.#stopped = true;
    this.#due.clear();
  }

  add(number: number, live: Subscription, { from, skipRows, versions }: LiveStart): void {
    assert(!this.#all.has(number), "a listener is added once");
    this.#all.set(number, { live, from: from ?? (skipRows ? live.lastChange : null), group: null });
    if (versions) live.wantVersions = true;
  }

  /** Drops the listeners of a subscription that has ended. */
  discard(live: Subscription): void {
    for (const number of live.listeners) this.#drop(number);
  }

  leave(number: number): void {
    const live = this.#all.get(number)?.live;
    if (live === undefined) return;
    this.#drop(number);
    live.listeners.delete(number);
    if (live.listeners.size > 0) return;
    const { log } = this.#parts;
    live.heardMs = Date.now();
    log.heard(live.n, live.heardMs);
    log.flush();
  }

  #drop(number: number): void {
    const position = this.#all.get(number)?.group?.position;
    if (position != null && "snapshot" in position)
      this.#snapshots.release(position.snapshot, number);
    this.#move(number, null);
    this.#all.delete(number);
  }

  #end(number: number, why: ServiceError): void {
    this.#parts.send({ type: "ended", listener: number, error: plainError(why) });
    this.leave(number);
  }

  #move(number: number, to: Group | null): void {
    const listener = this.#all.get(number);
    if (listener === undefined) return;
    const from = listener.group;
    listener.group = to;
    const more = Number(to !== null) - Number(from !== null);
    this.#paging += more;
    listener.live.paging += more;
    assert(listener.live.paging >= 0, "a listener leaves only a group that it has joined");
    if (to !== null) to.missing++;
    if (from !== null && !from.asking.delete(number)) from.missing--;
  }

  /** @param after the listener's last change, if it has one. */
  read(number: number, after: number | null): void {
    const listener = this.#all.get(number);
    if (listener === undefined) {
      // Its subscription ended before the main thread knew of this listener.
      this.#end(number, gone());
      return;
    }
    const { live } = listener;
    const group = listener.group ?? this.#openGroup(live, after ?? listener.from);
    if (listener.group === null) this.#move(number, group);
    group.asking.add(number);
    group.missing--;
    if (group.position !== null) {
      const { min, each } = patienceMs;
      this.#serveIn(group, group.missing === 0 ? 0 : min + each * group.missing);
    } else if (group.timer === null)
      this.#serveIn(group, Math.min(gatherMs.max, gatherMs.each * (live.paging - 1)));
  }

  /** @param after the change to continue after; null to start with the rows. */
  #openGroup(live: Subscription, after: number | null): Group {
    const key = `${live.n} ${after}`;
    return getOrAdd(this.#open, key, () => ({
      ...groupAt(live, after === null ? null : { after }),
      key,
    }));
  }

  #serveIn(group: Group, ms: number): void {
    if (group.isDue || this.#stopped) return;
    if (ms > 0) {
      group.timer ??= setTimeout(() => this.#serveIn(group, 0), ms);
      return;
    }
    if (group.timer !== null) clearTimeout(group.timer);
    group.timer = null;
    group.isDue = true;
    const { live } = group;
    // Wait for the run to end: a listener that joined in the middle of its changes would see half a transaction.
    const serve = (): void => this.#parts.background.after(live, () => this.#serve(group));
    // Group by what causes bursts: many clients of one query, or many queries on the same tables.
    this.#due.run(serve, live.paging > 1 ? live.id : (live.query.request.reads?.join() ?? ""));
  }

  #serve(group: Group): void {
    const { live, asking } = group;
    const { log, send } = this.#parts;
    group.isDue = false;
    if (group.position === null && asking.size > 0 && !this.#makeRoom(group)) {
      this.#serveIn(group, patienceMs.min);
      return;
    }
    if (group.key !== undefined) this.#open.delete(group.key);
    const listeners = [...asking];
    if (listeners.length === 0) return;
    assert(!this.#parts.background.has(live), "pages are made between runs");
    const position = group.position ?? { snapshot: this.#snapshots.take(live, listeners), at: 0 };
    if ("snapshot" in position) position.snapshot.readMs = performance.now();
    const { max, min, ofAll } = pageLength;
    const length = Math.min(max, Math.max(min, (ofAll * listeners.length) / this.#paging));
    const page = pageAt(log, live, position, length);
    if (page instanceof ServiceError) {
      for (const number of listeners) this.#end(number, page);
      return;
    }
    this.#rate.sent(page.length);
    const events = [...page.events];
    const isJoined = "after" in page.next && page.next.after === live.lastChange;
    if (isJoined && live.wantVersions) events.push({ type: "applied", versions: live.versions });
    const next = isJoined ? null : groupAt(live, page.next);
    for (const number of listeners) {
      this.#move(number, next);
      if ("snapshot" in position && "after" in page.next)
        this.#snapshots.release(position.snapshot, number);
    }
    const joined = isJoined ? live.lastChange : null;
    send({ type: "page", listeners, shown: live.shown, events, joined });
  }

  /** Ends slow listeners until there is room for the snapshot of this new group. @returns false if they must wait. */
  #makeRoom({ live, sinceMs }: Group): boolean {
    // A result this small is sent in one page, and not kept.
    if (live.query.result.bytes <= pageLength.max) return true;
    const nowMs = performance.now();
    for (let old = this.#snapshots.surplus; old !== null; old = this.#snapshots.surplus) {
      if (nowMs - old.readMs < unreadMs && nowMs - sinceMs < roomWaitMs) return false;
      for (const number of old.listeners) this.#end(number, tooSlow());
    }
    return true;
  }
}

function groupAt(live: Subscription, position: Position | null): Group {
  const sinceMs = performance.now();
  return { live, position, sinceMs, asking: new Set(), missing: 0, timer: null, isDue: false };
}

function gone(): ServiceError {
  return new ServiceError("not_found", "the subscription has ended", { hint: "subscribe again" });
}

function tooSlow(): ServiceError {
  const why = "the client reads its first rows too slowly, and the node needs their memory";
  return new ServiceError("slow_consumer", why, { hint: "subscribe again" });
}

/** @throws ServiceError if the start options do not fit the subscription. */
export function checkStart(live: Subscription, { from, ordered }: LiveStart): void {
  if (ordered !== live.query.request.ordered) {
    const why = `subscription ${live.id} was created ${ordered ? "without" : "with"} positions=true`;
    throw new ServiceError("bad_parameter", why, {
      hint: ordered
        ? "create a new subscription with positions=true"
        : "resume it with positions=true",
    });
  }
  if (from !== null && from > live.lastChange) {
    const why = `subscription ${live.id} has no change ${from}: its last change is ${live.lastChange}`;
    throw new ServiceError("bad_parameter", why, {
      hint: hints.startOver,
    });
  }
}
