/** Identifies a client by its API token, and gives the token's rights as a `Principal`. */
import { timingSafeEqual } from "node:crypto";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { expiryMsOf } from "../config/lifetime.ts";
import type { TokenConfig } from "../config/node-config.ts";
import { hashToken } from "./token.ts";
import type { TokenUses } from "./token-uses.ts";
import { type KeyPrefixes, keyPrefixesOf } from "./key-prefixes.ts";

/** Names of tables, folded to lower case; "*" is every table except internal ones. */
export type TableSet = ReadonlySet<string>;

export interface Principal {
  /** The token's name; null if the API is open and needs no token. */
  readonly name: string | null;
  readonly read: TableSet;
  readonly write: TableSet;
  /** Whether the token may do everything, including access to internal tables. */
  readonly admin: boolean;
  readonly keys?: KeyPrefixes | undefined;
  readonly limit?: WriteLimit | undefined;
}

/** Limits on the versions that a token writes through one node; Infinity where there is none. */
export interface WriteLimit {
  readonly token: string;
  readonly maxBytes: number;
  readonly bytesPerSec: number;
}

export const everything: TableSet = new Set(["*"]);

/** The principal of every caller when no tokens are configured. */
const anyone: Principal = { name: null, read: everything, write: everything, admin: true };

/** The principal of a caller admitted without a token, for example by file permissions. */
export const operator: Principal = { ...anyone, name: null };

interface Known {
  readonly hash: Buffer;
  readonly principal: Principal;
  /** Infinity if it does not expire. */
  readonly expiryMs: number;
  /** When this process last accepted it; 0 if it has not. */
  usedMs: number;
}

export class Authenticator {
  #known = new Map<string, Known>();
  /** The entries of `#known`, by their principals. */
  #current: ReadonlyMap<Principal, Known> = new Map();
  #configured: readonly TokenConfig[] = [];
  readonly #mayBeOpen: boolean;

  /** @param mayBeOpen if there are no tokens: true allows everything to everybody, false allows nothing. */
  constructor(tokens: readonly TokenConfig[], mayBeOpen: boolean) {
    this.#mayBeOpen = mayBeOpen;
    this.reload(tokens);
  }

  get open(): boolean {
    return this.#mayBeOpen && this.#known.size === 0;
  }

  /** The tokens that are not revoked. Some may have expired. */
  get configured(): readonly TokenConfig[] {
    return this.#configured;
  }

  /** Replaces the tokens. Any token that is not listed is revoked. */
  reload(tokens: readonly TokenConfig[]): void {
    this.#configured = tokens;
    this.#known = new Map(
      Array.from(
        Map.groupBy(tokens, ({ hash }) => hash),
        ([hash, same]) => {
          const principal = {
            ...same.map(principalOf).reduce(commonRights),
            keys: keyPrefixesOf(same),
            limit: limitOf(same),
          };
          const expiryMs = Math.min(...same.map(expiryMsOf));
          const usedMs = this.#known.get(hash)?.usedMs ?? 0;
          return [hash, { hash: Buffer.from(hash), principal, expiryMs, usedMs }] as const;
        },
      ),
    );
    this.#current = new Map(this.#known.values().map((known) => [known.principal, known]));
  }

  /** The times at which tokens expire, past ones included. */
  get expiriesMs(): number[] {
    return Array.from(this.#known.values(), ({ expiryMs }) => expiryMs).filter(Number.isFinite);
  }

  get uses(): TokenUses {
    const used = this.#known.entries().filter(([, { usedMs }]) => usedMs > 0);
    return Object.fromEntries(used.map(([hash, { usedMs }]) => [hash, usedMs]));
  }

  /** For a token that was refused. @returns null unless it has expired. */
  whyExpired(hash: string): string | null {
    const known = this.#known.get(hash);
    if (known === undefined || known.expiryMs > Date.now()) return null;
    return `the token ${known.principal.name} expired at ${new Date(known.expiryMs).toISOString()}`;
  }

  /** Whether a principal that was authenticated earlier is still valid. */
  isCurrent(principal: Principal): boolean {
    if (principal === operator) return true;
    return this.open ? principal === anyone : this.#use(this.#current.get(principal)) !== null;
  }

  /** For a caller that has proved to hold the token with this hash. @returns null if it is unknown or has expired. */
  byHash(hash: string): Principal | null {
    return this.open ? anyone : this.#use(this.#known.get(hash));
  }

  /** @returns null if the token is missing, unknown or has expired. */
  authenticate(token: string | null): Principal | null {
    if (this.open) return anyone;
    if (token === null) return null;
    const hash = hashToken(token);
    const known = this.#known.get(hash);
    // The map lookup leaks timing about the hashes, but an attacker cannot choose a hash.
    return known !== undefined && timingSafeEqual(known.hash, Buffer.from(hash))
      ? this.#use(known)
      : null;
  }

  #use(known: Known | undefined): Principal | null {
    const nowMs = Date.now();
    if (known === undefined || known.expiryMs <= nowMs) return null;
    known.usedMs = nowMs;
    return known.principal;
  }
}

function principalOf({ name, read, write, admin }: TokenConfig): Principal {
  return { name, read: tableSet(read), write: tableSet(write), admin };
}

/** The strictest limits among the entries of one token. */
function limitOf(same: readonly TokenConfig[]): WriteLimit | undefined {
  const maxBytes = Math.min(...same.map((one) => one.max_write ?? Infinity));
  const bytesPerSec = Math.min(...same.map((one) => one.write_rate ?? Infinity));
  if (maxBytes === Infinity && bytesPerSec === Infinity) return undefined;
  return { token: (same[0] as TokenConfig).name, maxBytes, bytesPerSec };
}

/** The rights that both principals have. A token whose hash is listed twice gets only those. */
function commonRights(a: Principal, b: Principal): Principal {
  if (a.admin || b.admin) return a.admin ? b : a;
  const common = (x: TableSet, y: TableSet): TableSet =>
    new Set([...x, ...y].filter((table) => holds(x, table) && holds(y, table)));
  return { ...b, read: common(a.read, b.read), write: common(a.write, b.write) };
}

function tableSet(names: readonly string[]): TableSet {
  return new Set(names.map(foldCase));
}

export function holds(set: TableSet, table: string): boolean {
  return set.has("*") || set.has(foldCase(table));
}
