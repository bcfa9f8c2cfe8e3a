/** All rows, in the order of `docs/promises.md`. */
import type { Row } from "./row.ts";
import { convergenceRows } from "./rows-convergence.ts";
import { durabilityRows } from "./rows-durability.ts";
import { locksRows } from "./rows-locks.ts";
import { protectionRows } from "./rows-protection.ts";
import { readsRows } from "./rows-reads.ts";
import { recoveryRows } from "./rows-recovery.ts";
import { revertsRows } from "./rows-reverts.ts";
import { schemaRows } from "./rows-schema.ts";
import { sickHostsRows } from "./rows-sick-hosts.ts";

function place({ guarantee }: Row): number {
  return 100 * "GSL".indexOf(guarantee.charAt(0)) + Number(guarantee.slice(1));
}

export const rows: readonly Row[] = [
  ...convergenceRows,
  ...durabilityRows,
  ...locksRows,
  ...protectionRows,
  ...readsRows,
  ...recoveryRows,
  ...revertsRows,
  ...schemaRows,
  ...sickHostsRows,
].sort((a, b) => place(a) - place(b));
