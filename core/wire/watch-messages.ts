/** The messages of the fast failure detector (`core/watch`). All are datagrams, sent like those of membership. */
import { type Address, address } from "../base/ids.ts";
import { intern } from "../base/intern.ts";
import { memoize } from "../base/memoize.ts";
import { maxNameLength } from "../swim/identity.ts";
import { beginMessage, type Decoded, decodeMessage, decoderTable } from "./envelope.ts";
import { messageKinds } from "./kinds.ts";
import { maxAddressBytes, maxDatagramBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** What may be silent: one member, by its address, or all members of a region. */
export type Subject = `${"host" | "region"} ${string}`;

// During an outage every packet is looked up by its subjects, so each is built only once.
export const hostSubject = memoize((member) => intern<Subject>(`host ${member}`));
export const regionSubject = memoize((name) => intern<Subject>(`region ${name}`));

export function isRegion(subject: Subject): boolean {
  return subject.startsWith("region ");
}

/** The host's address, or the region's name. */
export const nameOf: (subject: Subject) => string = memoize((subject) =>
  intern(subject.slice(subject.indexOf(" ") + 1)),
);

export interface Finding {
  readonly subject: Subject;
  /** The member that has answered for the subject; null if the subject is silent. */
  readonly answered: Address | null;
}

export interface FailureReport {
  readonly subject: Subject;
  readonly watcher: Address;
  readonly witness: Address;
  /** Rises with each failure report that the watcher sends, repetitions included. */
  readonly serial: number;
  /** How long the subject counts as silent unless the failure report is repeated. 0: it answers again. */
  readonly leaseMs: number;
}

export type WatchMessage =
  | { readonly kind: "heartbeat" }
  | { readonly kind: "inquiry"; readonly subjects: readonly Subject[] }
  | { readonly kind: "findings"; readonly findings: readonly Finding[] }
  | { readonly kind: "verdicts"; readonly failureReports: readonly FailureReport[] };

export function isWatchMessage(bytes: Uint8Array): boolean {
  const kind = bytes[1] ?? 0;
  return kind >= messageKinds.heartbeat && kind <= messageKinds.verdicts;
}

const writer = new Writer(2048);
const records = new Writer(2048);
/** The envelope, and the number of records. */
const headBytes = 4;

beginMessage(writer, "heartbeat");
const heartbeat = writer.finish();

/** A long list takes several datagrams, each a message of its own. */
export function encodeWatch(message: WatchMessage, datagramBytes: number): Uint8Array[] {
  const pack = <Item>(items: readonly Item[], write: (w: Writer, item: Item) => void) =>
    packRecords(message.kind, items, write, datagramBytes - headBytes);
  switch (message.kind) {
    case "heartbeat":
      return [heartbeat];
    case "inquiry":
      return pack(message.subjects, writeSubject);
    case "findings":
      return pack(message.findings, writeFinding);
    case "verdicts":
      return pack(message.failureReports, writeFailureReport);
  }
}

function packRecords<Item>(
  kind: WatchMessage["kind"],
  items: readonly Item[],
  write: (w: Writer, item: Item) => void,
  roomBytes: number,
): Uint8Array[] {
  const datagrams: Uint8Array[] = [];
  let next = 0;
  do {
    const first = next;
    records.reset();
    for (; next < items.length; next++) {
      const mark = records.length;
      const start = records.beginRecord();
      write(records, items[next] as Item);
      records.endRecord(start);
      if (records.length <= roomBytes || next === first) continue;
      records.rewind(mark);
      break;
    }
    beginMessage(writer, kind);
    writer.varint(next - first);
    writer.append(records);
    datagrams.push(writer.finish());
  } while (next < items.length);
  return datagrams;
}

function writeSubject(w: Writer, subject: Subject): void {
  w.u8(isRegion(subject) ? 1 : 0);
  w.string(nameOf(subject));
}

function writeFinding(w: Writer, { subject, answered }: Finding): void {
  writeSubject(w, subject);
  w.string(answered ?? "");
}

function writeFailureReport(w: Writer, failureReport: FailureReport): void {
  writeSubject(w, failureReport.subject);
  w.string(failureReport.watcher);
  w.string(failureReport.witness);
  w.varint(failureReport.serial);
  w.u16(failureReport.leaseMs);
}

function readRecords<Item>(r: Reader, read: (r: Reader) => Item): Item[] {
  const items: Item[] = [];
  for (let left = r.count(3, maxDatagramBytes); left > 0; left--) {
    const outer = r.enter(maxDatagramBytes);
    items.push(read(r));
    r.leave(outer);
  }
  return items;
}

const addressOf = memoize(address);

function readAddress(r: Reader): Address {
  return addressOf(r.string(maxAddressBytes));
}

function readSubject(r: Reader): Subject {
  const scope = r.u8();
  if (scope > 1) throw new WireError("a subject is a host or a region");
  return scope === 1
    ? regionSubject(r.string(maxNameLength))
    : hostSubject(r.string(maxAddressBytes));
}

function readFinding(r: Reader): Finding {
  return { subject: readSubject(r), answered: readAddress(r) || null };
}

function readFailureReport(r: Reader): FailureReport {
  return {
    subject: readSubject(r),
    watcher: readAddress(r),
    witness: readAddress(r),
    serial: r.varint(),
    leaseMs: r.u16(),
  };
}

const decoders = decoderTable<WatchMessage>({
  heartbeat: () => ({ kind: "heartbeat" }),
  inquiry: (r) => ({ kind: "inquiry", subjects: readRecords(r, readSubject) }),
  findings: (r) => ({ kind: "findings", findings: readRecords(r, readFinding) }),
  verdicts: (r) => ({ kind: "verdicts", failureReports: readRecords(r, readFailureReport) }),
});

export function decodeWatch(bytes: Uint8Array): Decoded<WatchMessage> {
  return decodeMessage(bytes, decoders, maxDatagramBytes);
}
