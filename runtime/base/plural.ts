/** Formats counts for messages that people read. */
import { groupDigits } from "../../core/base/group-digits.ts";

/** 1234567 → "1,234,567". */
export function formatCount(n: number): string {
  const [whole = "", fraction] = String(n).split(".");
  const grouped = groupDigits(whole);
  return fraction === undefined ? grouped : `${grouped}.${fraction}`;
}

/** "1 node", "2 nodes". */
export function plural(n: number, noun: string, many = `${noun}s`): string {
  return `${formatCount(n)} ${n === 1 ? noun : many}`;
}
