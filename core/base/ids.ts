/** Identifier types, branded so that one cannot be used in place of another. */
import { intern } from "./intern.ts";

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

/** Where a node can be reached, "host:port" in production, "n0" in the simulator. At most 255 bytes of UTF-8. */
export type Address = Branded<string, "Address">;

/** The id under which a node writes: 16 bytes, as 32 lower-case hex digits. A node that may have lost commits takes a new one. */
export type ActorId = Branded<string, "ActorId">;

/** A node's identity: 16 bytes, as 32 lower-case hex digits, stored with its data and lost only with its disk. */
export type NodeId = Branded<string, "NodeId">;

const hex32 = /^[0-9a-f]{32}$/;

export function isHexId(text: string): boolean {
  return hex32.test(text);
}

/** Returns `text` as an `Address`, without checking it. */
export function address(text: string): Address {
  return intern(text) as Address;
}

/** Returns `text` as an `ActorId`. @throws RangeError unless `text` is 32 lower-case hex digits. */
export function actorId(text: string): ActorId {
  if (!hex32.test(text))
    throw new RangeError(`actor id must be 32 hex digits, not ${JSON.stringify(text)}`);
  return intern(text) as ActorId;
}

/** Returns `text` as a `NodeId`. @throws RangeError unless `text` is 32 lower-case hex digits. */
export function nodeId(text: string): NodeId {
  if (!hex32.test(text))
    throw new RangeError(`node id must be 32 hex digits, not ${JSON.stringify(text)}`);
  return text as NodeId;
}

/** The half of a node id that outlasts rebuilds, by which a member is recognized at another address. */
export function stemOf(id: NodeId | null): string | undefined {
  return id?.slice(16);
}

/** The id of a node whose database is replaced by a snapshot. It differs, since the new file has made no promises. */
export function rebuiltNodeId(former: NodeId, fresh: NodeId): NodeId {
  return `${fresh.slice(0, 16)}${stemOf(former)}` as NodeId;
}

/** The order of actors everywhere: by code unit of the hex digits, which equals byte order. */
export function compareIds(a: string, b: string): -1 | 0 | 1 {
  return a < b ? -1 : a > b ? 1 : 0;
}
