import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import Database from "better-sqlite3";
import { beforeAll, describe, expect, test } from "vitest";
import { fromSqlExact } from "../../../runtime/base/sqlite/sql-value.ts";
import { patina } from "../../support/patina-process.ts";
import { sharedNode } from "./shared-node.ts";

const node = sharedNode(`
CREATE TABLE store (id INT NOT NULL PRIMARY KEY, manager INT NOT NULL REFERENCES staff, seen TEXT);
CREATE TABLE staff (id INT NOT NULL PRIMARY KEY, store INT NOT NULL REFERENCES store);
CREATE TRIGGER store_seen AFTER INSERT ON store BEGIN UPDATE store SET seen = 'now' WHERE id = new.id; END;
CREATE TABLE sales (region TEXT NOT NULL PRIMARY KEY, "2023" INT, "2024" INT, note TEXT DEFAULT 'none');
CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT, state TEXT DEFAULT 'open');
`);

async function expectSame(path: string, ...queries: string[]): Promise<void> {
  const db = new Database(path, { readonly: true });
  for (const sql of queries) {
    const rows = db.prepare(sql).raw().safeIntegers().all() as unknown[][];
    expect(rows.length, sql).toBeGreaterThan(0);
    expect(await node.rows(sql), sql).toEqual(rows.map((row) => row.map(fromSqlExact)));
  }
  db.close();
}

const numbers = (n: number): string =>
  `(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${n}) SELECT i FROM n)`;

