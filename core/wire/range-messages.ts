/** The messages by which nodes share out the numbers of sequences (`core/sequence`). An answer repeats the `id`. */
import type { Address } from "../base/ids.ts";
import type { Interval } from "../base/interval-set.ts";
import { maxAddressBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

const fieldsOf = {
  /** Asks for a loan of at least `count` numbers. `mayClaim` tells the leader to claim some if it has too few. */
  borrow: { id: "number", from: "number", max: "number", count: "number", mayClaim: "flag" },
  lent: { id: "number", ranges: "ranges", granted: "ranges" },
  /** Asks for a vote on unowned ranges. `hash` covers the voters and the `absent`. `roster` lists the voters if hashes differed. */
  claim: {
    id: "number",
    hash: "number",
    isPoll: "flag",
    ranges: "ranges",
    absent: "addresses",
    roster: "addresses",
    term: "number",
    granted: "ranges",
  },
  vote: {
    id: "number",
    hash: "number",
    isGranted: "flag",
    isWitness: "flag",
    granted: "ranges",
    roster: "addresses",
    term: "number",
    /** The absent nodes that cannot be witnesses (voters of the last won claim), as far as the voter knows. */
    excused: "addresses",
    /** How many witnesses there may be, including absent and forgotten ones. */
    witnesses: "number",
    /** The absent addresses whose nodes are in the roster under another address. */
    vacated: "addresses",
  },
  won: { id: "number", hash: "number", term: "number" },
  /** Asks the leader to claim an empty range, which makes the running nodes the witnesses. */
  renew: {},
  /** The sender is stopping, and is no witness any more. `id` is its last vote whose outcome it has not heard, or 0. */
  resign: { term: "number", pending: "addresses", granted: "ranges", id: "number" },
} as const;

interface Types {
  number: number;
  flag: boolean;
  ranges: readonly Interval[];
  addresses: readonly Address[];
}

type Fields = typeof fieldsOf;
export type RangeMessage<Kind extends keyof Fields = keyof Fields> = {
  [K in Kind]: { readonly kind: K } & {
    readonly [F in keyof Fields[K]]: Types[Fields[K][F] & keyof Types];
  };
}[Kind];

/** Kinds and fields are identified on the wire by their order in `fieldsOf`, so only append. */
const kinds = Object.keys(fieldsOf) as (keyof Fields)[];
const maxItems = 65_536;

const codecs: {
  [T in keyof Types]: { write(w: Writer, value: Types[T]): void; read(r: Reader): Types[T] };
} = {
  number: { write: (w, n) => w.varint(n), read: (r) => r.varint() },
  flag: { write: (w, flag) => w.u8(Number(flag)), read: (r) => r.u8() === 1 },
  ranges: {
    write(w, ranges) {
      for (const n of [ranges.length, ...ranges.flat()]) w.varint(n);
    },
    read: (r) =>
      r.list(2, maxItems, () => {
        const [from, to] = [r.varint(), r.varint()];
        if (from < 1 || to < from) throw new WireError("invalid range of numbers");
        return [from, to];
      }),
  },
  addresses: {
    write(w, addresses) {
      w.list(addresses, (address) => w.string(address));
    },
    read: (r) => r.list(1, maxItems, () => r.string(maxAddressBytes) as Address),
  },
};

export function writeRangeMessage(w: Writer, message: RangeMessage): void {
  w.u8(kinds.indexOf(message.kind));
  for (const [name, type] of Object.entries<keyof Types>(fieldsOf[message.kind]))
    codecs[type].write(w, message[name as never]);
}

/** Null for a kind that is not known here. @throws WireError */
export function readRangeMessage(r: Reader): RangeMessage | null {
  const kind = kinds[r.u8()];
  if (kind === undefined) return null;
  const fields = Object.entries<keyof Types>(fieldsOf[kind]);
  const values = fields.map(([name, type]) => [name, codecs[type].read(r)]);
  const message = { kind, ...Object.fromEntries(values) } as RangeMessage;
  if (message.kind === "borrow" && Math.min(message.from, message.count) < 1)
    throw new WireError("invalid request for numbers");
  return message;
}
