/** Limits handshakes per source address: a token bucket for their rate, and a cap on unfinished ones. */
import {
  handshakeBurst,
  handshakesPerSecond,
  maxConnections,
  maxHandshakes,
  maxHandshakesPerAddress,
} from "./limits.ts";
import type { Session } from "./session.ts";

/** The most sources tracked. Beyond it all buckets are reset, but forcing that costs an attacker more than it gains. */
const maxSources = 4096;

export class HandshakeLimits {
  readonly #buckets = new Map<string, { tokens: number; atMs: number }>();
  readonly #unfinished = new Map<string, number>();
  readonly #burst: number;
  readonly #perSecond: number;

  constructor(burst = handshakeBurst, perSecond = handshakesPerSecond) {
    this.#burst = burst;
    this.#perSecond = perSecond;
  }

  /** @returns which limit this source has reached, or null if it may start a handshake. */
  refusal(ip: string, nowMs: number): string | null {
    if ((this.#unfinished.get(ip) ?? 0) >= maxHandshakesPerAddress) {
      return "too many unfinished handshakes from one address";
    }
    return this.#takeToken(ip, nowMs) ? null : "too many handshakes from one address";
  }

  /** Counts a handshake from this source. Must be paired with `end`. */
  begin(ip: string): void {
    this.#unfinished.set(ip, (this.#unfinished.get(ip) ?? 0) + 1);
  }

  end(ip: string): void {
    const left = (this.#unfinished.get(ip) ?? 0) - 1;
    if (left > 0) this.#unfinished.set(ip, left);
    else this.#unfinished.delete(ip);
  }

  #takeToken(ip: string, nowMs: number): boolean {
    let bucket = this.#buckets.get(ip);
    if (bucket === undefined) {
      if (this.#buckets.size >= maxSources) this.#buckets.clear();
      bucket = { tokens: this.#burst, atMs: nowMs };
      this.#buckets.set(ip, bucket);
    }
    const gained = ((nowMs - bucket.atMs) * this.#perSecond) / 1000;
    bucket.tokens = Math.min(this.#burst, bucket.tokens + gained);
    bucket.atMs = nowMs;
    if (bucket.tokens < 1) return false;
    bucket.tokens--;
    return true;
  }
}

/** @param remote the new connection's "host:port". @returns which connection limit it would exceed, or null. */
export function connectionLimitRefusal(
  sessions: ReadonlySet<Session>,
  remote: string,
): string | null {
  if (sessions.size >= maxConnections) return "too many connections";
  const host = hostOf(remote);
  let strangers = 0;
  let fromThere = 0;
  for (const { peer, dialled, pipe } of sessions) {
    if (peer !== null || dialled) continue;
    strangers++;
    if (hostOf(pipe.remote) === host) fromThere++;
  }
  if (strangers >= maxHandshakes) return "too many unidentified connections";
  return fromThere < maxHandshakesPerAddress
    ? null
    : "too many unidentified connections from one address";
}

function hostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(":"));
}