describe("--create", () => {
  test("fails if it leaves out a virtual table with data of its own", async () => {
    const path = node.database(`CREATE TABLE beside (id INTEGER PRIMARY KEY);
      CREATE VIRTUAL TABLE bare USING fts5(v, content=''); INSERT INTO bare VALUES ('a');`);
    await expect(node.import(path)).rejects.toThrow(/the data of bare\n.* --allow-partial\.$/);
  });

  test.each([
    ["trigger t", "CREATE TRIGGER t AFTER INSERT ON ruled BEGIN SELECT own(1); END"],
    ["index store_seen: the cluster has another", "CREATE UNIQUE INDEX store_seen ON ruled (v)"],
    ["the foreign key (p) of ruled", "ALTER TABLE ruled ADD p REFERENCES nowhere"],
  ])("writes nothing if it would leave out %s", async (what, rule) => {
    const sql = `CREATE TABLE ruled (id INTEGER PRIMARY KEY, v TEXT); ${rule};`;
    for (const path of [node.database(sql), node.text(sql)])
      await expect(node.import(path)).rejects.toThrow(`this would leave out:\n  ${what}`);
    expect((await node.client().schema()).join()).not.toContain("ruled");
  });

  test.each([
    ["index u: no such function", "CREATE UNIQUE INDEX u ON ruled (own(v))"],
    ["uniqueness by COLLATE own in index u", "CREATE UNIQUE INDEX u ON ruled (v COLLATE own)"],
  ])("writes nothing if only the source's program can compute it: %s", async (what, index) => {
    const path = node.database(`CREATE TABLE ruled (id INTEGER PRIMARY KEY, v TEXT);
      CREATE UNIQUE INDEX u ON ruled (v)`);
    const db = new Database(path).unsafeMode();
    db.exec("PRAGMA writable_schema = ON");
    db.prepare("UPDATE sqlite_schema SET sql = ? WHERE name = 'u'").run(index);
    db.close();
    await expect(node.import(path)).rejects.toThrow(what);
  });

  test("rewrites what a replicated table cannot have, says so, and adds nothing in a second run", async () => {
    const path = node.database(`
      CREATE TABLE [a b] (id INTEGER, kind TEXT DEFAULT "x" CHECK (kind IN ("x", "y")) NOT NULL ON CONFLICT IGNORE,
        size INT FANCY, twice AS (size * 2), lost REFERENCES nowhere ON DELETE SET NULL, PRIMARY KEY (id AUTOINCREMENT));
      CREATE TABLE log (what, -- a comment
        at -- another
      );
      CREATE TABLE pairs (a TEXT NOT NULL, b INT NOT NULL, UNIQUE (a, b) ON CONFLICT REPLACE);
      CREATE TABLE loose (k, j, v, PRIMARY KEY (k, j));
      CREATE TABLE holes (k TEXT PRIMARY KEY DESC, v);
      CREATE TABLE tags (name TEXT COLLATE NOCASE PRIMARY KEY);
      CREATE TABLE users (mail TEXT COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID;
      CREATE TABLE posts (id INTEGER PRIMARY KEY, mail TEXT REFERENCES users, hole REFERENCES holes,
        v, CONSTRAINT bad FOREIGN KEY (v) REFERENCES loose (v) DEFERRABLE INITIALLY DEFERRED CHECK (v > 0));
      CREATE INDEX only_x ON [a b] (size) WHERE kind = "x";
      CREATE VIEW outer_view AS SELECT * FROM inner_view;
      CREATE VIEW inner_view AS SELECT id, twice FROM [a b] WHERE kind = "y";
      CREATE VIEW entries (what, at) AS SELECT * FROM log UNION ALL SELECT l.* FROM log l;
      CREATE VIEW broken AS SELECT own_function(1);
      CREATE TRIGGER logs AFTER INSERT ON [a b] BEGIN
        SELECT RAISE(ROLLBACK, 'negative') WHERE new.size < 0; INSERT INTO log VALUES ("added", new.size);
      END;
      INSERT INTO [a b] (kind, size, lost) VALUES ('x', 1, 5), ('y', 2, NULL);
      INSERT INTO log VALUES (1.0, x'00'), (1.0, x'00'), ('a' || char(0) || 'b', 9e999), (9223372036854775807, '');
      INSERT INTO pairs VALUES ('a', 1); INSERT INTO loose VALUES (1, 'a', 0), ('1', 'a', 0);
      INSERT INTO holes VALUES (NULL, 1), (NULL, 2), ('k', 3); INSERT INTO tags VALUES ('Tea');
      INSERT INTO users VALUES ('ann@example.org'); INSERT INTO posts VALUES (1, 'ANN@example.org', 'k', 7);`);
    const said = await node.import(path, { create: true, allowPartialSchema: true });
    for (const note of [
      "a b: removed AUTOINCREMENT",
      "a b: removed ON CONFLICT IGNORE",
      "a b: removed the foreign key (lost)",
      `a b: wrote 'x' for "x"`,
      "a b: marked the type INT FANCY",
      "log: added the column rownum",
      "pairs: made UNIQUE (a, b) the primary key",
      "loose: gave the key column j the type TEXT",
      "loose: added NOT NULL to the key column k",
      "holes: added the column rownum",
      "tags: moved COLLATE NOCASE",
      "posts: removed the foreign key (v)",
      "logs: replaced ROLLBACK",
      "left out broken: no such function: own_function",
    ]) {
      expect(said).toContain(note);
    }
    expect(await node.import(path)).toMatch(/imported 0 rows.*17 already there/);
    await expectSame(
      path,
      ...["[a b]", "pairs", "loose", "tags", "posts"].map((t) => `SELECT * FROM ${t}`),
      "SELECT rowid, what, quote(at) FROM log",
      "SELECT what FROM entries",
      "SELECT k, v FROM holes ORDER BY v",
      "SELECT mail FROM users WHERE mail = 'Ann@example.org'",
    );
    expect(await node.rows("SELECT * FROM outer_view")).toEqual([[2, 4]]);
    await node.client().execute("INSERT INTO [a b] (size) VALUES (9)");
    expect(await node.rows("SELECT what FROM log WHERE at = 9")).toEqual([["added"]]);
    await expect(node.client().execute("INSERT INTO tags VALUES ('TEA')")).rejects.toThrow(
      "UNIQUE",
    );
  });

  test("full-text and R*Tree tables arrive, also those that hold their own rows", async () => {
    const path = node.database(`
      CREATE TABLE docs (id INTEGER PRIMARY KEY, body TEXT);
      CREATE VIRTUAL TABLE docs_fts USING fts5(body, content='docs', content_rowid='id');
      CREATE VIRTUAL TABLE mails USING fts4(subject);
      CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
      INSERT INTO docs VALUES (3, 'green tea'); INSERT INTO docs_fts (docs_fts) VALUES ('rebuild');
      INSERT INTO mails (rowid, subject) VALUES (8, 'black tea'); INSERT INTO boxes VALUES (4, 1, 2.5);`);
    expect(await node.import(path)).toContain("its rows are in the new table mails_rows");
    expect(await node.import(path)).toContain("3 already there");
    await expectSame(
      path,
      "SELECT rowid, * FROM docs_fts('tea')",
      "SELECT rowid, * FROM mails WHERE mails MATCH 'tea'",
      "SELECT * FROM boxes WHERE x1 > 2",
    );
  });

  test("a local full-text table keeps its rowids, and a second import adds no rows", async () => {
    const path = node.database(`
      CREATE VIRTUAL TABLE memos /* patina: local */ USING fts5(body);
      INSERT INTO memos (rowid, body) VALUES (8, 'black tea'), (21, 'green tea');`);
    await node.import(path);
    await expectSame(path, "SELECT rowid, * FROM memos ORDER BY rowid");
    await node.import(path);
    await expectSame(path, "SELECT rowid, * FROM memos ORDER BY rowid");
  });

  test("leaves out the tables and triggers of Corrosion and cr-sqlite", async () => {
    const path = node.database(`
      CREATE TABLE apps (id INT NOT NULL PRIMARY KEY, name TEXT NOT NULL DEFAULT '');
      INSERT INTO apps VALUES (9007199254740993, 'web');
      CREATE TABLE __corro_members (actor_id BLOB); CREATE TABLE crsql_site_id (site_id BLOB);
      CREATE TABLE apps__crsql_clock (key INT); CREATE INDEX corro_clock ON apps__crsql_clock (key);
      CREATE TRIGGER apps__crsql_itrig AFTER INSERT ON apps BEGIN VALUES (crsql_after_insert('apps', new.id)); END;`);
    const { created } = JSON.parse(
      (await node.import(path, { create: true, json: true })).split("\n").at(-1) ?? "",
    ) as { created: string[] };
    expect(created).toEqual(["apps"]);
    await expectSame(path, "SELECT * FROM apps");
  });
});

