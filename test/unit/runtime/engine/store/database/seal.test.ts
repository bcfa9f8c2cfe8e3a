/** Signing at the moment of commit, credentials, and databases from before there were any. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { suiteFolder } from "../../../../../support/folders.ts";
import { sql, storeMaker } from "../stores.ts";

const schema = ["CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)"];

describe("seals of the SQLite store", () => {
  const open = storeMaker();
  const folder = suiteFolder();

  test("BK34: local versions are signed chunk by chunk, including each chunk's metadata", () => {
    const asked: Chunk[] = [];
    const sealer = {
      seal(chunk: Chunk) {
        asked.push(chunk);
        return Uint8Array.of(asked.length);
      },
    };
    const store = open("a", schema, { sealer, chunkBytes: 1 });
    const chunks = sql(store, "INSERT INTO kv VALUES ('a', 'x'), ('b', 'y')");
    expect(chunks.map(({ seal }) => seal)).toEqual([Uint8Array.of(1), Uint8Array.of(2)]);
    expect(chunks).toMatchObject(asked);
    const served = store.serve([{ actor: store.actor, from: 1, to: 1 }], 1e9).chunks;
    expect(served).toEqual(chunks);
    store.setSealer(null);
    expect(sql(store, "INSERT INTO kv VALUES ('c', 'z')")[0]).not.toHaveProperty("seal");
  });

  test("BK34: a transaction whose seal cannot be made leaves nothing behind", () => {
    const sealer = {
      seal() {
        throw new Error("no key");
      },
    };
    const store = open("a", schema, { sealer });
    expect(() => sql(store, "INSERT INTO kv VALUES ('a', 'x')")).toThrow("no key");
    store.setSealer(null);
    expect([...store.rows("kv")]).toEqual([]);
    expect(sql(store, "INSERT INTO kv VALUES ('a', 'x')")[0]).toMatchObject({ version: 1 });
  });

  test("BK31: credentials are stored, one per key", () => {
    const path = join(folder, "credentials.db");
    const first = open("a", schema, { path });
    first.saveCredential(Uint8Array.of(1), Uint8Array.of(10));
    first.saveCredential(Uint8Array.of(2), Uint8Array.of(20));
    first.saveCredential(Uint8Array.of(1), Uint8Array.of(11));
    first.close();
    const again = open("a", schema, { path });
    expect(again.credentials().map((bytes) => [...bytes])).toEqual([[11], [20]]);
  });
});
