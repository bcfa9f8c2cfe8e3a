/**
 * DNS messages (RFC 1035, and RFC 6891 for EDNS). dns-packet reads queries and encodes records. It does not compress
 * names, so a reply is put together here from encoded records, each with a pointer as its name.
 */
import { isIP, isIPv4 } from "node:net";
import dnsPacket, { type Answer, type OptAnswer } from "dns-packet";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";

export const rcodes = {
  ok: 0,
  formatError: 1,
  serverFailure: 2,
  noSuchName: 3,
  notImplemented: 4,
  refused: 5,
  badVersion: 16,
} as const;

const headerBytes = 12;
const pointerBytes = 2;
/** A pointer has 14 bits. */
const maxPointed = 0x3fff;
/** A record's type, class, TTL and length; then an SRV record's priority, weight and port. */
const fixedBytes = 10;
const srvTargetAt = fixedBytes + 6;
const srvType = 33;
const minUdpBytes = 512;
const maxUdpBytes = 65_000;
const maxTcpBytes = 65_535;
/** A query has one question and at most a few options. Reading a longer one only costs time. */
export const maxQueryBytes = 4096;

export interface Query {
  /** The header and the question as they were sent, so that the name comes back as it was spelled. */
  readonly head: Buffer;
  /** In lower case, without the final dot. */
  readonly name: string;
  readonly type: string;
  readonly hasEdns: boolean;
  readonly isTcp: boolean;
  readonly maxReplyBytes: number;
  /** Not `ok` if the query cannot be answered. */
  readonly rcode: number;
}

/** A record without its name. */
export type RecordData = Buffer;

export interface Answered {
  readonly data: RecordData;
  /** For an SRV or NS record: its target's address, which is added if there is room. */
  readonly glue?: RecordData | null;
  /** The target, if its address has yet to be looked up. */
  readonly target?: string;
  /** For a CNAME record: its target, which is the name of the answers that follow it. */
  readonly alias?: string;
}

export interface Reply {
  readonly rcode: number;
  /** The CNAME records that lead to the name which the rest is about. */
  readonly aliases?: readonly Answered[];
  /** Read only as far as the packet has room. */
  readonly answers?: Iterable<Answered>;
  /** A whole record, sent if there are no answers. */
  readonly soa?: Buffer;
}

export function encodeRecord(record: Answer): Buffer {
  return dnsPacket.encode({ answers: [record] }).subarray(headerBytes);
}

export function recordData(type: string, ttl: number, data: unknown): RecordData {
  // The root's name is one byte.
  return encodeRecord({ name: ".", type, ttl, data } as Answer).subarray(1);
}

export function aliasTo(host: string, ttl: number): Answered {
  return { data: recordData("CNAME", ttl, host), alias: host.toLowerCase() };
}

/** An A or AAAA record; null if the text is not an IP address. */
export function addressData(ip: string, ttl: number): RecordData | null {
  if (isIPv4(ip)) return ipv4Data(ip, ttl);
  if (isIP(ip) === 0 || ip.includes("%")) return null;
  // The URL parser writes an embedded IPv4 address in hex.
  const data = recordData("AAAA", ttl, new URL(`http://[${ip}]`).hostname.slice(1, -1));
  const [, mapped] = /^0{20}ffff(.*)/.exec(hexOf(data)) ?? [];
  return mapped === undefined ? data : ipv4Data(ipOf(mapped), ttl);
}

/** Written by hand, because a large service has one for each instance, and the encoder takes many times as long. */
export function ipv4Data(ip: string, ttl: number): RecordData {
  // The type A, the class IN, room for the TTL, and the length.
  const data = Buffer.from([0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...ip.split(".").map(Number)]);
  data.writeUInt32BE(ttl, 4);
  return data;
}

/** A host's A and AAAA records, by type. As in Consul, the addresses tagged `lan_ipv4` and `lan_ipv6` take precedence. */
export function addressesOf(
  host: string,
  tagged: (tag: string) => string | undefined,
  ttl: number,
): Map<string, RecordData> {
  const byType = new Map<string, RecordData>();
  for (const ip of [host, tagged("lan_ipv4"), tagged("lan_ipv6")]) {
    const data = addressData(ip ?? "", ttl);
    if (data !== null) byType.set(hexOf(data).length === 8 ? "A" : "AAAA", data);
  }
  return byType;
}

export function hexOf(address: RecordData): string {
  return address.toString("hex", fixedBytes);
}

export function ipOf(hex: string): string {
  return hex.length === 8 ? Buffer.from(hex, "hex").join(".") : hex.replace(/(.{4})(?!$)/g, "$1:");
}

