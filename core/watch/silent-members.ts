/** Tracks the members that failure reports call silent, which service discovery leaves out: who reported each, and until when. */
import type { Address } from "../base/ids.ts";
import type { Effect, Now, Silence } from "../node/event.ts";
import type { Membership } from "../swim/membership.ts";
import { findingMs, healingMs } from "./timing.ts";

interface Entry {
  /** `held`: it answers, but has flapped. `gone`: it is down or has left, so SWIM keeps it out. */
  state: "silent" | "held" | "gone" | "back";
  silence: Silence;
  /** When the state ends: the report expires (`silent`), the penalty is over (`held`), or `times` is reset (the others). */
  untilMs: number;
  returnedMs: number;
  /** When it last returned because somebody had heard it. */
  answeredMs?: number;
  /** Whether this node has had a packet from it since it fell silent. */
  isHeard: boolean;
  /** Detects flapping: how often the member has fallen silent, with less than `calmMs` of good health in between. */
  times: number;
}

const calmMs = 30_000;
/** Flap damping: how long service discovery still omits a member that has returned, indexed by `Entry.times`. */
const holdsMs = [0, 0, 0, 10_000, 20_000, 40_000];

export class SilentMembers {
  readonly #members: Membership;
  readonly #changed: (now: Now, about: Address, out: Effect[]) => void;
  readonly #entries = new Map<Address, Entry>();
  #silentCount = 0;

  constructor(members: Membership, changed: (now: Now, about: Address, out: Effect[]) => void) {
    this.#members = members;
    this.#changed = changed;
  }

  get count(): number {
    return this.#silentCount;
  }

  isSilent(member: Address): boolean {
    return this.#silentCount > 0 && this.#entries.get(member)?.state === "silent";
  }

  list(): Address[] {
    return [...this.#entries.keys()].filter((member) => this.isSilent(member));
  }

  silenceOf(member: Address): Silence | null {
    const entry = this.#entries.get(member);
    return entry?.state === "silent" || entry?.state === "held" ? entry.silence : null;
  }

  /** Whether the member is, or has just been, beyond a partition. Each side's failure reports are false on the other. */
  wasApart(now: Now, member: Address): boolean {
    const entry = this.#entries.get(member);
    if (entry === undefined) return false;
    return isAway(entry) || now.monoMs - entry.returnedMs < healingMs;
  }

  /** Call for each packet. A member that is down stays so until it refutes that, but only its first packet counts. */
  isFirstContact(member: Address): boolean {
    const entry = this.#entries.size === 0 ? undefined : this.#entries.get(member);
    if (entry === undefined || entry.isHeard || !isAway(entry)) return false;
    entry.isHeard = true;
    return true;
  }

  discard(member: Address): void {
    if (this.#entries.get(member)?.state === "gone") this.#entries.delete(member);
  }

  trust(member: Address): void {
    const entry = this.#entries.get(member);
    if (entry !== undefined) entry.returnedMs = -Infinity;
  }

  silenced(now: Now, about: Address, silence: Silence, leaseMs: number, out: Effect[]): void {
    const untilMs = now.monoMs + leaseMs;
    let entry = this.#entries.get(about);
    // The watcher repeats its failure report for as long as the witness's last finding holds.
    if (now.monoMs - (entry?.answeredMs ?? -Infinity) < findingMs) return;
    const isNarrower = entry?.silence.cause === "region" && silence.cause === "host";
    if (entry?.state === "silent" && !isNarrower) {
      entry.untilMs = Math.max(entry.untilMs, untilMs);
      return;
    }
    entry ??= { state: "back", silence, untilMs, returnedMs: -Infinity, isHeard: false, times: 0 };
    this.#entries.set(about, entry);
    if (entry.state !== "silent") entry.times++;
    entry.silence = silence;
    entry.isHeard = false;
    this.#become(entry, "silent", untilMs);
    this.#changed(now, about, out);
  }

  /** This node or another has heard the member itself. */
  answered(now: Now, about: Address, out: Effect[]): void {
    const entry = this.#entries.size === 0 ? undefined : this.#entries.get(about);
    if (entry === undefined || entry.state === "back") return;
    if (entry.state === "silent") entry.answeredMs = now.monoMs;
    this.#returned(now, about, out);
  }

  #returned(now: Now, about: Address, out: Effect[]): void {
    const entry = this.#entries.get(about);
    if (entry === undefined || !isAway(entry) || !this.#members.isPeer(about)) return;
    const holdMs = holdsMs[Math.min(entry.times, holdsMs.length - 1)] as number;
    const isChange = entry.state === "silent" || holdMs > 0;
    entry.returnedMs = now.monoMs;
    entry.silence = { ...entry.silence, cause: "flapping" };
    if (holdMs > 0) this.#become(entry, "held", now.monoMs + holdMs);
    else this.#become(entry, "back", now.monoMs + calmMs);
    if (isChange) this.#changed(now, about, out);
  }

  /** A host with a failure report of its own may be dead, so its watcher gets time to say that again. */
  regionReturned(now: Now, about: Address, out: Effect[]): void {
    const entry = this.#entries.get(about);
    if (entry?.state !== "silent") return;
    if (entry.silence.cause === "region") this.#returned(now, about, out);
    else entry.untilMs = now.monoMs + 3 * healingMs;
  }

  gone(now: Now, about: Address, out: Effect[]): void {
    if (this.silenceOf(about) === null) return;
    this.#become(this.#entries.get(about) as Entry, "gone", now.monoMs + calmMs);
    this.#changed(now, about, out);
  }

  sweep(now: Now, out: Effect[]): void {
    if (this.#entries.size === 0) return;
    for (const [about, entry] of this.#entries) {
      if (now.monoMs < entry.untilMs) continue;
      if (entry.state === "back") {
        this.#entries.delete(about);
      } else if (entry.state === "gone") {
        // The entry stays as long as the member is remembered, since a partition may last that long.
        entry.times = 0;
        entry.untilMs = Infinity;
      } else if (entry.state === "held") {
        this.#become(entry, "back", now.monoMs + calmMs);
        this.#changed(now, about, out);
      } else if (this.#members.stateOf(about) !== "suspect") {
        // A suspect stays out: its watcher stops repeating the failure report when it has it as down, which may be sooner.
        this.#returned(now, about, out);
      }
    }
  }

  #become(entry: Entry, state: Entry["state"], untilMs: number): void {
    this.#silentCount += Number(state === "silent") - Number(entry.state === "silent");
    entry.state = state;
    entry.untilMs = untilMs;
  }
}

function isAway({ state }: Entry): boolean {
  return state === "silent" || state === "gone";
}
