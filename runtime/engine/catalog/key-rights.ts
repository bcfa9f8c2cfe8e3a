/** Checks an API token's rights to keys, locks and sessions. A right to `catalog_keys` covers all, and alone allows SQL access. */
import type { Session } from "../../../core/agreement/state.ts";
import type { Principal } from "../rights/authenticator.ts";
import { covers, type KeyPrefixes, lockPath } from "../rights/key-prefixes.ts";
import { ServiceError } from "../service/node-service.ts";
import { may, requireRead, requireWrite } from "./rights.ts";

type Right = "read" | "write";

export function prefixesOf(principal: Principal, right: keyof KeyPrefixes): readonly string[] {
  const hasAll = may(principal, right === "read" ? right : "write", "catalog_keys");
  return hasAll ? [""] : (principal.keys?.[right] ?? []);
}

export function readable<T extends { readonly key: string }>(
  principal: Principal,
  all: readonly T[],
): T[] {
  const prefixes = prefixesOf(principal, "read");
  return all.filter(({ key }) => covers(prefixes, key));
}

/** The right to a key extends to all keys that begin with it, so this also checks a recursive delete. @throws ServiceError */
export function requireKeyRight(principal: Principal, right: Right, key: string): void {
  if (covers(prefixesOf(principal, right), key)) return;
  if (!isLimited(principal))
    (right === "read" ? requireRead : requireWrite)(principal, "catalog_keys");
  throw denied(
    principal,
    `${right} key ${JSON.stringify(key)}`,
    `add a prefix of it to the token's ${right}_keys`,
  );
}

/** Refuses a listing of which the token could see nothing. @throws ServiceError */
export function requireListing(principal: Principal, prefix: string): void {
  if (!prefixesOf(principal, "read").some((one) => one.startsWith(prefix)))
    requireKeyRight(principal, "read", prefix);
}

/** @param name null for a session, which any key or lock that the token may take allows @throws ServiceError */
export function requireLock(principal: Principal, name: string | null): void {
  const prefixes = prefixesOf(principal, "lock");
  if (name === null ? prefixes.length > 0 : covers(prefixes, lockPath(name))) return;
  if (!isLimited(principal)) requireWrite(principal, "catalog_keys");
  if (name === null) throw denied(principal, "hold sessions", "give it locks or write_keys");
  throw denied(principal, `take lock ${JSON.stringify(name)}`, "add it to the token's locks");
}

/** Whether the token has rights by prefix or by lock. */
export function isLimited(principal: Principal): boolean {
  return principal.keys !== undefined;
}

/** Records the owning token in a session's `details`. Voters treat these as opaque, so voters of any release preserve it. */
export function ownedBy({ name }: Principal, details: object): string {
  return JSON.stringify({ ...details, Owner: name ?? undefined });
}

export function mayUseSession(principal: Principal, right: Right, { details }: Session): boolean {
  if (may(principal, right, "catalog_keys")) return true;
  return details !== "" && (JSON.parse(details) as { Owner?: string }).Owner === principal.name;
}

/**
 * A session's id is no secret: whoever may read a key sees its holder's. The owner never changes, so it can be checked ahead.
 * @throws ServiceError
 */
export async function requireOwnSession(
  principal: Principal,
  find: () => Promise<readonly Session[]>,
): Promise<void> {
  if (may(principal, "write", "catalog_keys")) return;
  requireLock(principal, null);
  if (!(await find()).every((session) => mayUseSession(principal, "write", session)))
    throw foreignSession(principal);
}

export function foreignSession(principal: Principal): ServiceError {
  return denied(principal, "use another token's session", "use the token that created it");
}

function denied({ name }: Principal, what: string, hint: string): ServiceError {
  return new ServiceError("forbidden", `the token ${name} may not ${what}`, { hint });
}