/** Null if the message gets no reply: it has no header, or is itself a reply. */
export function readQuery(message: Buffer, isTcp: boolean): Query | null {
  if (message.length < headerBytes || (message.readUInt8(2) & 0x80) !== 0) return null;
  const packet =
    message.length > maxQueryBytes ? null : unlessThrown(() => dnsPacket.decode(message), null);
  const options = (packet?.additionals ?? []).filter((one): one is OptAnswer => one.type === "OPT");
  const [edns] = options;
  const hasEdns = edns !== undefined;
  const failed = (rcode: number): Query => {
    const head = message.subarray(0, headerBytes);
    return { head, name: "", type: "", hasEdns, isTcp, maxReplyBytes: minUdpBytes, rcode };
  };
  if ((message.readUInt8(2) & 0x78) !== 0) return failed(rcodes.notImplemented);
  if (packet === null || message.readUInt16BE(4) !== 1) return failed(rcodes.formatError);
  let end = headerBytes;
  let labels = 0;
  for (; (message[end] ?? 0) !== 0; labels++) {
    // The only question has nothing to point to.
    if (message.readUInt8(end) > 63) return failed(rcodes.formatError);
    end += message.readUInt8(end) + 1;
  }
  const [question] = packet.questions ?? [];
  if (question === undefined || options.length > 1) return failed(rcodes.formatError);
  const type: string = question.type;
  const isServed = /^(?:IN|ANY)$/.test(question.class ?? "") && type !== "AXFR" && type !== "IXFR";
  const offered = Math.min(maxUdpBytes, Math.max(minUdpBytes, edns?.udpPayloadSize ?? 0));
  const name = question.name.toLowerCase();
  return {
    head: message.subarray(0, end + 5),
    // A label that holds a dot is not the two labels that it looks like.
    name: name.split(".").length === labels ? name : "",
    type,
    hasEdns,
    isTcp,
    maxReplyBytes: isTcp ? maxTcpBytes : offered,
    rcode: (edns?.ednsVersion ?? 0) > 0 ? rcodes.badVersion : isServed ? rcodes.ok : rcodes.refused,
  };
}

const scratch = Buffer.allocUnsafe(maxTcpBytes);
/** Version 0, for queries of up to `maxQueryBytes`. The sixth byte takes the high bits of the rcode. */
const optRecord = Buffer.from([0, 0, 41, maxQueryBytes >> 8, 0, 0, 0, 0, 0, 0, 0]);

/**
 * Fills the packet with answers. If some are left, TC tells a UDP client to ask again over TCP. There nothing larger is possible,
 * and resolvers take TC for a failure. Glue is optional, so it never sets TC (RFC 2181, 9).
 */
export function writeReply(
  query: Query,
  { rcode, aliases = [], answers = [], soa }: Reply,
): Buffer {
  const room = query.maxReplyBytes - (query.hasEdns ? optRecord.length : 0);
  let at = query.head.copy(scratch);
  const add = (nameAt: number, data: RecordData): boolean => {
    if (at + pointerBytes + data.length > room) return false;
    scratch.set(data, scratch.writeUInt16BE(0xc000 | nameAt, at));
    at += pointerBytes + data.length;
    return true;
  };
  const glues = new Map<RecordData, number>();
  let [answered, authorities, additionals, isCut] = [0, 0, 0, false];
  let ownerAt = headerBytes;
  for (const { data, glue, alias } of aliases.length === 0 ? answers : joined(aliases, answers)) {
    const targetAt =
      at + pointerBytes + (data.readUInt16BE(0) === srvType ? srvTargetAt : fixedBytes);
    isCut = !add(ownerAt, data);
    if (isCut) break;
    if (alias !== undefined) ownerAt = at - data.length + fixedBytes;
    answered++;
    if (glue && !glues.has(glue) && targetAt <= maxPointed) glues.set(glue, targetAt);
  }
  if (answered === aliases.length && soa !== undefined && at + soa.length <= room) {
    at += soa.copy(scratch, at);
    authorities++;
  }
  for (const [glue, targetAt] of glues) if (add(targetAt, glue)) additionals++;
  if (query.hasEdns) {
    optRecord.copy(scratch, at);
    scratch[at + 5] = rcode >> 4;
    at += optRecord.length;
    additionals++;
  }
  const isAuthoritative = rcode === rcodes.ok || soa !== undefined;
  // The opcode and RD come back as they were sent.
  scratch[2] =
    0x80 |
    (query.head.readUInt8(2) & 0x79) |
    (isAuthoritative ? 4 : 0) |
    (isCut && !query.isTcp ? 2 : 0);
  scratch[3] = rcode & 0xf;
  scratch.writeUInt16BE(query.head.length > headerBytes ? 1 : 0, 4);
  scratch.writeUInt16BE(answered, 6);
  scratch.writeUInt16BE(authorities, 8);
  scratch.writeUInt16BE(additionals, 10);
  return Buffer.from(scratch.subarray(0, at));
}

export function* joined(...parts: Iterable<Answered>[]): Generator<Answered> {
  for (const part of parts) yield* part;
}

export function isTruncated(reply: Buffer): boolean {
  return (reply.readUInt8(2) & 2) !== 0;
}
