/** Merges several records of when each API token was last used. */

/** Wall-clock ms, by the token's hash. */
export type TokenUses = Readonly<Record<string, number>>;

export function latestUses(all: Iterable<TokenUses>): TokenUses {
  const latest: Record<string, number> = {};
  for (const uses of all)
    for (const [hash, ms] of Object.entries(uses)) latest[hash] = Math.max(ms, latest[hash] ?? 0);
  return latest;
}
