/**
 * Tells all members that this node's store is stalled, and which changes of its rows (notes) they may lack. The message, called a
 * bulletin, needs no disk. This state machine runs beside the replica and only reads from it. See `DESIGN.md`.
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Notice } from "../node/event.ts";
import {
  type Bulletin,
  type BulletinMessage,
  maxNotesSize,
  sizeOfNotes,
} from "../wire/bulletin-messages.ts";
import type { Head } from "../wire/migration-messages.ts";
import { Board } from "./board.ts";
import { HeardNotes } from "./heard-notes.ts";
import { type OwnNote, OwnNotes } from "./own-notes.ts";
import type { Members, StallEffect } from "./port.ts";
import type { Stall, StallOf } from "./stall.ts";

/** The pause after a bulletin grows with its size, which bounds what one host costs each link. */
const pauseMs = { least: 50, most: 1000 };
/** When a member stalls, the changes of this long before are announced too, since it may have been behind already. */
const behindMs = 30_000;
/** After a stall or a large version, changes are announced as notes for this long, as they may queue behind a transfer. */
const aftermathMs = 60_000;
const largeVersionBytes = 1024 * 1024;
/** Leaves room above any serial that a peer makes up. */
const maxSerial = 2 ** 48;

export class Stalls {
  readonly #members: Members;
  readonly #board: Board;
  readonly #own = new OwnNotes();
  readonly #heard: HeardNotes;
  /** The stalls of the running members, this node included. */
  readonly #stalls = new Map<Address, Stall>();
  #serial = 0;
  #isChanged = false;
  #notBeforeMs = -Infinity;
  #calmFromMs = -Infinity;

  /** @param holds whether the store has applied a version */
  constructor(members: Members, holds: (head: Head) => boolean, rng: Rng) {
    this.#members = members;
    this.#board = new Board(members, rng);
    this.#heard = new HeardNotes(holds);
  }

  /** A member's stall, ignoring overload: an overloaded node must still be able to run the migration that would relieve it. */
  readonly stallOf: StallOf = (member) => {
    const stall = this.announcedBy(member);
    return stall?.cause === "overloaded" ? null : stall;
  };

  /** A member's stall, including overload. Used for the list of problems and for service discovery. */
  announcedBy(member: Address): Stall | null {
    return this.#stalls.get(member) ?? null;
  }

