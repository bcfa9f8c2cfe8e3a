/** State and interfaces shared by the parts of `Purger`. An *era* is the period that a successful purge round begins. */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, Now, StoreResponse } from "../node/event.ts";
import type { MemberRecords } from "../members/member-records.ts";
import type { RecordMessage } from "../wire/record-messages.ts";
import type { PurgeConfig } from "../node/config.ts";
import type { IdSource } from "../node/ids.ts";
import { type PurgeState, withRegion } from "../node/purge-state.ts";
import type { RegionMark } from "../node/region.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import type { StateView } from "../sync/state-view.ts";
import { type PurgeMessage, encodePurge, kindOfPurge } from "../wire/purge-messages.ts";
import type { StallOf } from "../stall/stall.ts";
import type { MemberView } from "../members/member-view.ts";
import type { Membership } from "../swim/membership.ts";

/** What a purger needs to know about the node's regional versions. It is replaced when the node changes region. */
export interface OwnRegion {
  readonly mark: RegionMark;
  readonly tracker: VersionTracker;
  /** Whether versions wait to be applied. */
  readonly waiting: boolean;
}

export interface PurgerOptions extends PurgeConfig {
  readonly self: Address;
  readonly membership: Pick<Membership, "joining" | "aliveCount" | "identityOf">;
  readonly members: MemberView;
  readonly records: MemberRecords;
  /** Takes the messages about absent and retired members, which releases up to 0.5.0 send as messages of purges. */
  readonly heardRecords: (now: Now, from: Address, message: RecordMessage, out: Effect[]) => void;
  readonly stallOf?: StallOf;
  readonly tracker: VersionTracker;
  readonly state: StateView;
  /** Null if there are no regional tables. */
  readonly region: () => OwnRegion | null;
  readonly ids: IdSource;
  readonly rng: Rng;
  readonly collection: PurgeState;
  readonly beganEmpty: boolean;
  /** Whether the database may be an image of another node's disk, or an older one of its own. */
  readonly mayBeImage?: boolean;
  /** When the database, or the one that it is a copy of, was last empty, by the wall clock. */
  readonly beganMs: number;
  /** Called when a member's data is accepted from now on, so it is time to sync with it. */
  readonly admitted: (now: Now, peer: Address, out: Effect[]) => void;
}

type Then = (now: Now, ok: boolean, out: Effect[]) => void;

/** The stored state of purge rounds. A new value takes effect at once, and is rolled back if storing it fails. */
export class StoredPurgeState {
  readonly #ids: IdSource;
  readonly #changed: () => void;
  readonly #keeping = new Map<number, Then>();
  #value: PurgeState;

  /** @param changed is called whenever the value changes */
  constructor(value: PurgeState, ids: IdSource, changed: () => void) {
    this.#value = value;
    this.#ids = ids;
    this.#changed = changed;
  }

  get value(): PurgeState {
    return this.#value;
  }

  /** The round that this node has agreed to, if its era has not begun yet; else 0. */
  get agreed(): number {
    return this.#value.agreed?.round ?? 0;
  }

  /** Call when the store has dropped its region, and that region's era with it. */
  leftRegion(): void {
    this.#value = withRegion(this.#value);
  }

  /** Sets a new value and asks the store to persist it. */
  keep(next: PurgeState, out: Effect[], then: Then = () => {}): void {
    const before = this.#value;
    this.#value = next;
    this.#changed();
    const id = this.#ids.next();
    this.#keeping.set(id, (now, ok, effects) => {
      if (!ok && this.#value === next) {
        this.#value = before;
        this.#changed();
      }
      then(now, ok, effects);
    });
    out.push({ type: "store", id, request: { type: "keepCollection", collection: next } });
  }

  /** Handles the store's answer to request `id`. False if the request did not come from `keep`. */
  stored(now: Now, id: number, response: StoreResponse, out: Effect[]): boolean {
    const then = this.#keeping.get(id);
    if (then === undefined) return false;
    this.#keeping.delete(id);
    then(now, response.type === "keepCollection", out);
    return true;
  }
}

/** When a node's history began. Members of a round share the earliest time, so that all of them judge alike. */
export function historyBeganMs({ beganMs }: PurgerOptions, { value }: StoredPurgeState): number {
  return value.agreed?.beganMs ?? value.beganMs ?? beganMs;
}

/** The leader of purge rounds: the live member whose address sorts first. */
export function leaderOf(members: MemberView): Address | undefined {
  return members.alive()[0]?.address;
}

export function sendPurge(to: Address, message: PurgeMessage, out: Effect[]): void {
  const kind = kindOfPurge(message);
  const bytes = encodePurge(message);
  out.push({ type: "send", to, plane: "sync", reliable: true, kind, bytes });
}
