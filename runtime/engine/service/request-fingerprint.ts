/**
 * A short fingerprint of a transaction's request. It is stored with the answer under an idempotency key, so that a
 * different request with the same key does not get that answer.
 */
import { createHash } from "node:crypto";
import { isReal, type Value } from "../../../core/crdt/value.ts";
import type { Statement } from "./node-service.ts";

/** Long enough that two requests do not collide by accident. */
const printBytes = 16;

/** Equal for equal statements and parameters, however a client formatted the JSON. */
export function requestFingerprint(statements: readonly Statement[]): Uint8Array {
  const hash = createHash("sha256");
  for (const { sql, parameters } of statements) hash.update(statementText(sql, parameters));
  return new Uint8Array(hash.digest().subarray(0, printBytes));
}

function statementText(sql: string, parameters: Statement["parameters"]): string {
  if (Array.isArray(parameters)) return `${JSON.stringify([sql, parameters.map(plainValue)])}\n`;
  const named = Object.entries(parameters).map(([name, value]) => [name, plainValue(value)]);
  named.sort(([a], [b]) => (String(a) < String(b) ? -1 : 1));
  return `${JSON.stringify([sql, { named }])}\n`;
}

/** A form of the value whose JSON differs from that of every other value. */
export function plainValue(value: Value): unknown {
  if (typeof value === "bigint") return { int: String(value) };
  if (value instanceof Uint8Array) return { blob: Buffer.from(value).toString("hex") };
  return isReal(value) ? { real: String(value.real) } : value;
}

/**
 * The key under which a transaction's answer is stored: the token's name plus the client's idempotency key, so that
 * keys of different tokens never collide.
 * @param token the token's name; null if the API needs no token
 */
export function answerKey(token: string | null, key: string): string {
  // Both the name and the key may contain a colon, so it is escaped in the name.
  const name = (token ?? "").replaceAll("%", "%25").replaceAll(":", "%3A");
  return `${name}:${key}`;
}

/**
 * The key under which the first release stored the same answer. It did not escape, so token "a:b" with key "c" collided
 * with token "a" with key "b:c".
 */
export function firstAnswerKey(key: string): string {
  const colon = key.indexOf(":");
  const name = key.slice(0, colon).replaceAll("%3A", ":").replaceAll("%25", "%");
  return name + key.slice(colon);
}
