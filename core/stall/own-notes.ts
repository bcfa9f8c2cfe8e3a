/**
 * Chooses which changes of this node's own rows are announced as notes in its bulletin, the status message that members keep in
 * memory (ST03). A change needs a note if some member, such as a stalled one, may not store it soon. Readers there would otherwise
 * see the old row. A note's `version` is the version that stored the change, or null while this node has not stored it.
 */
import { maxNotesSize, type Note, sizeOfNotes } from "../wire/bulletin-messages.ts";
import { repeatMs } from "./port.ts";

export interface OwnNote extends Note {
  /** If a bulletin has no room for all notes, it takes those with the lowest rank. */
  readonly rank: number;
}

interface Entry {
  readonly note: OwnNote;
  readonly changedMs: number;
  /** Until when bulletins carry the note: -Infinity if it was never announced, Infinity while it is announced as not stored. */
  untilMs: number;
}

/** A healthy cluster has stored a change by then, and needs no note. */
export const announceAfterMs = 500;
/** Overflow policy: the oldest change is discarded, and members learn of it only when its row replicates. */
const maxEntries = 32_768;

const firstOf = (queue: ReadonlyMap<string, number>): number =>
  queue.values().next().value ?? Infinity;

export class OwnNotes {
  /** Whether `take` would return something new. */
  isChanged = false;
  /** Oldest change first. */
  readonly #entries = new Map<string, Entry>();
  /** When to decide on each changed key, earliest first. */
  readonly #undecided = new Map<string, number>();
  /** When each key that is not stored will have waited too long, earliest first. */
  readonly #unstored = new Map<string, number>();
  #isFailing = false;

  get dueMs(): number {
    return Math.min(firstOf(this.#undecided), firstOf(this.#unstored));
  }

  /** Call when a row changes, and again when it is stored. */
  set(nowMs: number, note: OwnNote): void {
    const { key } = note;
    const untilMs = this.#entries.get(key)?.untilMs ?? -Infinity;
    this.#entries.delete(key);
    const entry = { note, changedMs: nowMs, untilMs };
    this.#entries.set(key, entry);
    // Members prefer a note to their file, where the former note would hide this change.
    if (nowMs < untilMs && note.version !== null) this.#announce(nowMs, entry);
    if (!this.#undecided.has(key)) this.#undecided.set(key, nowMs + announceAfterMs);
    if (note.version !== null) this.#unstored.delete(key);
    else if (!this.#unstored.has(key)) this.#unstored.set(key, nowMs + announceAfterMs);
    if (this.#entries.size > maxEntries)
      this.withdraw(nowMs, this.#entries.keys().next().value as string);
  }

  /** Call when a change will not be stored. */
  withdraw(nowMs: number, key: string): void {
    this.isChanged ||= nowMs < (this.#entries.get(key)?.untilMs ?? -Infinity);
    this.#entries.delete(key);
    this.#undecided.delete(key);
    this.#unstored.delete(key);
  }

  /**
   * While the store fails, no change counts as stored. A full disk still takes some small writes, but may lack an earlier write of
   * the same row by a deputy (a member that writes for a stalled one), which then wins on all other nodes.
   */
  setFailing(nowMs: number, isFailing: boolean): void {
    if (isFailing === this.#isFailing) return;
    this.#isFailing = isFailing;
    for (const entry of this.#entries.values())
      if (nowMs < entry.untilMs) this.#announce(nowMs, entry);
  }

  /** Announces the changes that are due and need a note. @param mayBeLate whether some member may be slow to store any version */
  decide(nowMs: number, mayBeLate: boolean): void {
    for (const entry of this.#takeDue(nowMs, this.#unstored)) this.#announce(nowMs, entry);
    for (const entry of this.#takeDue(nowMs, this.#undecided)) {
      // Members that have the former note would otherwise go on showing it.
      const wasAnnounced = nowMs < entry.untilMs;
      if (mayBeLate || wasAnnounced) this.#announce(nowMs, entry);
    }
  }

  *#takeDue(nowMs: number, queue: Map<string, number>): Generator<Entry> {
    for (const [key, dueMs] of queue) {
      if (dueMs > nowMs) return;
      queue.delete(key);
      yield this.#entries.get(key) as Entry;
    }
  }

  /** Announces the changes since this time, which a stalled member may lack. */
  recall(nowMs: number, sinceMs: number): void {
    for (const entry of this.#entries.values()) {
      // When many members stall one after the other, one bulletin serves them all.
      const isOnItsWay = entry.untilMs - nowMs > repeatMs / 2;
      if (entry.changedMs >= sinceMs && !isOnItsWay) this.#announce(nowMs, entry);
    }
  }

  /** The notes of the next bulletin. */
  take(nowMs: number): Note[] {
    this.isChanged = false;
    let room = maxNotesSize;
    return [...this.#entries.values()]
      .filter(({ untilMs }) => nowMs < untilMs)
      .sort((a, b) => a.note.rank - b.note.rank || b.changedMs - a.changedMs)
      .map(({ note }) => (this.#isFailing ? { ...note, version: null } : note))
      .filter((note) => (room -= sizeOfNotes([note])) >= 0);
  }

  #announce(nowMs: number, entry: Entry): void {
    entry.untilMs = entry.note.version === null || this.#isFailing ? Infinity : nowMs + repeatMs;
    this.isChanged = true;
  }
}