describe("--create with a table that exists", () => {
  const table = (v: string, more = ""): string =>
    `CREATE TABLE kept (id INTEGER PRIMARY KEY, v TEXT ${v}, w TEXT, p INT REFERENCES orders${more})`;
  const orders = "CREATE TABLE orders (id INTEGER PRIMARY KEY)";

  beforeAll(async () => {
    await node.import(
      node.text(`CREATE TABLE kept (id INTEGER PRIMARY KEY, v TEXT, w TEXT NOT NULL CHECK (w <> 'x'),
          p INT REFERENCES orders);
        CREATE UNIQUE INDEX kept_w ON kept (w);
        CREATE UNIQUE INDEX kept_some ON kept (v) WHERE p > 0;
        CREATE TRIGGER kept_guard BEFORE DELETE ON kept BEGIN SELECT 1; END;`),
    );
  });

  test.each([
    ["NOT NULL (v) of kept", table("NOT NULL")],
    ["UNIQUE (v) of kept", table("UNIQUE")],
    ["UNIQUE (v) of kept", "CREATE TABLE kept (v TEXT PRIMARY KEY, w TEXT)"],
    ["UNIQUE (w COLLATE NOCASE) of kept", table("", ", UNIQUE (w COLLATE NOCASE)")],
    ["CHECK (w <> 'X') of kept", table("CHECK (w <> 'X')")],
    ["the default (v) of kept", table("DEFAULT 'a'")],
    ["the generated column v of kept", table("AS (w)")],
    ["STRICT of kept", `${table("")} STRICT`],
    ["FOREIGN KEY (v) REFERENCES orders of kept", table("REFERENCES orders")],
    ["FOREIGN KEY (p) REFERENCES orders ON DELETE CASCADE", table("", " ON DELETE CASCADE")],
    ["index kept_w: the cluster's has", `${table("")}; CREATE UNIQUE INDEX kept_w ON kept (v)`],
    [
      "trigger kept_guard: the cluster's has",
      `${table("")}; CREATE TRIGGER kept_guard BEFORE DELETE ON kept BEGIN SELECT RAISE(ABORT, 'no'); END`,
    ],
  ])("writes nothing if it would leave out %s", async (what, sql) => {
    const text = `${orders}; ${sql}; INSERT INTO orders VALUES (77);`;
    for (const path of [node.database(text), node.text(text)])
      await expect(node.import(path)).rejects.toThrow(`this would leave out:\n  ${what}`);
    expect(await node.rows("SELECT id FROM orders WHERE id = 77")).toEqual([]);
  });

  test("accepts constraints that the table has in another form", async () => {
    const path = node.database(`${orders};
      CREATE TABLE KEPT (id INT NOT NULL UNIQUE, v DEFAULT NULL, W NOT NULL, p, UNIQUE (v, w),
        CONSTRAINT c CHECK (([W]<>"x")), FOREIGN KEY (p) REFERENCES orders (id) ON DELETE RESTRICT);
      CREATE UNIQUE INDEX kept_w ON "kept"(W)`);
    expect(await node.import(path)).toContain("imported 0 rows");
  });

  test("a dry run fails as the import does; the option, or an import of rows alone, goes on", async () => {
    const path = node.text(`${table("NOT NULL")}; INSERT INTO kept VALUES (1, 'a', 'b', NULL);`);
    const dry = await patina(["import", path, "--create", "--dry-run", "--api-addr", node.api()]);
    expect(dry).toMatchObject({
      status: 1,
      stdout: expect.stringContaining("kept: 1 row"),
      stderr: expect.stringMatching(/add --allow-partial-schema\.\n$/),
    });
    const accepted = { create: true, allowPartialSchema: true } as const;
    expect(await node.import(path, { ...accepted, dryRun: true })).toContain("nothing was written");
    expect(await node.import(path, accepted)).toMatch(/left out NOT NULL \(v\).*imported 1 row/s);
    expect(await node.import(path, {})).toContain("1 already there");
  });
});

