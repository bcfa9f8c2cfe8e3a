/**
 * Looks up the credentials (certificates tied to actors) of all actors that a node has ever met, or the name records that have
 * replaced them (`credential-owner.ts`). Most belong to hosts that are gone, so nothing is parsed here, and each index is built
 * when it is first needed.
 */
import type { ActorId } from "../../../core/base/ids.ts";
import { nodePrefixOf } from "../../../core/node/region.ts";
import { isNameRecord, nameIn, ownerOf } from "./credential-owner.ts";

/** The length of a packed row's key (1 byte), and that of its credential (2). */
const headBytes = 3;

export class CredentialIndex {
  readonly #clusterId: number;
  readonly #packed: Buffer;
  /** Where each credential's row begins in `#packed`, or its bytes if it was added later. */
  readonly #byKey = new Map<string, number | Uint8Array>();
  /** The ids of each name's keys. The names are in lower case, and a name record adds no key. */
  #keysOfNames: Map<string, string[]> | null = null;
  /** Node names, by the prefix that a node's ordinary and regional actor ids share. */
  #owners: Map<string, string> | null = null;

  /** @param packed the database's rows, from `packedCredentials` */
  constructor(clusterId: number, packed: Uint8Array) {
    this.#clusterId = clusterId;
    // A copy, since the array may be part of a much larger message.
    this.#packed = Buffer.from(packed);
    for (let at = 0; at < packed.length; at = this.#endOf(at))
      if (!isNameRecord(packed, this.#keyEndOf(at))) this.#byKey.set(this.#keyAt(at), at);
  }

  /** The number of credentials. */
  get size(): number {
    return this.#byKey.size;
  }

  keyIds(): Iterable<string> {
    return this.#byKey.keys();
  }

  get(keyId: string): Uint8Array | undefined {
    const found = this.#byKey.get(keyId);
    return typeof found === "number" ? this.#bytesAt(found) : found;
  }

  set(keyId: string, bytes: Uint8Array): void {
    if (this.#keysOfNames !== null && !this.#byKey.has(keyId)) this.#indexName(keyId, bytes);
    if (this.#owners !== null) this.#indexOwner(bytes);
    this.#byKey.set(keyId, bytes);
  }

  /** The ids of a name's keys; undefined if the name is unknown. Ignores case, as DNS does. */
  keysOf(name: string): readonly string[] | undefined {
    if (this.#keysOfNames === null) {
      this.#keysOfNames = new Map();
      this.#forEach((key, bytes) => this.#indexName(key, bytes));
    }
    return this.#keysOfNames.get(name.toLowerCase());
  }

  nameOf(actor: ActorId): string | undefined {
    if (this.#owners === null) {
      this.#owners = new Map();
      this.#forEach((_key, bytes) => this.#indexOwner(bytes));
    }
    return this.#owners.get(nodePrefixOf(actor));
  }

  #indexName(key: string, bytes: Uint8Array): void {
    const name = nameIn(bytes)?.toLowerCase();
    if (name === undefined) return;
    const keys = this.#keysOfNames?.get(name) ?? [];
    this.#keysOfNames?.set(name, isNameRecord(bytes) ? keys : keys.concat(key));
  }

  #indexOwner(bytes: Uint8Array): void {
    const owner = ownerOf(this.#clusterId, bytes);
    if (owner !== null) this.#owners?.set(nodePrefixOf(owner.actor), owner.name);
  }

  #forEach(take: (key: string, bytes: Uint8Array) => void): void {
    for (let at = 0; at < this.#packed.length; at = this.#endOf(at))
      if (isNameRecord(this.#packed, this.#keyEndOf(at))) take(this.#keyAt(at), this.#bytesAt(at));
    for (const keyId of this.#byKey.keys()) take(keyId, this.get(keyId) as Uint8Array);
  }

  #keyEndOf(at: number): number {
    return at + headBytes + this.#packed.readUInt8(at);
  }

  #endOf(at: number): number {
    return this.#keyEndOf(at) + this.#packed.readUInt16BE(at + 1);
  }

  #keyAt(at: number): string {
    return this.#packed.toString("hex", at + headBytes, this.#keyEndOf(at));
  }

  #bytesAt(at: number): Uint8Array {
    return this.#packed.subarray(this.#keyEndOf(at), this.#endOf(at));
  }
}
