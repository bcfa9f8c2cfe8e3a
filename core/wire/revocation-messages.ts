/** Encodes revocations, which shut a host out of the cluster, and the messages that spread them (`core/revoke`). */
import type { ActorId } from "../base/ids.ts";
import type { VersionRange } from "../node/store.ts";
import { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import { Writer } from "./writer.ts";

/** What an operator signs. */
export interface Statement {
  readonly name: string;
  /** 0: only the host's connections are refused. From 1 on, its versions outside `kept` are void (cancelled) too. */
  readonly generation: number;
  readonly atMs: number;
  /** The mark (short id) of the one region whose regional versions `kept` covers. */
  readonly region: string;
  /** The host's actors, for nodes that lack their credentials. */
  readonly actors: readonly ActorId[];
  readonly kept: readonly VersionRange[];
}

export interface Revocation extends Statement {
  readonly proof: Uint8Array;
}

/** `differs`: the peer has other revocations, and needs the asker's. `tainted`: it holds void versions. */
const verdicts = ["differs", "tainted", "clean"] as const;

export type RevocationMessage =
  | {
      readonly kind: "ask";
      readonly digest: string;
      /** A name whose versions the answer should list, or "". */
      readonly about: string;
      /** Empty, or all that the sender has. */
      readonly revocations: readonly Revocation[];
    }
  | {
      readonly kind: "answer";
      /** `digest` and `about` repeat those of the question. */
      readonly digest: string;
      readonly about: string;
      readonly verdict: (typeof verdicts)[number];
      readonly era: number;
      readonly held: readonly VersionRange[];
    };

const channelVersion = 1;
const kinds = { ask: 40, answer: 41 };
const maxTextBytes = 256;
export const maxProofBytes = 32 * 1024;
/** All revocations travel in one message. A usual one takes about a kilobyte. */
export const maxRevocationBytes = 4 * 1024 * 1024;

function readList<T>(r: Reader, read: () => T): T[] {
  return r.list(4, maxRevocationBytes / 16, read);
}

function writeVersions(w: Writer, ranges: readonly VersionRange[]): void {
  w.list(ranges, ({ actor, from, to }) => {
    w.id(actor);
    w.varint(from);
    w.varint(to);
  });
}

function readVersions(r: Reader): VersionRange[] {
  return readList(r, () => {
    const [actor, from, to] = [r.id() as ActorId, r.varint(), r.varint()];
    if (from < 1 || from > to || to > 2 ** 48) throw new WireError("range out of bounds");
    return { actor, from, to };
  });
}

export function encodeStatement(statement: Statement): Uint8Array {
  const w = new Writer();
  w.string(statement.name);
  w.varint(statement.generation);
  w.varint(statement.atMs);
  w.string(statement.region);
  w.list(statement.actors, (actor) => w.id(actor));
  writeVersions(w, statement.kept);
  return w.finish();
}

/** @throws WireError */
export function decodeStatement(bytes: Uint8Array): Statement {
  const r = new Reader(bytes);
  return {
    name: r.string(maxTextBytes),
    generation: r.varint(),
    atMs: r.varint(),
    region: r.string(maxTextBytes),
    actors: readList(r, () => r.id() as ActorId),
    kept: readVersions(r),
  };
}

export function encodeRevocationMessage(message: RevocationMessage): Uint8Array {
  const w = new Writer();
  w.u8(channelVersion);
  w.u8(kinds[message.kind]);
  w.string(message.digest);
  w.string(message.about);
  if (message.kind === "ask") {
    w.list(message.revocations, (one) => {
      w.bytes(encodeStatement(one));
      w.bytes(one.proof);
    });
  } else {
    w.u8(verdicts.indexOf(message.verdict));
    w.varint(message.era);
    writeVersions(w, message.held);
  }
  return w.finish();
}

/** Null for the channel's other messages. @throws WireError */
export function decodeRevocationMessage(bytes: Uint8Array): RevocationMessage | null {
  const [version, kind] = bytes;
  if (version !== channelVersion || (kind !== kinds.ask && kind !== kinds.answer)) return null;
  if (bytes.length > 2 * maxRevocationBytes) throw new WireError("too many revocations");
  const r = new Reader(bytes, 2);
  const head = { digest: r.string(maxTextBytes), about: r.string(maxTextBytes) };
  if (kind === kinds.answer) {
    const verdict = verdicts[r.u8()] ?? "tainted";
    return { kind: "answer", ...head, verdict, era: r.varint(), held: readVersions(r) };
  }
  const revocations = readList(r, () => ({
    ...decodeStatement(r.bytes(maxRevocationBytes)),
    proof: Uint8Array.from(r.bytes(maxProofBytes)),
  }));
  return { kind: "ask", ...head, revocations };
}