describe("references", () => {
  test("trees, rings and chains that are larger than a transaction arrive whole", async () => {
    const path = node.database(`
      CREATE TABLE tree (id INTEGER PRIMARY KEY, parent INT NOT NULL REFERENCES tree, pad TEXT);
      INSERT INTO tree SELECT i, min(i + 1, 3000), hex(zeroblob(200)) FROM ${numbers(3000)};
      CREATE TABLE list (id TEXT PRIMARY KEY, prev TEXT REFERENCES list, next TEXT UNIQUE REFERENCES list) WITHOUT ROWID;
      INSERT INTO list SELECT i, nullif(i - 1, 0), nullif(i + 1, 1501) FROM ${numbers(1500)};
      CREATE TABLE ring (id INTEGER PRIMARY KEY, next INT NOT NULL REFERENCES ring);
      INSERT INTO ring SELECT i, i % 1200 + 1 FROM ${numbers(1200)};`);
    expect(await node.import(path)).toContain("imported 5,700 rows");
    expect(await node.import(path)).toContain("5,700 already there");
    await expectSame(
      path,
      ...["tree", "list", "ring"].map((t) => `SELECT * FROM ${t} ORDER BY id`),
    );
  });

  test("existing tables that refer to each other are filled, and their triggers fire only on request", async () => {
    const shop = (id: number): string =>
      node.database(`
        CREATE TABLE staff (store, id); CREATE TABLE store (seen, manager, id);
        INSERT INTO staff VALUES (${id}, ${id}1), (${id}, ${id}2); INSERT INTO store VALUES ('2006', ${id}2, ${id});`);
    await node.import(shop(1), {});
    await node.import(shop(2), { fireTriggers: true });
    expect(await node.rows("SELECT * FROM store")).toEqual([
      [1, 12, "2006"],
      [2, 22, "now"],
    ]);
  });

  test("rows that break their constraints are reported before anything is written", async () => {
    const path = node.database(`
      CREATE TABLE mother (id INTEGER PRIMARY KEY, name TEXT);
      CREATE TABLE child (id INTEGER PRIMARY KEY, mother INT REFERENCES mother, age INT CHECK (age >= 0));
      PRAGMA ignore_check_constraints = ON;
      INSERT INTO mother VALUES (1, CAST(x'4ae9' AS TEXT)), (2, 'Zoë' || char(65533));
      INSERT INTO child VALUES (1, 1, 3), (2, 9, 3), (3, NULL, -1);`);
    const error = await node.import(path).catch((thrown: Error) => thrown.message);
    expect(error).toContain(
      "child: 1 row with a foreign key that is not in mother (id = 2, mother = 9)",
    );
    expect(error).toContain("child: 1 row failing CHECK (age >= 0) (id = 3)");
    expect(error).toMatch(/mother: 1 row whose name is not UTF-8.*\(id = 1\)/);
    await expect(node.rows("SELECT * FROM mother")).rejects.toThrow("no such table");
  });
});

