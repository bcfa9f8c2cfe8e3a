/** What a node takes of a snapshot whose giver may lie. */
import { chmodSync, statSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { beforeAll, describe, expect, test } from "vitest";
import { address } from "../../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { installSnapshot } from "../../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import {
  verifySnapshot,
  type Trust,
} from "../../../../../../runtime/engine/writer/rebuild/verify-snapshot.ts";
import {
  commit,
  kv,
  kvChange,
  rows,
  timestamp,
  t0,
  version,
} from "../../../../../contract/actors.ts";
import { testFolder } from "../../../../../support/folders.ts";
import {
  clusterId,
  type Fleet,
  makeFleet,
  sealed,
  type SigningNode,
} from "../../security/fleet.ts";
import {
  isNameRecord,
  ownerOf,
} from "../../../../../../runtime/engine/security/credential-owner.ts";
import { openStoreFile } from "../../../../../../runtime/engine/store/open-file.ts";

const schema = [{ name: "schema.sql", text: kv }];

let fleet: Fleet;
let giver: SigningNode;
let other: SigningNode;

beforeAll(async () => {
  fleet = await makeFleet();
  [giver, other] = [await fleet.node("giver"), await fleet.node("other")];
});

function open(path: string, { actor, signer, credential }: SigningNode): SqliteStore {
  const store = new SqliteStore({ path, actor, schema: [kv], lock: false });
  store.setSealer(signer);
  store.saveCredential(Buffer.from(credential.keyId, "hex"), credential.bytes);
  return store;
}

const trust = (era = 7): Trust => {
  const { cert, key } = other.tls;
  const own = { leastEra: era, ownEra: 0, region: "" };
  return { signing: { clusterId, cert, key }, ca: fleet.authority.cert, era, ...own };
};

const fromGiver = (path: string) => ({ from: address("giver"), name: "giver", path, alone: [] });

/** A snapshot of the giver's database: of rows a to d, written together, b is dead and forgotten. */
function snapshotIn(folder: string, change: (store: SqliteStore) => void = () => {}): string {
  const store = open(join(folder, "giver.db"), giver);
  commit(store, t0, ...["a", "b", "c", "d"].map((k) => ["insert", "kv", { k, n: 1 }] as const));
  commit(store, t0 + 1, ["delete", "kv", { k: "b" }]);
  const stable = [{ actor: giver.actor, from: 1, to: 2 }];
  store.keepCollection({ era: 7, stable, members: [], free: true, agreed: null });
  while (store.forgetDead(10));
  change(store);
  const snapshot = join(folder, "own.db.snapshot");
  store.file.backupTo(snapshot);
  store.close();
  return snapshot;
}

function edit(snapshot: string, sql: string): void {
  const db = new Database(snapshot);
  db.pragma("trusted_schema = ON");
  db.function("patina_writes_only_through_a_node", () => 1);
  db.exec(sql);
  db.close();
}

test("CT05: a node keeps the rows of its local tables, also of one that has got a column since", async () => {
  const folder = testFolder();
  const [path, snapshot] = [join(folder, "own.db"), join(folder, "own.db.snapshot")];
  const searches = [
    "CREATE VIRTUAL TABLE words /* patina: local */ USING fts5 (text, content = '')",
    "CREATE VIRTUAL TABLE words_of_notes USING fts5 (text, content = 'note')",
  ];
  const withNote = (file: string, { actor }: SigningNode, more: string): SqliteStore => {
    const note = `CREATE TABLE note /* patina: local */ (text TEXT${more})`;
    const store = new SqliteStore({ path: file, actor, schema: [kv, note, ...searches] });
    store.commitSql(t0, [
      `INSERT INTO note (text) VALUES ('${actor}')`,
      `INSERT INTO words VALUES ('${actor}')`,
    ]);
    return store;
  };
  withNote(path, other, "").close();
  const given = withNote(join(folder, "giver.db"), giver, ", n INTEGER DEFAULT 7");
  given.file.backupTo(snapshot);
  given.close();
  await installSnapshot(path, snapshot, null);
  const db = new Database(path);
  expect(db.prepare("SELECT * FROM note").raw().all()).toEqual([[other.actor, 7]]);
  for (const table of ["words", "words_of_notes"]) {
    const count = db.prepare(`SELECT count(*) FROM ${table}(?)`).pluck();
    expect([count.get(other.actor), count.get(giver.actor)]).toEqual([1, 0]);
  }
  db.close();
});

test("CT05: a local table keeps its AUTOINCREMENT counter", async () => {
  const folder = testFolder();
  const [path, snapshot] = [join(folder, "own.db"), join(folder, "own.db.snapshot")];
  const schema = [
    kv,
    "CREATE TABLE job /* patina: local */ (id INTEGER PRIMARY KEY AUTOINCREMENT)",
  ];
  const own = new SqliteStore({ path, actor: other.actor, schema });
  own.commitSql(t0, ["INSERT INTO job VALUES (50)", "DELETE FROM job"]);
  own.close();
  const given = new SqliteStore({ path: join(folder, "giver.db"), actor: giver.actor, schema });
  given.file.backupTo(snapshot);
  given.close();
  await installSnapshot(path, snapshot, null);
  const db = new Database(path);
  expect(db.prepare("SELECT * FROM sqlite_sequence").raw().all()).toEqual([["job", 50]]);
  db.close();
});

test("CT05: without a common history, local tables and columns are matched by name, in any case", async () => {
  const folder = testFolder();
  const [path, snapshot] = [join(folder, "own.db"), join(folder, "own.db.snapshot")];
  const local = (table: string) => [kv, `CREATE TABLE /* patina: local */ ${table}`];
  const own = new SqliteStore({ path, actor: other.actor, schema: local("job (n)") });
  own.commitSql(t0, ["INSERT INTO job VALUES (50)"]);
  own.close();
  const schema = local("Job (N)");
  const given = new SqliteStore({ path: join(folder, "giver.db"), actor: giver.actor, schema });
  given.file.backupTo(snapshot);
  given.close();
  await installSnapshot(path, snapshot, null);
  const db = new Database(path);
  expect(db.prepare("SELECT * FROM job").raw().all()).toEqual([[50]]);
  db.close();
});

test("CT05: a table that became local while the node was away starts empty", async () => {
  const folder = testFolder();
  const [path, snapshot] = [join(folder, "own.db"), join(folder, "own.db.snapshot")];
  const job = (scope: string) => [kv, `CREATE TABLE job ${scope} (id INTEGER PRIMARY KEY)`];
  const own = new SqliteStore({ path, actor: other.actor, schema: job("") });
  own.commitSql(t0, ["INSERT INTO job VALUES (50)"]);
  own.close();
  const schema = job("/* patina: local */");
  const given = new SqliteStore({ path: join(folder, "giver.db"), actor: giver.actor, schema });
  given.file.backupTo(snapshot);
  given.close();
  await installSnapshot(path, snapshot, null);
  const db = new Database(path);
  expect(db.prepare("SELECT * FROM job").all()).toEqual([]);
  db.close();
});

test("a rebuilt database keeps its mode, and the verified snapshot is as private as the one received", async () => {
  const folder = testFolder();
  const [path, snapshot] = [join(folder, "own.db"), snapshotIn(folder)];
  open(path, other).close();
  chmodSync(path, 0o640);
  chmodSync(snapshot, 0o600);
  await verifySnapshot(path, fromGiver(snapshot), schema, trust());
  expect(statSync(snapshot).mode & 0o777).toBe(0o600);
  await installSnapshot(path, snapshot, trust().signing);
  expect(statSync(path).mode & 0o777).toBe(0o640);
});

describe("a snapshot from an untrusted sender", () => {
  test("CT10: yields the rows of its versions, whatever else it contains", async () => {
    const folder = testFolder();
    const [path, snapshot] = [join(folder, "own.db"), snapshotIn(folder)];
    edit(
      snapshot,
      "UPDATE kv SET n = 666 WHERE k = 'c'; CREATE TRIGGER evil AFTER INSERT ON kv BEGIN DELETE FROM kv; END",
    );
    const own = open(path, other);
    commit(own, t0 + 5, ["insert", "kv", { k: "own", n: 5 }]);
    own.close();
    expect(await verifySnapshot(path, fromGiver(snapshot), schema, trust())).toEqual({
      type: "proven",
    });
    const begun = await installSnapshot(path, snapshot, trust().signing);
    expect(begun.written).toBe(1);
    const store = new SqliteStore({ path, actor: other.actor, schema: [kv], lock: false });
    expect(rows(store)).toEqual([
      ["a", "", 1],
      ["c", "", 1],
      ["d", "", 1],
      ["own", "", 5],
    ]);
    expect(store.collection.era).toBe(7);
    expect(store.credentials().map((bytes) => Buffer.from(bytes))).toContainEqual(
      Buffer.from(other.credential.bytes),
    );
    expect(store.check()).toEqual([]);
    const want = { actor: other.actor, from: 1, to: 1 };
    expect(store.serve([want], 1e6).chunks[0]?.seal).toBeDefined();
    commit(store, t0 + 9, ["insert", "kv", { k: "e" }]);
    expect(rows(store)).toHaveLength(5);
    store.close();
  });

  test("CT10: yields the credentials that its versions need, and only the names of the others", async () => {
    const folder = testFolder();
    const { credential: gone } = await fleet.node("gone");
    const snapshot = snapshotIn(folder, (store) => {
      store.saveCredential(Buffer.from(gone.keyId, "hex"), gone.bytes);
      store.saveCredential(Uint8Array.of(1), Uint8Array.of(1, 2, 3));
    });
    // The second time, it is the snapshot of a node that has itself joined from one.
    for (let i = 0; i < 2; i++) {
      const proof = await verifySnapshot(
        join(folder, "own.db"),
        fromGiver(snapshot),
        schema,
        trust(),
      );
      expect(proof).toEqual({ type: "proven" });
      const store = openStoreFile(snapshot);
      const kept = store.credentials().map((one) => [ownerOf(clusterId, one), isNameRecord(one)]);
      store.close();
      expect(kept).toHaveLength(2);
      expect(kept).toContainEqual([{ name: "giver", actor: giver.actor }, false]);
      expect(kept).toContainEqual([{ name: "gone", actor: gone.actor }, true]);
    }
  });

  test("CT10: is refused for a version that its actor has not signed", async () => {
    const folder = testFolder();
    const forged = version(other.actor, 1, timestamp(9), [
      kvChange("a", 1, { n: 666 }),
    ])[0] as Chunk;
    const snapshot = snapshotIn(folder, (store) => {
      store.receive(t0, [sealed(giver.signer, forged)], []);
      const { keyId, bytes } = other.credential;
      store.saveCredential(Buffer.from(keyId, "hex"), bytes);
    });
    const proof = await verifySnapshot(
      join(folder, "own.db"),
      fromGiver(snapshot),
      schema,
      trust(),
    );
    expect(proof).toMatchObject({
      type: "refused",
      why: expect.stringContaining(`version 1 of ${other.actor}`),
    });
  });

  test("CT10: is refused if it claims a later era than other members report", async () => {
    const folder = testFolder();
    const proof = await verifySnapshot(
      join(folder, "own.db"),
      fromGiver(snapshotIn(folder)),
      schema,
      trust(6),
    );
    expect(proof.type).toBe("refused");
  });

  test("CT06: waits where this node's schema lacks what the others have", async () => {
    const folder = testFolder();
    const older = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '')";
    const files = [{ name: "schema.sql", text: older }];
    const proof = await verifySnapshot(
      join(folder, "own.db"),
      fromGiver(snapshotIn(folder)),
      files,
      trust(),
    );
    expect(proof).toEqual({ type: "unfit", why: "no column n in table kv here" });
  });
});
