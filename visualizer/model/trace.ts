/**
 * The in-memory form of a trace. Each column has one slot per event, 35 bytes in total, and side tables hold what is rare or
 * irregular. Plain data throughout, so that a worker can hand it over without copying.
 */
import { countBefore } from "../../core/base/bisect.ts";
import { countUpTo } from "./count-up-to.ts";
import { Kind, type PlaneName, planeNames } from "./kinds.ts";

export interface TraceHeader {
  readonly trace: number;
  readonly source: "sim" | "live";
  readonly seed: string | null;
  readonly scenario: string | null;
  /** The resolved scenario of a simulated run. */
  readonly options: Readonly<Record<string, unknown>>;
  readonly schema: readonly string[];
  /** What a user's module supplied: `parts` such as clients and properties, or the nodes' whole `protocol`. */
  readonly module: "none" | "parts" | "protocol";
}

export interface NodeInfo {
  readonly n: number;
  readonly name: string;
  readonly region: string;
  /** How fast its timers run, if they drift. */
  readonly timerRate?: number;
  /** False for a gap in the numbering: no event mentions the node. */
  readonly known: boolean;
}

export interface ActorInfo {
  readonly id: string;
  /** The node that writes under this actor id, −1 if the trace never says. */
  readonly node: number;
}

/** A message kind on a plane (class of messages). `plane` indexes `planeNames`; −1 for a plane that is not known. */
export interface Label {
  readonly plane: number;
  readonly msg: string;
}

/** Where reading stopped before the end of the file, and why. */
export interface Problem {
  readonly kind: "damaged" | "truncated";
  /** Counted from 1. */
  readonly line: number;
  readonly byte: number;
  readonly why: string;
}

/**
 * A trace as parallel arrays, indexed by event number. What a column holds depends on the event's kind, as below. The names are
 * those of the trace format (`m` is a message id), and a side index is a line's number in `side`. Where two numbers share `aux`,
 * they are packed by `packPair`.
 *
 * | kind | node | peer | label | value | ref | aux |
 * | --- | --- | --- | --- | --- | --- | --- |
 * | send | n | to | label | bytes | first recv or drop, −1 in flight | m |
 * | recv | n | from | label | bytes | send, −1 unknown | m |
 * | drop | n (sender) | to | label | index in `dropReasons`, −1 | send, −1 | m |
 * | member | n | about | state | incarnation | | epoch |
 * | commit | n | actor | | version | version id | |
 * | apply | n | actor | index in `viaNames` | version | version id | won, lost |
 * | buffer | n | actor | | version | version id | have, of |
 * | need | n | actor | | from | | to |
 * | state | n | living rows | 1: versions wait | hash id | state ordinal | held, gaps |
 * | snapshot | n | from | | | side index | |
 * | silent, cleared | n | about | | | side index | |
 * | call, answer | n | | | status of an answer | side index | id |
 * | others | n or −1 | | | | side index | |
 */
export interface Trace {
  readonly header: TraceHeader;
  readonly count: number;
  /** Microseconds since the run began; never decreases. */
  readonly t: Float64Array<ArrayBuffer>;
  readonly kind: Uint8Array<ArrayBuffer>;
  readonly node: Int32Array<ArrayBuffer>;
  readonly peer: Int32Array<ArrayBuffer>;
  readonly label: Uint16Array<ArrayBuffer>;
  readonly value: Int32Array<ArrayBuffer>;
  readonly ref: Int32Array<ArrayBuffer>;
  readonly aux: Float64Array<ArrayBuffer>;

  readonly labels: readonly Label[];
  /** By node number. */
  readonly nodes: readonly NodeInfo[];
  readonly actors: readonly ActorInfo[];
  readonly hashes: readonly string[];
  /** Whole lines of the events that columns do not hold. */
  readonly side: SideLines;
  /** For a module's protocol: by send event, the side index of its line, which has the message. */
  readonly sendLines: ReadonlyMap<number, number>;
  readonly versions: VersionTable;
  readonly heads: HeadChanges;
  readonly rows: RowTable;

  readonly unknownKinds: readonly (readonly [kind: string, count: number])[];
  readonly problem: Problem | null;
  /** The last line is an `end`: the run was finished. */
  readonly ended: boolean;
}

/** `offsets[i]` to `offsets[i + 1]` are the bytes of line i. */
export interface SideLines {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly offsets: Int32Array<ArrayBuffer>;
}

