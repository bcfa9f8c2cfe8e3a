/**
 * Encodes and decodes agreement's messages, which are one kind on the channel `host`, and the rows of a voter's file. Fields are
 * written in the order given here, and a variant or a word as its position: add only at the end of such lists. Fields that older
 * releases lack are `trailing` (written after the message); fields added later still need a later trailer.
 */
import type { ActorId, Address } from "../base/ids.ts";
import { maxAddressBytes } from "../wire/limits.ts";
import { Reader } from "../wire/reader.ts";
import { WireError } from "../wire/wire-error.ts";
import { Writer } from "../wire/writer.ts";
import {
  type Carried,
  type Command,
  failure,
  type Failure,
  failureCodes,
  type Operation,
  type Owed,
  reasons,
  type Result,
  verbs,
  type VoterStatus,
} from "./commands.ts";
import type { Head } from "../wire/migration-messages.ts";
import { limits } from "./config.ts";
import type { AgreementMessage, Announcement } from "./messages.ts";
import type { Change, Entry, Group, Session, Position, VoterName } from "./state.ts";

/** The channel's version, and the kind. */
const header = Uint8Array.of(1, 32);
const maxRows = (2 * limits.stateBytes) / limits.rowBytes;

/** Counts the items of all lists together, which bounds the work of one message. */
class Input extends Reader {
  itemsLeft = maxRows;
  readonly trailers: [(() => void)[], (() => void)[]] = [[], []];
}

type Trailer = [Codec<unknown>, unknown][];

class Output extends Writer {
  readonly trailers: [Trailer, Trailer] = [[], []];
}

interface Codec<T> {
  /** Which trailer has the field, if any. */
  readonly trailer?: 0 | 1;
  write(w: Output, value: T): void;
  read(r: Input): T;
}
type Members<T> = { readonly [K in keyof Required<T>]: Codec<T[K]> };
type Variant<T, Tag extends keyof T, Name> = T extends unknown
  ? Name extends T[Tag]
    ? Omit<T, Tag>
    : never
  : never;

const whole: Codec<number> = { write: (w, n) => w.varint(n), read: (r) => r.varint() };
const text = (maxBytes: number): Codec<string> => ({
  write: (w, s) => w.string(s),
  read: (r) => r.string(maxBytes),
});
/** Copied, so that a small value does not keep a large message in memory. */
const value: Codec<Uint8Array> = {
  write: (w, b) => w.bytes(b),
  read: (r) => new Uint8Array(r.bytes(limits.valueBytes)),
};

const oneOf = <T>(words: readonly T[]): Codec<T> => ({
  write: (w, word) => w.u8(words.indexOf(word)),
  read(r) {
    const word = words[r.u8()];
    if (word === undefined) throw new WireError("unknown variant");
    return word;
  },
});
const flag = oneOf([false, true]);

const or = <T, const None>(codec: Codec<T>, none: None): Codec<T | None> => ({
  write(w, one) {
    flag.write(w, one !== none);
    if (one !== none) codec.write(w, one as T);
  },
  read: (r) => (flag.read(r) ? codec.read(r) : none),
});
const optional = <T>(codec: Codec<T>): Codec<T | undefined> => or(codec, undefined);

/** An optional field that is written after the whole message or row, where older releases do not look. */
const trailing = <T>(codec: Codec<T>, trailer: 0 | 1 = 0): Codec<T | undefined> => ({
  ...optional(codec),
  trailer,
});

function encode<T>(codec: Codec<T>, one: T, w = new Output()): Uint8Array {
  codec.write(w, one);
  const last = w.trailers.findLastIndex((all) => all.some(([, member]) => member !== undefined));
  for (const [its, member] of w.trailers.slice(0, last + 1).flat()) its.write(w, member);
  return w.finish();
}

function decode<T>(codec: Codec<T>, r: Input): T {
  const one = codec.read(r);
  for (const trailer of r.trailers) if (r.remaining > 0) for (const read of trailer) read();
  return one;
}

const list = <T>(codec: Codec<T>, most = maxRows): Codec<readonly T[]> => ({
  write(w, items) {
    w.varint(items.length);
    for (const item of items) codec.write(w, item);
  },
  read(r) {
    const length = r.count(1, Math.min(most, r.itemsLeft));
    r.itemsLeft -= length;
    return Array.from({ length }, () => codec.read(r));
  },
});

function record<T>(members: Members<T>): Codec<T> {
  const names = Object.keys(members) as (keyof T)[];
  return {
    write(w, object) {
      for (const name of names) {
        const { trailer } = members[name];
        if (trailer === undefined) members[name].write(w, object[name]);
        else w.trailers[trailer].push([members[name], object[name]]);
      }
    },
    read(r) {
      const object = {} as T;
      for (const name of names) {
        const { trailer } = members[name];
        if (trailer === undefined) object[name] = members[name].read(r);
        else
          r.trailers[trailer].push(() => {
            const member = members[name].read(r);
            if (member !== undefined) object[name] = member;
          });
      }
      return object;
    },
  };
}

function union<T, Tag extends keyof T>(
  tag: Tag,
  variants: { [Name in T[Tag] & string]: Members<Variant<T, Tag, Name>> },
): Codec<T> {
  const names = oneOf(Object.keys(variants) as T[Tag][]);
  const codecs = new Map<unknown, Codec<T>>(
    Object.entries(variants).map(([name, members]) => [name, record(members as Members<T>)]),
  );
  return {
    write(w, object) {
      names.write(w, object[tag]);
      codecs.get(object[tag])?.write(w, object);
    },
    read(r) {
      const name = names.read(r);
      const object = codecs.get(name)?.read(r) as T;
      object[tag] = name;
      return object;
    },
  };
}

