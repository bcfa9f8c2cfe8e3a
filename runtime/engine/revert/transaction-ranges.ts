/** Parses and prints `NODE:FIRST-LAST`, by which a revert names consecutive transactions. Like one id, it may end in `@MARK`. */
import { ServiceError } from "../service/node-service.ts";
import type { TransactionRange } from "../service/revert/questions.ts";

const form = /^(.+):([1-9]\d{0,14})(?:-([1-9]\d{0,14}))?(@\w+)?$/su;

/** @throws ServiceError */
export function parseRange(text: string): TransactionRange {
  const [, node, first, last = first, suffix = ""] = form.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last)];
  if (node !== undefined && from <= to) return { node, from, to, suffix };
  throw new ServiceError("bad_parameter", `${JSON.stringify(text)} names no transaction`, {
    hint: "give NODE:VERSION, as patina history shows it, or NODE:FIRST-LAST",
  });
}

export function idIn({ node, suffix }: TransactionRange, version: number): string {
  return `${node}:${version}${suffix}`;
}

/** @param first the id of the first transaction */
export function rangeText(first: string, to: number): string {
  const { node, from, suffix } = parseRange(first);
  return from === to ? first : `${node}:${from}-${to}${suffix}`;
}
