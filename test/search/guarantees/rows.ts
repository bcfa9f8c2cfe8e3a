/** All rows, in the order of `docs/promises.md`. */
import type { Row } from "./row.ts";
import { applicationRows } from "./rows-application.ts";
import { diskRows } from "./rows-disk.ts";
import { locksRows } from "./rows-locks.ts";
import { readsRows } from "./rows-reads.ts";

function place({ guarantee }: Row): number {
  return 100 * "GSL".indexOf(guarantee.charAt(0)) + Number(guarantee.slice(1));
}

export const rows: readonly Row[] = [
  ...applicationRows,
  ...diskRows,
  ...locksRows,
  ...readsRows,
].sort((a, b) => place(a) - place(b));
