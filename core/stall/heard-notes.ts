/**
 * While a database is stalled, members announce their changed catalog rows (notes) in bulletins, from memory. This class keeps
 * the notes heard, so that readers here see those rows until this node's database file has them (ST04, `DESIGN.md`).
 */
import type { ActorId, Address } from "../base/ids.ts";
import { maxNotesSize, type Note, sizeOfNotes } from "../wire/bulletin-messages.ts";
import type { Head } from "../wire/migration-messages.ts";
import type { StallEffect } from "./port.ts";
import { settleMs } from "./stall.ts";

type Heard = Note & { readonly actor: ActorId };

const sweepMs = 500;
/** The size limit for one member's notes. Overflow policy: the oldest notes are dropped, and the file's rows show again. */
const maxSize = 4 * maxNotesSize;

export class HeardNotes {
  dueMs = Infinity;
  readonly #holds: (head: Head) => boolean;
  /** By origin and key, oldest first. */
  readonly #notes = new Map<Address, Map<string, Heard>>();
  /** When this node's store should have caught up after its own stall. Until then, even notes of stored versions are kept. */
  #settledMs = -Infinity;

  constructor(holds: (head: Head) => boolean) {
    this.#holds = holds;
  }

  /**
   * A stalled node keeps all notes: their rows may have been written by a deputy (another member), in a version that no note
   * names.
   */
  setStalled(nowMs: number, isStalled: boolean): void {
    this.dueMs = this.#settledMs = isStalled ? Infinity : nowMs + settleMs;
  }

  /** Call with the notes of each new bulletin, and with none when its origin has started again. */
  take(nowMs: number, origin: Address, notes: readonly Heard[], out: StallEffect[]): void {
    const kept = new Map<string, Heard>();
    // A null version means that the origin has not stored the row. If the new bulletin omits that note, it gets the version
    // 0, which every node holds, so the note expires.
    for (const [key, note] of this.#notes.get(origin) ?? [])
      kept.set(key, { ...note, version: note.version ?? 0 });
    for (const note of notes) {
      kept.delete(note.key);
      kept.set(note.key, note);
    }
    let excess = sizeOfNotes([...kept.values()]) - maxSize;
    for (const [key, note] of kept) {
      if (excess <= 0 && !this.#isInFile(nowMs, note)) continue;
      excess -= sizeOfNotes([note]);
      kept.delete(key);
    }
    this.#replace(origin, kept, out);
    if (kept.size > 0 && nowMs >= this.#settledMs)
      this.dueMs = Math.min(this.dueMs, nowMs + sweepMs);
  }

  discard(origin: Address, out: StallEffect[]): void {
    this.#replace(origin, new Map(), out);
  }

  tick(nowMs: number, out: StallEffect[]): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Infinity;
    for (const [origin, notes] of this.#notes) {
      const kept = new Map(notes.entries().filter(([, note]) => !this.#isInFile(nowMs, note)));
      if (kept.size < notes.size) this.#replace(origin, kept, out);
      if (kept.values().some(({ version }) => version !== null)) this.dueMs = nowMs + sweepMs;
    }
  }

  #isInFile(nowMs: number, { actor, version }: Heard): boolean {
    return version !== null && nowMs >= this.#settledMs && this.#holds({ actor, version });
  }

  #replace(about: Address, notes: Map<string, Heard>, out: StallEffect[]): void {
    if (notes.size > 0) this.#notes.set(about, notes);
    else if (!this.#notes.delete(about)) return;
    const values = new Map(notes.values().map(({ key, value }) => [key, value]));
    out.push({ type: "notes", about, values });
  }
}
