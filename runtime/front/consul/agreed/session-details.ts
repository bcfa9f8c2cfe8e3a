/** The fields of a Consul session that the voters do not interpret, and store as one JSON text: its name, TTL and checks. */
import type { Session } from "../../../../core/agreement/state.ts";
import { parseDuration } from "../../../engine/catalog/definitions/fields.ts";

/** The fields as the client gave them, and as answers show them. */
export interface Details {
  readonly Name: string;
  readonly TTL: string;
  readonly NodeChecks: readonly string[];
  readonly ServiceChecks: readonly { readonly ID: string; readonly Namespace: "" }[] | null;
  readonly Checks?: readonly string[];
}

/** The sessions of Patina's own locks may have none stored. */
export function detailsOf({ details, ttlMs }: Session): Details {
  if (details !== "") return JSON.parse(details) as Details;
  return { Name: "", TTL: `${ttlMs / 1000}s`, NodeChecks: [], ServiceChecks: null };
}

export function checksOf({ NodeChecks, ServiceChecks, Checks = [] }: Details): string[] {
  return [...NodeChecks, ...Checks, ...(ServiceChecks ?? []).map(({ ID }) => ID)];
}

/** Whether the session has checks but no TTL. No client renews it, yet it must end with its node, so the node renews it. */
export const isRenewedByNode = (details: Details): boolean =>
  !parseDuration(details.TTL) && checksOf(details).length > 0;
