/**
 * The key under which a transaction's answer is stored: the token's name plus the client's idempotency key, so that
 * keys of different tokens never collide.
 */

/** @param token the token's name; null if the API needs no token */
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
