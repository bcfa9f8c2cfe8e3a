import { expect, test } from "vitest";
import { sameHashes } from "../../../../../runtime/engine/config/cross-checks.ts";
import type { TokenConfig } from "../../../../../runtime/engine/config/node-config.ts";
import {
  Authenticator,
  holds,
  type Principal,
} from "../../../../../runtime/engine/rights/authenticator.ts";
import { hashToken } from "../../../../../runtime/engine/rights/token.ts";

function entry(name: string, rights: Partial<TokenConfig>): TokenConfig {
  return { name, hash: hashToken("secret"), read: [], write: [], admin: false, ...rights };
}

function principalOf(...entries: TokenConfig[]): Principal {
  return new Authenticator(entries, false).authenticate("secret") as Principal;
}

test("names of tables ignore case in ASCII letters only, as in SQLite", () => {
  const { read } = principalOf(entry("team", { read: ["ämter", "Öl", "k"] }));
  const tables = ["äMTER", "Ämter", "ÖL", "öl", "K", "\u212a"];
  expect(tables.filter((table) => holds(read, table))).toEqual(["äMTER", "ÖL", "K"]);
});

test("a hash that is listed several times has only the rights of all its entries, in any order", () => {
  const entries = [
    entry("boss", { admin: true }),
    entry("wide", { read: ["*"], write: ["a", "b"] }),
    entry("narrow", { read: ["A"], write: ["b", "c"] }),
  ];
  for (const listed of [entries, entries.toReversed()]) {
    expect(principalOf(...listed)).toMatchObject({
      admin: false,
      read: new Set(["a"]),
      write: new Set(["b"]),
    });
  }
  expect(sameHashes(entries)).toContain("boss and wide and narrow have the same hash");
  expect(sameHashes([entry("one", {}), entry("two", { hash: hashToken("other") })])).toBeNull();
});
