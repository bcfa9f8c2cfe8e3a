/** What `patina schema plan` says before anything is changed. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { uncountedEffects } from "../../../../../../runtime/engine/writer/process/schema-plan.ts";
import { ask, sync, sql } from "../../store/stores.ts";

const hosts = "CREATE TABLE hosts (id INTEGER PRIMARY KEY, name TEXT, cores TEXT, seen INTEGER)";
const files = (...texts: string[]) => texts.map((text, i) => ({ name: `${i + 1}.sql`, text }));

describe("the plan of a schema", () => {
  const nodes: NodeStore[] = [];
  const open = (name: string, ...texts: string[]): NodeStore => {
    const options = { path: ":memory:", actor: actorId(name.repeat(32)), schema: files(...texts) };
    const node = new NodeStore(options, () => {});
    nodes.push(node);
    return node;
  };
  let node: NodeStore;
  beforeEach(() => {
    node = open("a", hosts);
    sql(node.sqlite, "INSERT INTO hosts VALUES (1, 'h1', '016', 5)");
  });
  afterEach(() => {
    for (const one of nodes.splice(0)) one.sqlite.close();
  });

  test.each([
    ["another type", ["cores TEXT", "cores INTEGER"], "changed: 1 column (hosts.cores)"],
    ["a constraint", ["seen INTEGER", "seen INTEGER, UNIQUE (name)"], "changed: 1 table (hosts)"],
  ] as const)("SC05: names a table that is rewritten for %s", (_, [was, is], step) => {
    const next = files(hosts.replace(was, is));
    expect(node.planSchema(next)).toMatchObject({ steps: [step], rewrites: ["hosts"] });
    expect(() => node.changeSchema(next)).toThrow("--allow-destructive");
    expect(node.changeSchema(next, { destructive: true }).news).toEqual([step]);
  });

  test.each([
    ["v TEXT DEFAULT 'b'", ["that are older than the column v get its new default"]],
    ["v TEXT DEFAULT 'a', w DEFAULT CURRENT_TIME", ["are not filled in for the new column w"]],
    ["v TEXT DEFAULT 'a', w DEFAULT (json_array())", []],
  ])("SC20: says what «%s» does to the rows of other regions", (columns, effects) => {
    const near = (all: string) =>
      `CREATE TABLE near /* patina: regional */ (k INT PRIMARY KEY, ${all})`;
    const { sqlite } = open("b", near("v TEXT DEFAULT 'a'"));
    expect(uncountedEffects(sqlite, files(near(columns)))).toEqual(
      effects.map((effect) => expect.stringContaining(effect)),
    );
  });

  test("CR30: refuses a trigger that assigns to a counter, unless the database has it already", () => {
    const hits = "CREATE TABLE hits (k INT PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)";
    const trigger = "CREATE TRIGGER cleared AFTER DELETE ON hosts BEGIN UPDATE hits SET n = 0; END";
    const next = files(hosts, hits, trigger);
    expect(() => node.changeSchema(next)).toThrow("trigger cleared: column n of hits is a counter");
    expect(
      open("b", hosts, hits, trigger).changeSchema([
        ...next,
        ...files("CREATE INDEX by_n ON hits (n)"),
      ]).news,
    ).toHaveLength(1);
  });

  test.each([
    [true, "json_object('a', (SELECT json_group_array(name) FROM hosts))"],
    [false, "json_object('a', json((SELECT json_group_array(name) FROM hosts)))"],
    [false, "json_object('a', (SELECT json_group_array(name) FROM hosts) || '')"],
    [false, "json_object('a', (SELECT jsonb_group_array(name) FROM hosts))"],
    [false, "json_object('a', (SELECT name FROM hosts WHERE json_array(1) <> ''))"],
    [false, "json_object((SELECT json_array(1)), 1)"],
    [
      true,
      "json_array(1, coalesce((SELECT json_object('n', name) AS o FROM hosts ORDER BY id), 0))",
    ],
    [true, "json_array((SELECT json_group_array(name) FILTER (WHERE id > 0) names FROM hosts))"],
    [true, "json_array(CASE WHEN 1 THEN (SELECT CASE WHEN 1 THEN json('[1]') END) END)"],
    [true, "json_array((WITH h AS (SELECT 1) SELECT '{\"a\":[1]}' -> 'a' FROM h))"],
    [false, "json_array((SELECT json_array_length(json_array(1))))"],
    [true, "json_group_array(DISTINCT (SELECT DISTINCT json_array(1)) ORDER BY 1)"],
    [true, "json_set('{}', '$.a', (SELECT json_array(1)))"],
    [false, "json_set((SELECT json_object()), '$.a', 1)"],
    [false, "json_patch('{}', (SELECT json_object('a', json_array(1))))"],
  ])("SC24: a new view is refused (%s) for %s", (isRefused, expression) => {
    const view = `CREATE VIEW v AS SELECT ${expression}`;
    // Each refused expression does give a string in this SQLite.
    if (isRefused) expect(ask(node.sqlite, `SELECT ${expression}`)[0]?.[0]).toMatch(/"[[{]/);
    for (const propose of ["migrate", "planSchema", "changeSchema"] as const) {
      const attempt = () => node[propose](files(hosts, view));
      if (!isRefused) attempt();
      else expect(attempt).toThrow(/^2\.sql:1: view v: .* write json\(\(SELECT/);
    }
  });

  test("SC24: a schema that already nests a subquery's JSON loads, changes and spreads", () => {
    const view = "CREATE VIEW v AS SELECT json_array((SELECT json_array(1)))";
    const old = open("b", hosts, view);
    old.changeSchema(files(hosts, view, "CREATE INDEX i ON hosts (name)"));
    const joined = open("c");
    sync(old.sqlite, joined.sqlite);
    expect(ask(joined.sqlite, "SELECT count(*) FROM v")).toEqual([[1]]);
  });

  test("SC05: names no table that changes in place, and does so without being allowed more", () => {
    const next = files(
      hosts
        .replace("name", "host /* patina: was name */")
        .replace(")", ", rack TEXT, CHECK (id > 0))"),
    );
    const { rewrites, steps } = node.planSchema(next);
    expect(rewrites).toEqual([]);
    expect(node.changeSchema(next).news).toEqual(steps);
  });

  test("SC06: dec-3 101: a rename that SQLite fails at is refused, and the hint leads to it", () => {
    const table = (id: string, rest: string) =>
      files(`CREATE TABLE t (${id} INTEGER PRIMARY KEY, a TEXT${rest}) WITHOUT ROWID`);
    const a = open("b", table("id", ", UNIQUE (id, a)")[0]?.text ?? "");
    sql(a.sqlite, "INSERT INTO t VALUES (1, 'x')");
    const renamed = "n /* patina: was id */";
    const before = a.sqlite.holdings();
    for (const destructive of [false, true]) {
      expect(() => a.changeSchema(table(renamed, ", UNIQUE (n, a)"), { destructive })).toThrow(
        expect.objectContaining({
          name: "SchemaRefusedError",
          message: expect.stringContaining("remove that constraint first"),
        }),
      );
    }
    expect(a.sqlite.holdings()).toEqual(before);
    a.changeSchema(table("id", ""), { destructive: true });
    a.changeSchema(table(renamed, ", UNIQUE (n, a)"), { destructive: true });
    expect(ask(a.sqlite, "SELECT n, a FROM t")).toEqual([[1, "x"]]);
  });

  test.each([
    ["name", "column hosts.name"],
    ["hosts", "table hosts"],
  ])("says how to rename %s, and the hint works", (old, what) => {
    const comment = `/* patina: was ${old} */`;
    const hint = `to rename ${what} and keep its data, write ${comment} after the new name`;
    const bare = files(hosts.replace(old, "other"));
    expect(node.planSchema(bare).notes).toEqual([hint]);
    expect(() => node.changeSchema(bare)).toThrow(hint);
    const marked = files(hosts.replace(old, `other ${comment}`));
    expect(node.planSchema(marked)).toMatchObject({ loses: [], notes: [] });
  });

  test("SC05: says what else changes beside a new name", () => {
    const next = files(
      hosts
        .replace("hosts", "machines /* patina: was hosts */")
        .replace("cores TEXT", "cpus /* patina: was cores */ INTEGER"),
    );
    expect(node.planSchema(next)).toMatchObject({
      steps: [
        "renamed: 1 table (hosts is machines), 1 column (machines.cores is cpus)",
        "changed: 1 column (machines.cpus)",
      ],
      rewrites: ["machines"],
    });
  });

  test("SC05: counts the rows of a table that becomes local, and keeps them unless that is allowed", () => {
    const next = files(hosts.replace("hosts", "hosts /* patina: local */"));
    const { steps, loses } = node.planSchema(next);
    expect(steps).toEqual(["added: 1 table (hosts)", "dropped: 1 table (hosts)"]);
    expect(loses).toEqual(["table hosts: 1 row"]);
    expect(() => node.changeSchema(next)).toThrow("table hosts: 1 row; put them back");
    expect(ask(node.sqlite, "SELECT id FROM hosts")).toEqual([[1]]);
  });

  test("SC05: refuses to make a table local to which others refer, and a new reference to a local one", () => {
    const local = hosts.replace("hosts", "hosts /* patina: local */");
    const disks = "CREATE TABLE disks (id INTEGER PRIMARY KEY, host INTEGER REFERENCES Hosts (id))";
    node.changeSchema(files(hosts, disks));
    const why =
      /^2\.sql:1: table disks refers to hosts, which would be local.* remove the foreign key/;
    expect(() => node.planSchema(files(local, disks))).toThrow(why);
    expect(() => node.changeSchema(files(local, disks), { destructive: true })).toThrow(why);
    const [alone, both] = [
      disks.replace(/ REFERENCES.*\)\)/, ")"),
      disks.replace("disks", "disks /* patina: local */"),
    ];
    expect(node.planSchema(files(local, alone)).loses).toEqual(["table hosts: 1 row"]);
    expect(node.planSchema(files(local, both)).steps).not.toEqual([]);
    node.changeSchema(files(local, alone), { destructive: true });
    expect(() => node.planSchema(files(local, disks))).toThrow(why);
    // Files of nodes may have it, as they could ever since.
    const old = open("c", local, disks);
    expect(
      old.planSchema(files(local, disks, "CREATE TABLE more (id INTEGER PRIMARY KEY)")).loses,
    ).toEqual([]);
  });

  test("SC05: a plan's id holds for its files alone, whatever they are called", () => {
    const [one, other] = [", cores TEXT", ", seen INTEGER"].map((gone) => hosts.replace(gone, ""));
    const options = { state: node.planSchema(files(one as string)).state, destructive: true };
    expect(() => node.changeSchema(files(other as string), options)).toThrow(
      `the files are not those that plan ${options.state} was made for`,
    );
    expect(node.changeSchema(files("-- nothing", one as string), options).news).toEqual([
      "dropped: 1 column (hosts.cores)",
    ]);
  });

  test("SC20: a UNIQUE index needs permission only if it sets rows aside, and so does its return by an undo", () => {
    const unique = files(hosts, "CREATE UNIQUE INDEX one ON hosts (name)");
    expect(node.planSchema(unique)).toMatchObject({ loses: [], rewrites: [] });
    node.changeSchema(unique);
    node.changeSchema(files(hosts));
    sql(node.sqlite, "INSERT INTO hosts (id, name) VALUES (2, 'h1'), (3, 'h1')");
    const line = "table hosts: 2 rows set aside (UNIQUE constraint failed: hosts.name)";
    expect(node.planSchema(unique)).toMatchObject({
      loses: [line],
      effects: [{ kind: "aside", table: "hosts", column: null, count: 2 }],
    });
    expect(() => node.changeSchema(unique)).toThrow(line);
    expect(() => node.undoSchema()).toThrow(line);
    expect(ask(node.sqlite, "SELECT count(*) FROM hosts")).toEqual([[3]]);
  });

  test("SC20: rows that break a new CHECK are counted, and need no permission", () => {
    const next = files(hosts.replace(")", ", CHECK (seen > 9))"));
    expect(node.planSchema(next)).toMatchObject({
      loses: [],
      notes: [expect.stringMatching(/^table hosts: a CHECK fails for 1 row; /)],
    });
    node.changeSchema(next);
  });

  test.each(["", "WITHOUT ROWID"])(
    "SC12: a new NOT NULL column gets its default in each row, on all nodes %s",
    (options) => {
      sql(node.sqlite, "INSERT INTO hosts (id) VALUES (2)");
      const more = `, at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP, token TEXT NOT NULL UNIQUE DEFAULT (hex(randomblob(9))), n INTEGER NOT NULL) ${options}`;
      const next = files(hosts.replace(")", more));
      expect(node.planSchema(next).loses).toEqual([
        "column hosts.at: 2 rows filled with its DEFAULT, evaluated now",
        "column hosts.token: 2 rows filled with its DEFAULT, evaluated now",
        "column hosts.n: 2 rows filled with 0, because it is NOT NULL without a DEFAULT",
      ]);
      const other = open("b", hosts);
      sync(node.sqlite, other.sqlite);
      node.changeSchema(next, { destructive: true });
      sync(node.sqlite, other.sqlite);
      const filled = "SELECT * FROM hosts WHERE at = datetime(at) AND length(token) = 18";
      expect(ask(other.sqlite, filled)).toHaveLength(2);
      expect(ask(other.sqlite, filled)).toEqual(ask(node.sqlite, filled));
    },
  );

  test("SC12: a generated column keeps its values as an ordinary one, and the reverse is a drop", () => {
    const total = (how: string) => files(hosts.replace(")", `, total INTEGER ${how})`));
    const other = open("b", hosts);
    const totals = () => [node, other].map(({ sqlite }) => ask(sqlite, "SELECT total FROM hosts"));
    node.changeSchema(total("AS (seen * 2)"));
    expect(node.planSchema(total("AS (seen * 3)")).loses).toEqual([
      "column hosts.total: 1 value replaced, such as 10 by 15",
    ]);
    expect(node.planSchema(total("")).loses).toEqual([]);
    node.changeSchema(total(""), { destructive: true });
    sync(node.sqlite, other.sqlite);
    expect(totals()).toEqual([[[10]], [[10]]]);
    expect(node.planSchema(total("AS (7)")).loses).toEqual(["column hosts.total: 1 value"]);
    node.changeSchema(total("AS (7)"), { destructive: true });
    sql(other.sqlite, "UPDATE hosts SET total = 1, seen = 6");
    sync(other.sqlite, node.sqlite);
    expect(ask(node.sqlite, "SELECT seen, total FROM hosts")).toEqual([[6, 7]]);
    node.undoSchema({ destructive: true });
    expect(ask(node.sqlite, "SELECT seen, total FROM hosts")).toEqual([[6, 10]]);
  });

  test.each([
    ["INTEGER", "'legacy-7'", "is not an integer in some rows", [[2, "legacy-7"]]],
    ["INTEGER", "1.5", "is not an integer in some rows", [[2, 1.5]]],
    ["INTEGER", "NULL", "is NULL in some rows", [[2, null]]],
    ["INTEGER", "'01'", "is not unique", [[1, 2]]],
    ["REAL", "'1.0'", "is not unique", [[1, 2]]],
    ["TEXT", "'1'", "is not unique", [[1, 2]]],
  ])(
    "SC10: the refusal of a key of %s for 1 and %s has a query that finds them",
    (type, value, why, rows) => {
      const a = open("b", 'CREATE TABLE "order" (id INTEGER PRIMARY KEY, "group" BLOB)');
      sql(a.sqlite, `INSERT INTO "order" VALUES (1, 1), (2, ${value}), (3, '3e0')`);
      const next = `CREATE TABLE o /* patina: was order */ (id INTEGER, k /* patina: was group */ ${type} NOT NULL PRIMARY KEY)`;
      let message = "";
      try {
        a.planSchema(files(next));
      } catch (error) {
        ({ message } = error as Error);
      }
      expect(message).toContain(`(k) ${why}`);
      expect(ask(a.sqlite, message.slice(message.indexOf("SELECT")))).toEqual(rows);
    },
  );

  test("SC05: a local table may have its comment before the statement", () => {
    const both = [hosts, "/* patina: local */ CREATE TABLE cache (url TEXT)"];
    const a = open("b", ...both);
    sql(a.sqlite, "INSERT INTO cache VALUES ('x')");
    expect(a.planSchema(files(...both))).toMatchObject({ steps: [], loses: [] });
    a.changeSchema(files(...both));
    expect(ask(a.sqlite, "SELECT * FROM cache")).toEqual([["x"]]);
  });

  test.each([
    ["quoted names", (sql: string) => sql.replace(/\b(id|name|cores|seen)\b/g, '"$1"'), 0],
    ["another spelling of every type", (sql: string) => sql.replaceAll("TEXT", "VARCHAR(9)"), 1],
  ])("SC05: %s cost at most one edit of a table's definition", (_, spell, edits) => {
    const { db } = node.sqlite.engine;
    const version = () => db.pragma("schema_version", { simple: true }) as number;
    const cost = (text: string): number => {
      const before = version();
      node.changeSchema(files(text));
      return version() - before;
    };
    cost(hosts);
    const layout = cost(hosts.replace("(id", "( id").replace("name TEXT", "name  TEXT"));
    expect(cost(spell(hosts))).toBeLessThanOrEqual(layout + edits);
  });

  test("SC01: a column that comes amid others stands last, on nodes that come later too", () => {
    const next = files(hosts.replace("cores", "rack TEXT, zone TEXT, cores"));
    const later = open("b");
    node.changeSchema(next);
    sync(node.sqlite, later.sqlite);
    const [one, two] = [node, later].map(({ sqlite }) =>
      ask(sqlite, "SELECT group_concat(name) FROM pragma_table_info('hosts')"),
    );
    expect(one).toEqual([["id,name,cores,seen,rack,zone"]]);
    expect(two).toEqual(one);
    expect(node.planSchema(next).steps).toEqual([]);
    expect(node.changeSchema(next).versions).toEqual([]);
  });
});

describe("a schema that is only spelled differently", () => {
  const plain = `CREATE TABLE racks (id INTEGER PRIMARY KEY, key TEXT NOT NULL COLLATE NOCASE UNIQUE);
    CREATE TABLE slots (rack INTEGER NOT NULL REFERENCES racks (id) ON DELETE CASCADE, n INTEGER NOT NULL,
      label TEXT DEFAULT 'Free' CHECK (length(label) < 9), shown TEXT AS (upper(label)),
      PRIMARY KEY (rack, n), UNIQUE (rack, label), CHECK (n > 0)) STRICT;
    CREATE TABLE notes /* patina: local */ (id INTEGER PRIMARY KEY, label TEXT NOT NULL);`;
  const names = /\b(racks|slots|notes|id|rack|n|label|shown)\b/g;
  const spellings = Object.entries({
    plain,
    "double quotes": plain.replace(names, '"$1"'),
    brackets: plain.replace(names, "[$1]"),
    backticks: plain.replace(names, "`$1`"),
    "lower case": plain.replace(/\b[A-Z]{2,}\b/g, (word) => word.toLowerCase()),
  });
  const pairs = spellings
    .flatMap(([a, from]) => spellings.map(([b, to]) => ({ a, b, from, to })))
    .filter(
      ({ a, b }) => a === b || a === "plain" || (a === "double quotes" && b === "lower case"),
    );

  test.each(pairs)("SC05: $a to $b recreates no table, by files or for the cluster", (pair) => {
    const [planned, reloaded] = ["a", "b"].map((name) => {
      const options = { path: ":memory:", actor: actorId(name.repeat(32)) };
      const node = new NodeStore({ ...options, schema: files(pair.from) }, () => {});
      sql(node.sqlite, "INSERT INTO racks VALUES (1, 'a')", "INSERT INTO slots VALUES (1, 1, 'x')");
      return node;
    }) as [NodeStore, NodeStore];
    const plan = planned.planSchema(files(pair.to));
    expect(plan).toMatchObject({
      rewrites: [],
      loses: [],
      ...(pair.a === pair.b && { steps: [] }),
    });
    planned.changeSchema(files(pair.to));
    reloaded.migrate(files(pair.to));
    for (const { sqlite } of [planned, reloaded]) {
      expect(ask(sqlite, "SELECT * FROM slots")).toEqual([[1, 1, "x", "X"]]);
      expect(sqlite.check()).toEqual([]);
      sqlite.close();
    }
  });
});