/** One slot per version, in order of first mention in the trace. */
export interface VersionTable {
  readonly count: number;
  readonly actor: Int32Array<ArrayBuffer>;
  readonly number: Int32Array<ArrayBuffer>;
  /** Index of its commit event, −1 if the trace does not have it. */
  readonly commit: Int32Array<ArrayBuffer>;
  /** Side index of the commit line; −1 if there is none. */
  readonly side: Int32Array<ArrayBuffer>;
  /** Timestamp: milliseconds and counter. */
  readonly ms: Float64Array<ArrayBuffer>;
  readonly counter: Uint16Array<ArrayBuffer>;
  /** The version's position, from 0, when all are sorted by timestamp and actor. In a conflict, the higher rank wins. */
  readonly rank: Int32Array<ArrayBuffer>;
}

/** The heads (highest version of each actor) of each `state` event, by ordinal, as changes from the node's previous state. */
export interface HeadChanges {
  readonly offsets: Int32Array<ArrayBuffer>;
  readonly actor: Int32Array<ArrayBuffer>;
  readonly version: Int32Array<ArrayBuffer>;
}

export interface TracedTable {
  readonly name: string;
  /** Columns seen in writes, in the order of first appearance. */
  readonly columns: readonly string[];
}

/** Rows ever written, and their writes: `writeStart[r]` to `writeStart[r + 1]` are those of row r. */
export interface RowTable {
  readonly count: number;
  readonly tables: readonly TracedTable[];
  readonly table: Int32Array<ArrayBuffer>;
  /** Primary key as its JSON text, by row. */
  readonly key: readonly string[];
  readonly writeStart: Int32Array<ArrayBuffer>;
  readonly writeVersion: Int32Array<ArrayBuffer>;
  /** By write: its causal length, which is odd for an insert or update, and even for a delete. */
  readonly writeLength: Int32Array<ArrayBuffer>;
  /** By write: whose insert of the row it applies to, as an index in `inserters`. */
  readonly writeSlot: Int32Array<ArrayBuffer>;
  /** The actors that have inserted named generations (CR36). The first is "", for the common slot of unnamed inserts. */
  readonly inserters: readonly string[];
  /** Which entry of the commit's `changes` it is; −1 if the commit is a census (list of live rows) that ends this generation. */
  readonly writeChange: Int32Array<ArrayBuffer>;
  /** `cellStart[w]` to `cellStart[w + 1]`: the columns (index in the table's `columns`) of write w. */
  readonly cellStart: Int32Array<ArrayBuffer>;
  readonly cellColumn: Int32Array<ArrayBuffer>;
}

const pairBase = 2 ** 26;

/** Two counts below 2^26 in one double; larger ones are clamped. */
export function packPair(a: number, b: number): number {
  return Math.min(a, pairBase - 1) * pairBase + Math.min(b, pairBase - 1);
}

export function pairFirst(packed: number): number {
  return Math.floor(packed / pairBase);
}

export function pairSecond(packed: number): number {
  return packed % pairBase;
}

const decoder = new TextDecoder();

/** Parses a side line (one that was kept whole). This cannot fail, because the line was validated when it was read. */
export function sideObject(trace: Trace, index: number): Readonly<Record<string, unknown>> {
  const { bytes, offsets } = trace.side;
  const text = decoder.decode(bytes.subarray(offsets[index], offsets[index + 1]));
  return JSON.parse(text) as Record<string, unknown>;
}

/** The first event at or after `t`; `count` if there is none. */
export function firstAt(trace: Trace, t: number): number {
  return countBefore(trace.t.subarray(0, trace.count), (time) => time < t);
}

/** The last event at or before `t`; −1 if there is none. */
export function lastAt(trace: Trace, t: number): number {
  return countUpTo(trace.t, t) - 1;
}

/** Microseconds of the last event; 0 for an empty trace. */
export function endTime(trace: Trace): number {
  return trace.count === 0 ? 0 : (trace.t[trace.count - 1] as number);
}

export function isMessage(kind: number): boolean {
  return kind === Kind.send || kind === Kind.recv || kind === Kind.drop;
}

export function planeOf(trace: Trace, event: number): PlaneName | null {
  return planeNames[trace.labels[trace.label[event] as number]?.plane ?? -1] ?? null;
}

/** The name of an actor's node, or the beginning of its id if the trace does not have that node. */
export function actorName(trace: Trace, id: string): string {
  const node = trace.actors.find((actor) => actor.id === id)?.node ?? -1;
  return node < 0 ? id.slice(0, 6) : nodeName(trace, node);
}

export function nodeName(trace: Trace, n: number): string {
  return trace.nodes[n]?.name ?? `n${n}`;
}