describe("files", () => {
  test("--table picks tables, and columns are matched by name", async () => {
    const path = node.database(`
      CREATE TABLE SALES ("2024", REGION, "2023", extra); CREATE TABLE unwanted (x);
      INSERT INTO sales VALUES (200, 'north', 100, 0);`);
    await expect(node.import(path, { table: "sale" })).rejects.toThrow("it has SALES, unwanted");
    await expect(node.import(path, { table: "sales" })).rejects.toThrow("--ignore extra");
    await expect(node.import(path, { ignore: "extra" })).rejects.toThrow("no such table: unwanted");
    await node.import(path, { table: "sales", ignore: "extra" });
    expect(await node.rows("SELECT * FROM sales")).toEqual([["north", 100, 200, "none"]]);
  });

  test("a WAL beside the file counts, without what is not committed", async () => {
    const path = node.newPath("db");
    const db = new Database(path);
    db.exec(`PRAGMA journal_mode = WAL; CREATE TABLE live (id INTEGER PRIMARY KEY);
      INSERT INTO live VALUES (1); BEGIN; INSERT INTO live VALUES (2)`);
    await node.import(path);
    db.close();
    expect(await node.rows("SELECT * FROM live")).toEqual([[1]]);
  });

  test("a gzipped file is read, and a damaged one is refused", async () => {
    const bytes = readFileSync(
      node.database("CREATE TABLE zipped (x); INSERT INTO zipped VALUES (1)"),
    );
    const path = node.newPath("db.gz");
    for (const length of [4096, 5000]) {
      writeFileSync(path, gzipSync(bytes.subarray(0, length)));
      await expect(node.import(path)).rejects.toThrow(/cannot read .*(malformed|cut short)/);
    }
    writeFileSync(path, gzipSync(bytes));
    expect(await node.import(path)).toContain("imported 1 row into zipped");
  });

  test("a node's backup gives the user's objects as they were written", async () => {
    const path = node.newPath("db");
    await node.client().backup(path);
    const said = await node.import(path, { create: true });
    expect(said).toContain("imported 0 rows");
    expect(said).not.toMatch(/patina_|added/);
  });
});

describe("SQL text", () => {
  test("a .dump arrives, with its virtual tables", async () => {
    await node.import(
      node.text(`PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, body);
INSERT INTO notes VALUES(1,'a; -- b'),(2,"quoted");
PRAGMA writable_schema=ON;
INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','found','found',0,'CREATE VIRTUAL TABLE found USING fts5(body, content=notes, content_rowid=id)');
CREATE TABLE IF NOT EXISTS 'found_data'(id INTEGER PRIMARY KEY, block BLOB);
CREATE TABLE IF NOT EXISTS 'found_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS 'found_docsize'(id INTEGER PRIMARY KEY, sz BLOB);
CREATE TABLE IF NOT EXISTS 'found_config'(k PRIMARY KEY, v) WITHOUT ROWID;
INSERT INTO found_config VALUES('version',4);
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat1 VALUES('notes',NULL,'2');
DELETE FROM sqlite_sequence;
PRAGMA writable_schema=OFF;
COMMIT;`),
    );
    expect(await node.rows("SELECT rowid FROM found('b OR quoted')")).toEqual([[1], [2]]);
  });

  test("INSERTs alone fill the cluster's tables, once, with its keys and defaults", async () => {
    const path = node.text(
      "INSERT INTO orders (what) VALUES ('tea');\nINSERT INTO Orders VALUES (5, 'milk', NULL)",
    );
    await node.import(path, {});
    await node.import(path, {});
    expect(await node.rows("SELECT id > 1e9, what, state FROM orders")).toEqual([
      [0, "milk", null],
      [1, "tea", "open"],
    ]);
  });

  test("SC24: a view that would quote a subquery's JSON stops the import before it writes", async () => {
    const path = node.text(`CREATE TABLE crew (id INTEGER PRIMARY KEY); INSERT INTO crew VALUES (1);
      CREATE VIEW crew_json AS SELECT json_object('ids', (SELECT json_group_array(id) FROM crew));`);
    await expect(node.import(path)).rejects.toThrow(/view crew_json: .*write json\(\(SELECT/);
    expect(await node.rows("SELECT name FROM sqlite_schema WHERE name = 'crew'")).toEqual([]);
  });

  const other = node.newPath("db");
  test.each([
    [`ATTACH '${other}' AS o;`, "cannot use other files"],
    [`/* */ VACUUM INTO '${other}';`, "cannot use other files"],
    [`.output ${other}\nSELECT 1;`, "commands of the sqlite3 shell"],
    [`INSERT INTO t VALUES (writefile('${other}', 1));`, "no such function"],
    ["DELETE FROM orders;", "an import can only insert"],
    ["INSERT INTO nowhere VALUES (1);", "no such table: nowhere"],
    ["INSERT INTO t VALUES ('open", "unrecognized token"],
    ["BEGIN;\nINSERT INTO t VALUES (1);", "has no COMMIT"],
  ])("statement %# is refused with its line", async (sql, why) => {
    const path = node.text(`CREATE TABLE t (\nx);\n-- a comment\n${sql}`);
    await expect(node.import(path)).rejects.toThrow(new RegExp(`line 4: .*${why}`));
    expect(existsSync(other)).toBe(false);
  });
});
