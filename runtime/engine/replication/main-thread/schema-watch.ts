/**
 * Reports which nodes have a different schema, and how it differs. Schema files are rolled out node by node, so a table
 * or column that only some nodes have is logged as info while nodes keep changing, and as a warning once they stop. Any
 * other difference, such as a column's type, is a warning at once: a reload neither causes nor fixes it.
 */
import {
  contradictions,
  describeDifference,
  isPartOf,
  type SchemaDifference,
  schemaDifferences,
  tablesOf,
} from "../../../../core/schema/schema-difference.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { uniqueDifferences, uniqueIndex } from "../unique-differences.ts";

export interface SchemaWatchOptions {
  /** Statements of this node's replicated tables and their UNIQUE indexes. */
  own(): readonly string[];
  /** A peer's statements; null if it does not answer. */
  ask(peer: string): Promise<readonly string[] | null>;
  /** Prompts a peer to compare schemas too. */
  hint(peer: string): void;
  /** This node's address. */
  self(): string;
  /** All alive or suspect members except this node. */
  peers(): readonly string[];
  nameOf(peer: string): string;
  /** Whether the peer is alive or suspect. */
  isHere(peer: string): boolean;
  /** Whether the peer has only just appeared. A difference then does not mean that it changed its schema. */
  isNew(peer: string): boolean;
  log(level: "info" | "warn", message: string, fields: object): void;
}

const pollEveryMs = 2000;
/** Differences that last less than this are not logged. */
const logAfterMs = 5000;
/** A rollout is stuck if no node has changed its schema for this long. */
const stuckAfterMs = 600_000;
/** Digests also reveal that a peer's schema changed again, but in a large cluster only after minutes. */
const askAgainMs = 30_000;
const asksAtOnce = 16;
/** Peers to compare even if their hash matches, once UNIQUE indexes (which the hash does not cover) may differ. */
const maxCompared = 64;
/** The maximum number of items in one line of the log or the status. */
const maxListed = 12;

const faultHint =
  "this passes if a node is still applying a schema change, which can take minutes for a large table; if the nodes were created from different schema files, a reload does not correct it: on each node with the wrong schema, install the right schema files, move the database away and restart; the node then copies the data from its peers";
const rolloutHint = "put the same schema files on all nodes and reload";

interface Other {
  /** Whether its hash matches. Only UNIQUE indexes can differ then, and it counts as different only if they do. */
  readonly alike: boolean;
  readonly sinceMs: number;
  askedMs: number;
  /** How the peer's schema differs. Undefined if it was not asked yet; null if it did not answer. */
  differences: readonly SchemaDifference[] | null | undefined;
  /** Those of its tables that this node lacks, or of which it lacks a column. */
  ahead?: readonly TableSchema[];
}

export class SchemaWatch {
  readonly #options: SchemaWatchOptions;
  readonly #others = new Map<string, Other>();
  /** The differences logged so far, with their level. Cleared when no peer differs. */
  readonly #logged = new Map<string, "info" | "warn">();
  /** When a node was last seen to change its schema. */
  #lastChangeMs = -Infinity;
  /** Whether all peers have been compared since a difference in UNIQUE indexes was first suspected. */
  #hasComparedAll = false;
  #timer: NodeJS.Timeout | null = null;

  constructor(options: SchemaWatchOptions) {
    this.#options = options;
  }

  /** One line per kind of difference: which nodes, and what differs. */
  get lines(): readonly string[] {
    return this.#groups(Infinity).map(({ what, nodes }) => `${listed(nodes)}: ${what}`);
  }

