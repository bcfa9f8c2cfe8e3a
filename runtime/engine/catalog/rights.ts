/** Checks an API token's rights for requests to the service catalog. It needs the same rights to the tables as for SQL. */
import { holds, type Principal } from "../rights/authenticator.ts";
import { ServiceError } from "../service/node-service.ts";
import type { Definitions } from "./own/definitions.ts";

export type CatalogTable =
  `catalog_${"nodes" | "instances" | "checks" | "keys" | "removals" | "registrations"}`;

export function may(principal: Principal, right: "read" | "write", table: CatalogTable): boolean {
  return principal.admin || holds(principal[right], table);
}

/** @throws ServiceError */
export function requireRead(principal: Principal, ...tables: readonly CatalogTable[]): void {
  requireRight(principal, "read", tables);
}

/** @throws ServiceError */
export function requireWrite(principal: Principal, ...tables: readonly CatalogTable[]): void {
  requireRight(principal, "write", tables);
}

function requireRight(
  principal: Principal,
  right: "read" | "write",
  tables: readonly CatalogTable[],
): void {
  const missing = tables.find((table) => !may(principal, right, table));
  if (missing === undefined) return;
  throw new ServiceError("forbidden", `the token ${principal.name} may not ${right} ${missing}`, {
    hint: `add ${missing} to the token's ${right} list`,
  });
}

/**
 * A check that probes makes the node call an address, so it needs more than a check that only takes heartbeats.
 * @throws ServiceError
 */
export function requireRegister(principal: Principal, { instances, checks }: Definitions): void {
  if (instances.length > 0) requireWrite(principal, "catalog_instances");
  if (checks.length > 0) requireWrite(principal, "catalog_checks");
  if (checks.some(({ probe }) => "intervalMs" in probe))
    requireWrite(principal, "catalog_registrations");
}
