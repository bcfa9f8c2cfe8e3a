/** An API token's rights in the key-value store (`read_keys`, `write_keys` and `locks`), all expressed as prefixes of keys. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { TokenConfig } from "../config/node-config.ts";

export type KeyPrefixes = Readonly<Record<"read" | "write" | "lock", readonly string[]>>;

export const lockPrefix = "locks/";

/** A lock's key with a terminator that no name has, so that the right to `job` does not cover `job2`. */
export const lockPath = (name: string): string => `${lockPrefix}${name}\0`;

export const covers = (prefixes: readonly string[], key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix));

/** What all entries of one token allow; undefined if none has such rights. */
export function keyPrefixesOf(entries: readonly TokenConfig[]): KeyPrefixes | undefined {
  if (!entries.some((one) => one.read_keys ?? one.write_keys ?? one.locks)) return undefined;
  const all = entries.map(prefixesOfEntry);
  const common = (right: keyof KeyPrefixes): string[] =>
    all.flatMap((one) => one[right]).filter((key) => all.every((one) => covers(one[right], key)));
  return { read: common("read"), write: common("write"), lock: common("lock") };
}

function prefixesOfEntry(token: TokenConfig): KeyPrefixes {
  const of = (right: "read" | "write"): string[] =>
    token.admin || token[right].some((table) => ["*", "catalog_keys"].includes(foldCase(table)))
      ? [""]
      : (token[`${right}_keys`] ?? []).map((prefix) => prefix.replace(/\*$/, ""));
  const locks = (token.locks ?? []).map((name) =>
    name.endsWith("*") ? lockPrefix + name.slice(0, -1) : lockPath(name),
  );
  return { read: of("read"), write: of("write"), lock: [...of("write"), ...locks] };
}