  /** When the host must call `tick`. Any other call may make it earlier. */
  get dueMs(): number {
    if (this.#members.leaving) return Infinity;
    const publishMs = this.#isChanged || this.#own.isChanged ? this.#notBeforeMs : Infinity;
    return Math.min(publishMs, this.#own.dueMs, this.#board.dueMs, this.#heard.dueMs);
  }

  get #self(): Address {
    return this.#members.identity.address;
  }

  /** Call when this node's own state changes. */
  setStall(nowMs: number, stall: Stall | null, out: StallEffect[]): void {
    this.#isChanged = true;
    this.#own.setFailing(nowMs, stall?.cause === "failing");
    this.#heard.setStalled(nowMs, stall !== null);
    this.#record(nowMs, this.#self, stall, out);
  }

  /** @param withdrawn the keys of changes that will not be stored */
  setNotes(nowMs: number, notes: readonly OwnNote[], withdrawn: readonly string[]): void {
    for (const note of notes) this.#own.set(nowMs, note);
    for (const key of withdrawn) this.#own.withdraw(nowMs, key);
  }

  /** Call with the size of each version that this node commits. */
  committed(nowMs: number, bytes: number): void {
    if (bytes >= largeVersionBytes) this.#calmFromMs = nowMs + aftermathMs;
  }

  message(nowMs: number, from: Address, message: BulletinMessage, out: StallEffect[]): void {
    if (this.#members.leaving || !this.#members.isPeer(from)) return;
    if (message.kind === "editions") return this.#board.compared(nowMs, from, message, out);
    for (const bulletin of message.bulletins) {
      const { origin, serial, stall, notes } = bulletin;
      const isValid = serial < maxSerial && sizeOfNotes(notes) <= maxNotesSize;
      if (!isValid || !this.#board.isNews(bulletin)) continue;
      if (origin === this.#self) {
        // A bulletin in this node's name that it has not written. It is overridden by a true one with a higher serial.
        this.#serial = Math.max(this.#serial, serial);
        this.#isChanged = true;
        continue;
      }
      this.#post(nowMs, from, bulletin, out);
      this.#record(nowMs, origin, stall, out);
    }
  }

  /** Call with each notice of the replica. */
  notice(nowMs: number, notice: Notice, out: StallEffect[]): void {
    if (notice.type === "renewed") this.#isChanged ||= this.#serial > 0;
    else if (notice.type === "member")
      this.#memberChanged(nowMs, notice.about, notice.state === "alive", out);
    else if (notice.type === "silence") {
      this.#board.setSilent(notice.about, notice.silence !== null);
      this.#memberChanged(nowMs, notice.about, notice.silence === null, out);
    } else if (notice.type === "forgotten") {
      this.#board.remove(notice.about);
      this.#board.setSilent(notice.about, false);
      this.#heard.discard(notice.about, out);
    }
  }

  tick(nowMs: number, out: StallEffect[]): void {
    if (this.#members.leaving) return;
    this.#own.decide(nowMs, this.#stalls.size > 0 || nowMs < this.#calmFromMs);
    const isDue = (this.#isChanged || this.#own.isChanged) && nowMs >= this.#notBeforeMs;
    if (isDue) this.#publish(nowMs, out);
    this.#heard.tick(nowMs, out);
    this.#board.tick(nowMs, out);
  }

  #memberChanged(nowMs: number, about: Address, isBack: boolean, out: StallEffect[]): void {
    if (about === this.#self) return;
    const known = this.#board.of(about);
    if (known !== undefined && known.epoch !== this.#members.identityOf(about)?.epoch) {
      this.#board.remove(about);
      this.#heard.take(nowMs, about, [], out);
    }
    const runs = this.#board.runs(about);
    const stall = runs ? (this.#board.of(about)?.stall ?? null) : null;
    this.#record(nowMs, about, stall, out);
    if (!isBack || !runs) return;
    this.#board.met(nowMs, about, out);
    if (stall !== null) this.#own.recall(nowMs, stall.sinceMs - behindMs);
  }

  #record(nowMs: number, about: Address, stall: Stall | null, out: StallEffect[]): void {
    const before = this.announcedBy(about);
    if (stall === null) this.#stalls.delete(about);
    else this.#stalls.set(about, stall);
    if (before !== null && stall === null) this.#calmFromMs = nowMs + aftermathMs;
    if (before === null && stall !== null) this.#own.recall(nowMs, stall.sinceMs - behindMs);
    if (before?.cause !== stall?.cause || before?.detail !== stall?.detail)
      out.push({ type: "stall", about });
  }

  #publish(nowMs: number, out: StallEffect[]): void {
    const { address: origin, epoch } = this.#members.identity;
    const notes = this.#own.take(nowMs);
    const stall = this.announcedBy(origin);
    const bulletin = { origin, epoch, serial: ++this.#serial, stall, notes };
    this.#isChanged = false;
    const share = sizeOfNotes(notes) / maxNotesSize;
    this.#notBeforeMs = nowMs + Math.max(pauseMs.least, share * pauseMs.most);
    this.#post(nowMs, null, bulletin, out);
  }

  #post(nowMs: number, from: Address | null, bulletin: Bulletin, out: StallEffect[]): void {
    const { actor } = this.#members.identityOf(bulletin.origin) ?? this.#members.identity;
    const notes = bulletin.notes.map((note) => ({ ...note, actor }));
    this.#board.post(nowMs, from, bulletin);
    this.#heard.take(nowMs, bulletin.origin, notes, out);
  }
}
