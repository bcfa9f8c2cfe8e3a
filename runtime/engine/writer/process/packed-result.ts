/** The stored form of transaction results: only a few bytes if they have no rows. */
import { deserialize, serialize } from "node:v8";
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { PlainResult } from "../../service/result.ts";

/** Tags the compact form. V8's serialization begins with 0xff. */
const plainForm = 1;
/** Tags an actor's id before another form. A rebuild gives an actor to every answer. */
const formWithActor = 2;
const actorBytes = 16;
const perSecond = 1_000_000;
const writer = new Writer();

/** @returns bytes that are valid only until the next call */
export function packResult(result: PlainResult): Uint8Array {
  const isPlain =
    result.type === "committed" &&
    result.results.every(({ answer, currentValues }) => !answer && !currentValues) &&
    // These fields appear with regional tables.
    !("author" in result || "before" in result);
  if (!isPlain) return serialize(result);
  writer.reset();
  writer.u8(plainForm);
  writer.varint(result.version === null ? 0 : result.version + 1);
  writer.varint(microseconds(result.seconds));
  for (const { rowsAffected, seconds } of result.results) {
    writer.varint(rowsAffected);
    writer.varint(microseconds(seconds));
  }
  return writer.view();
}

/** As `packResult`, but compact with an actor too. */
export function packWithActor({
  author: actor,
  ...result
}: Extract<PlainResult, { type: "committed" }>): Uint8Array {
  const packed = packResult(result);
  if (actor === undefined) return packed;
  return Buffer.concat([Uint8Array.of(formWithActor), Buffer.from(actor, "hex"), packed]);
}

export function unpackResult(bytes: Uint8Array): PlainResult {
  if (bytes[0] === formWithActor) {
    const actor = Buffer.from(bytes.subarray(1, 1 + actorBytes)).toString("hex");
    return Object.assign(unpackResult(bytes.subarray(1 + actorBytes)), { author: actor });
  }
  if (bytes[0] !== plainForm) return deserialize(bytes) as PlainResult;
  const reader = new Reader(bytes, 1);
  const next = reader.varint();
  const seconds = reader.varint() / perSecond;
  const results: { rowsAffected: number; seconds: number }[] = [];
  while (reader.remaining > 0) {
    results.push({ rowsAffected: reader.varint(), seconds: reader.varint() / perSecond });
  }
  return { type: "committed", version: next === 0 ? null : next - 1, results, seconds };
}

/** Converts ms to seconds, rounded to the microsecond, as times are stored and reported. */
export function keptSeconds(ms: number): number {
  return microseconds(ms / 1000) / perSecond;
}

function microseconds(seconds: number): number {
  return Math.max(0, Math.round(seconds * perSecond));
}
