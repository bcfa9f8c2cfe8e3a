/** How the keys of Consul's key-value API are named in requests and shown in answers, for agreed and ordinary keys alike. */
import { answerTooLarge, jsonReply, Refusal, type Reply, textReply } from "./reply.ts";
import type { Asked } from "./route.ts";

export interface ShownKey {
  readonly key: string;
  readonly value: Uint8Array;
  readonly flags: bigint | string;
  readonly createIndex: number;
  readonly modifyIndex: number;
  readonly lockIndex?: number;
  readonly session?: string;
}

export function keyJson(shown: ShownKey): string {
  const { key, value, flags, createIndex, modifyIndex, lockIndex = 0, session } = shown;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const base64 = value.length === 0 ? "null" : `"${bytes.toString("base64")}"`;
  const holder = session ? `"Session":${JSON.stringify(session)},` : "";
  const indexes = `"CreateIndex":${createIndex},"ModifyIndex":${modifyIndex}`;
  return `{"LockIndex":${lockIndex},"Key":${JSON.stringify(key)},"Flags":${flags},"Value":${base64},${holder}${indexes}}`;
}

/** Serialises the items of an answer. @throws ServiceError if together they are too long */
export function jsonOfAll<T>(
  { maxJsonLength }: Asked,
  all: readonly T[],
  show: (one: T) => string,
): string[] {
  let length = 0;
  return all.map((one) => {
    const json = show(one);
    if ((length += json.length) > maxJsonLength) throw answerTooLarge();
    return json;
  });
}

/** A key as `?keys` lists it: up to the first separator after the prefix. */
export function folded({ name, parameters }: Asked, key: string): string {
  const separator = parameters.get("separator") ?? "";
  const at = separator === "" ? -1 : key.indexOf(separator, name.length);
  return at < 0 ? key : key.slice(0, at + separator.length);
}

export function keyList({ name, parameters }: Asked, items: readonly string[]): Reply {
  const isFound = items.length > 0 || (name === "" && parameters.has("keys"));
  return isFound ? jsonReply(`[${items.join(",")}]`) : textReply("", 404);
}

export const isOneKey = ({ parameters }: Asked): boolean =>
  !parameters.has("recurse") && !parameters.has("keys");

export const withSingleSlashes = (key: string): string => key.replaceAll(/(?<=^|\/)\/+/g, "");

/** An empty variable in a script leaves a double slash. Removing it from a prefix would widen what is deleted. */
export const slashTooMany = new Refusal(
  400,
  "the prefix has a slash too many; nothing was deleted",
);

/** @throws Refusal */
export function uint64(what: string, text: string): bigint {
  if (/^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n) return BigInt(text);
  throw new Refusal(400, `invalid ${what} "${text}": use an unsigned integer of 64 bits`);
}