  /** The number of peers whose schema differs, also during a rollout. */
  get peers(): number {
    let count = 0;
    for (const [peer, other] of this.#others) {
      if (differs(other) && this.#options.isHere(peer)) count++;
    }
    return count;
  }

  /** Why this node must not take these tables: a running peer has defined one of the new tables or columns in another way (SC27). */
  whyContradicted(statements: readonly string[]): string | null {
    for (const [peer, { ahead = [], differences }] of this.#others) {
      if (ahead.length === 0 || !this.#options.isHere(peer)) continue;
      const lacking = differences?.filter(isOnlyThere) ?? [];
      const found = contradictions(tablesOf(statements), ahead).filter((contradiction) =>
        lacking.some((one) => isPartOf(contradiction, one)),
      );
      if (found.length === 0) continue;
      const name = this.#options.nameOf(peer);
      return `${name} has another definition (${listed(found.map(describeDifference), "; ")}), so the same writes would give different rows: use the files of ${name}, and then make the change with patina schema apply`;
    }
    return null;
  }

  /** A digest showed a peer's schema hash. `hash` is null if it matches this node's. */
  heard(nowMs: number, peer: string, hash: string | null): void {
    const before = this.#others.get(peer);
    if (hash === null) {
      const uniques = before?.differences?.filter(({ what }) => what === uniqueIndex) ?? [];
      if (before === undefined) return;
      if (uniques.length > 0) {
        this.#others.set(peer, { ...before, alike: true, differences: uniques });
        return;
      }
      this.discard(nowMs, peer);
      // The hash does not cover UNIQUE indexes, so a pending comparison must continue.
      if (before.differences === undefined || before.askedMs === -Infinity)
        this.compare(peer, nowMs);
      return;
    }
    const isKnown = before !== undefined && differs(before);
    if (isKnown || !this.#options.isNew(peer)) this.#lastChangeMs = nowMs;
    const sinceMs = before?.sinceMs ?? nowMs;
    this.#others.set(peer, { sinceMs, askedMs: -Infinity, differences: undefined, alike: false });
    this.#schedulePoll();
  }

  /** Asks a peer for its schema, even if its hash matches. */
  compare(peer: string, nowMs = performance.now()): void {
    if (!this.#options.isHere(peer)) return;
    const known = this.#others.get(peer);
    if (known !== undefined) {
      known.askedMs = -Infinity;
      return;
    }
    const asked = { askedMs: -Infinity, differences: undefined, alike: true };
    this.#others.set(peer, { sinceMs: nowMs, ...asked });
    this.#schedulePoll();
  }

  /**
   * Compares with the two peers whose addresses are next to this node's, in a ring. If any two nodes differ, then so do
   * two neighbours. So a cluster whose nodes agree sends two schemas for each member.
   */
  compareNeighbours(nowMs: number): void {
    this.#hasComparedAll = false;
    const self = this.#options.self();
    const ring = [self, ...this.#options.peers()].sort();
    const at = ring.indexOf(self);
    for (const peer of [ring.at(at - 1), ring[(at + 1) % ring.length]])
      if (peer !== undefined && peer !== self) this.compare(peer, nowMs);
  }

  /** Compares with the remaining peers, or with a random sample of them in a large cluster. */
  #compareAll(nowMs: number): void {
    if (this.#hasComparedAll) return;
    this.#hasComparedAll = true;
    const peers = this.#options.peers().filter((peer) => !this.#others.has(peer));
    for (let left = Math.min(maxCompared, peers.length); left > 0; left--) {
      const [peer] = peers.splice(Math.floor(Math.random() * peers.length), 1);
      if (peer !== undefined) this.compare(peer, nowMs);
    }
  }

  /** Call when the peer has the same schema, or has left for good. */
  discard(nowMs: number, peer: string): void {
    if (!this.#others.delete(peer)) return;
    this.#lastChangeMs = nowMs;
    this.#logIfResolved();
  }

  /** Call when this node's schema has changed. */
  ownChanged(nowMs: number): void {
    this.#lastChangeMs = nowMs;
    for (const other of this.#others.values()) {
      other.askedMs = -Infinity;
      other.differences = undefined;
    }
    this.compareNeighbours(nowMs);
    this.#schedulePoll();
  }

  #schedulePoll(): void {
    if (this.#timer !== null || this.#others.size === 0) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      void this.poll(performance.now()).then(() => this.#schedulePoll());
    }, pollEveryMs);
    this.#timer.unref();
  }

  /** Runs every few seconds while any peer differs. */
  async poll(nowMs: number): Promise<void> {
    const due = [...this.#others]
      .filter(([peer, other]) => isDue(nowMs, other) && this.#options.isHere(peer))
      .sort(([, a], [, b]) => a.askedMs - b.askedMs)
      .slice(0, asksAtOnce);
    await Promise.all(due.map(([peer, other]) => this.#ask(nowMs, peer, other)));
    if (this.#others.size === 0) this.#hasComparedAll = false;
    // A log line names all nodes with the same difference, so wait until each has been asked.
    const isAsked = ([peer, { differences }]: [string, Other]): boolean =>
      differences !== undefined || !this.#options.isHere(peer);
    if (![...this.#others].every(isAsked)) return;
    for (const group of this.#groups(nowMs - logAfterMs)) this.#logGroup(nowMs, group);
    this.#logIfResolved();
  }

  async #ask(nowMs: number, peer: string, other: Other): Promise<void> {
    other.askedMs = nowMs;
    const theirs = await this.#options.ask(peer);
    // The entry may have been removed or replaced meanwhile.
    if (this.#others.get(peer) !== other) return;
    // A schema changed meanwhile, so this answer may be stale. The next poll asks again.
    if (other.askedMs !== nowMs) return;
    if (theirs === null) {
      if (other.alike) this.#compareAll(nowMs);
      if (!other.alike) other.differences ??= null;
      else if (other.differences === undefined) this.#others.delete(peer);
      return;
    }
    const own = this.#options.own();
    const uniques = uniqueDifferences(own, theirs);
    if (uniques.length > 0 && !other.differences?.length) {
      this.#options.hint(peer);
      this.#compareAll(nowMs);
    }
    if (other.alike) {
      this.#heardUniques(nowMs, peer, other, uniques);
      return;
    }
    const same = other.differences?.length === 0;
    const tables = tablesOf(theirs);
    other.differences = [...schemaDifferences(tablesOf(own), tables), ...uniques];
    const lacking = new Set(other.differences.filter(isOnlyThere).map(({ table }) => table));
    other.ahead = tables.filter(({ name }) => lacking.has(name));
    if (same !== (other.differences.length === 0)) this.#lastChangeMs = nowMs;
  }

  #heardUniques(
    nowMs: number,
    peer: string,
    other: Other,
    uniques: readonly SchemaDifference[],
  ): void {
    const isNews = other.differences === undefined;
    other.differences = uniques;
    if (uniques.length === 0) {
      this.#others.delete(peer);
      if (!isNews) this.#lastChangeMs = nowMs;
    } else if (isNews && !this.#options.isNew(peer)) this.#lastChangeMs = nowMs;
  }

  #logGroup(nowMs: number, { what, nodes, fault }: Group): void {
    const still = fault === false && nowMs - this.#lastChangeMs >= stuckAfterMs;
    const level = fault === true || still ? "warn" : "info";
    const before = this.#logged.get(what);
    if (before === level || before === "warn") return;
    if (this.#logged.size >= 64) this.#logged.clear();
    this.#logged.set(what, level);
    const message =
      fault === true
        ? "nodes have different schemas and may return different rows"
        : still
          ? "nodes have different schemas, and the rollout seems to be stuck"
          : "nodes have different schemas, which is normal during a rollout of schema files";
    const hint = fault === true ? faultHint : rolloutHint;
    const shown = nodes.slice(0, maxListed);
    this.#options.log(level, message, { nodes: shown, differences: what, hint });
  }

  /** Logs the end of the reported differences, once no peer differs. */
  #logIfResolved(): void {
    if (this.#logged.size === 0) return;
    for (const other of this.#others.values()) if (differs(other)) return;
    this.#logged.clear();
    this.#options.log("info", "nodes have the same schema again", {});
  }

  /** The reachable peers that have differed at least since `sinceMs`, grouped by their differences. */
  #groups(sinceMs: number): Group[] {
    const groups = new Map<string, Group>();
    for (const [peer, other] of this.#others) {
      const { differences } = other;
      // Hashes can differ for equal schemas, such as with tables in another order.
      if (differences === undefined || differences?.length === 0) continue;
      if (other.sinceMs > sinceMs || !this.#options.isHere(peer)) continue;
      const what =
        differences === null
          ? "the details are unknown, because it has not sent them"
          : listed(differences.map(describeDifference), "; ");
      const fault = differences === null ? null : differences.some(({ lasting }) => lasting);
      const group = groups.get(what) ?? { what, nodes: [], fault };
      group.nodes.push(this.#options.nameOf(peer));
      groups.set(what, group);
    }
    for (const { nodes } of groups.values()) nodes.sort();
    return [...groups.values()];
  }
}

interface Group {
  readonly what: string;
  readonly nodes: string[];
  /** Whether the difference is one that a reload cannot fix; null if unknown. */
  readonly fault: boolean | null;
}

function differs({ alike, differences }: Other): boolean {
  return differences === undefined ? !alike : differences?.length !== 0;
}

function isOnlyThere({ what, here }: SchemaDifference): boolean {
  return here === null && (what === "table" || what === "column");
}

function isDue(nowMs: number, { askedMs, differences }: Other): boolean {
  return nowMs - askedMs >= (differences?.length === 0 ? stuckAfterMs : askAgainMs);
}

function listed(all: readonly string[], between = ", "): string {
  const more = all.length - maxListed;
  const shown = all.slice(0, maxListed).join(between);
  return more > 0 ? `${shown}${between}${more} more` : shown;
}