const id = text(limits.idBytes);
const key = text(limits.keyBytes);
const flags = text(20);
const details = text(limits.sessionBytes);
const position = record<Position>({ term: whole, index: whole });
/** While a group changes, it has its old voters and its new ones. */
const voters = list(
  record<VoterName>({ id, address: text(maxAddressBytes) as Codec<Address> }),
  64,
);
const prefixes = list(key, limits.prefixes);
const group = record<Group>({
  id: whole,
  version: whole,
  voters,
  wanted: voters,
  prefixes,
  longestTtlMs: whole,
  origin: trailing(whole),
});
const entry = record<Entry>({
  key,
  value,
  flags,
  createIndex: whole,
  modifyIndex: whole,
  lockIndex: whole,
  session: id,
  token: whole,
});
const newSession = {
  id,
  node: details,
  ttlMs: whole,
  lockDelayMs: whole,
  deletesKeys: flag,
  details,
};
const session = record<Session>({ ...newSession, createIndex: whole });
const change = union<Change, "table">("table", {
  key: { name: key, value: or(entry, null) },
  session: { name: id, value: or(session, null) },
  delay: { name: key, value: or(whole, null) },
  group: { name: id, value: or(group, null) },
});

const [after, maxBytes] = [optional(whole), optional(whole)];
const operation = record<Operation>({
  verb: oneOf(verbs),
  key,
  value: optional(value),
  flags: optional(flags),
  index: optional(whole),
  session: optional(id),
});
const actor = id as Codec<ActorId>;
const head = record<Head>({ actor, version: whole });
const carried = trailing(
  record<Carried>({
    actor,
    heads: list(head, limits.carriedHeads),
    caughtUp: optional(record({ index: whole, corrected: list(head) })),
  }),
);
const command = union<Command, "op">("op", {
  get: { key, after, maxBytes },
  list: { key, after, maxBytes },
  sessions: { id: optional(id), node: optional(details), after, maxBytes },
  txn: { operations: list(operation, limits.operations), maxBytes, carried },
  create: { session: record(newSession) },
  renew: { id, carried },
  destroy: { id, carried },
  configure: { version: whole, wanted: voters, prefixes },
  status: {},
  inspect: { actors: trailing(list(actor, limits.carriedHeads)) },
  enlist: {},
  found: { group, delayMs: whole, keys: optional(list(entry)) },
  fence: { group: whole },
  delay: { delayMs: whole },
});

const status = record<VoterStatus>({
  id,
  isLeader: flag,
  fence: whole,
  delayMs: whole,
  term: whole,
  stamp: position,
  group: or(group, null),
  keys: whole,
  sessions: whole,
  bytes: whole,
  healthy: list(id),
  mirror: trailing(record({ group: whole, term: whole, index: whole })),
  voidIndex: trailing(whole),
  heads: trailing(list(head, limits.carriedHeads), 1),
});
const result = union<Result, "is">("is", {
  failure: { code: oneOf(failureCodes), why: details },
  keys: { index: whole, entries: list(entry) },
  conflict: { failed: list(record({ at: whole, reason: oneOf(reasons) })) },
  sessions: { index: whole, sessions: list(session) },
  status: { status },
  unchanged: {},
  owed: { index: whole, writes: list(record<Owed>({ actor, version: whole, isOpen: flag })) },
});

const envelope = { group: whole, term: whole, from: id, to: id };
const message = union<AgreementMessage, "kind">("kind", {
  preVote: { ...envelope, position },
  preVoteGranted: envelope,
  requestVote: { ...envelope, position },
  voteGranted: envelope,
  stale: envelope,
  timeoutNow: envelope,
  append: {
    ...envelope,
    round: whole,
    entries: list(record({ base: position, position, changes: list(change) })),
  },
  snapshot: { ...envelope, round: whole, position, at: whole, total: whole, rows: list(change) },
  ack: { ...envelope, round: whole, position, received: whole },
  who: { voter: trailing(record<Announcement>({ id, is: oneOf(["asking", "here", "taken"]) })) },
  leader: { group: whole, term: whole },
  request: { id: whole, command },
  reply: { id: whole, result },
});

export function encodeAgreement(one: AgreementMessage): Uint8Array {
  const w = new Output();
  w.raw(header);
  return encode(message, one, w);
}

/** Null for a message of another kind. @throws WireError if the bytes are malformed. */
export function decodeAgreement(bytes: Uint8Array): AgreementMessage | null {
  if (header.some((byte, i) => bytes[i] !== byte)) return null;
  if (bytes.length > 2 * limits.stateBytes) throw new WireError("the message is too long");
  return decode(message, new Input(bytes, header.length));
}

/** A command as another node would get it. A leader must not store from its own clients what no follower can read. */
export function asReceived(one: Command): Command | Failure {
  try {
    return decode(command, new Input(encode(command, one)));
  } catch (error) {
    return failure("invalid", `invalid request: ${(error as Error).message}`);
  }
}

export const encodeRow = (row: Change): Uint8Array => encode(change, row);

/** @throws WireError if the bytes are malformed. */
export const decodeRow = (bytes: Uint8Array): Change => decode(change, new Input(bytes));
