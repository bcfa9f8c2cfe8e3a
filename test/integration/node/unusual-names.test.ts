/**
 * Names that JavaScript treats differently from SQLite are ordinary names wherever a user chooses one: those that every
 * object has, and capitals outside ASCII, which SQLite does not fold.
 */
import { expect, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { eachPart } from "../../../core/sql/sql-text.ts";
import { actorId } from "../../../core/base/ids.ts";
import { startedCluster } from "../../support/node-process.ts";

const names = ["constructor", "__proto__", "toString", "Ärzte", "İl"];

test.each(Object.getOwnPropertyNames(Object.prototype))(
  "a statement is read to its end after %s",
  (name) => {
    const parts: string[] = [];
    expect(eachPart(`SELECT ${name} FROM t`, (part) => parts.push(part))).toBe(true);
    expect(parts).toEqual(["SELECT", name, "FROM", "t"]);
  },
);

test.each(names)("a schema with the pragma or the module %s gets a clear error", (name) => {
  for (const text of [`PRAGMA ${name};`, `CREATE VIRTUAL TABLE v USING ${name}(a);`]) {
    const open = () =>
      new SqliteStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema: [text] });
    expect(open).toThrow(expect.objectContaining({ name: "SchemaRefusedError" }));
    expect(open).not.toThrow(/native code|object Object/);
  }
});

test("tables, columns and parameters with such names are written, followed, changed and replicated", async () => {
  const tables = (rest: string): string =>
    names.map((name) => `CREATE TABLE ${name} (id INTEGER NOT NULL, ${name} ${rest});`).join("\n");
  const cluster = await startedCluster({ nodes: 2, schema: tables("TEXT, PRIMARY KEY (id)") });
  const [writer, reader] = cluster.nodes.map(({ api }) => new PatinaClient({ address: api })) as [
    PatinaClient,
    PatinaClient,
  ];
  for (const name of names) {
    const select = `SELECT ${name} FROM ${name} WHERE id = :${name}`;
    const live = reader.subscribe(select, { [`:${name}`]: 1 })[Symbol.asyncIterator]();
    expect((await live.next()).value).toMatchObject({ rows: [] });
    const updates = reader.updates(name)[Symbol.asyncIterator]();
    expect((await updates.next()).value).toMatchObject({ type: "begin" });
    const insert = `INSERT INTO ${name} (id, ${name}) VALUES (1, :${name})`;
    await writer.execute(insert, { [`:${name}`]: "a" }, { wait: "all", waitTimeout: 60 });
    expect((await live.next()).value).toMatchObject({ rows: [["a"]] });
    expect((await updates.next()).value).toMatchObject({ type: "insert", key: [1] });
    await Promise.all([live.return?.(), updates.return?.(undefined)]);
    const [row] = await (await reader.query(select, [1])).objects().all();
    expect(Object.entries(row ?? {})).toEqual([[name, "a"]]);
  }
  const text = tables("TEXT NOT NULL, n INTEGER, PRIMARY KEY (id)");
  await writer.applySchema([{ name: "next.sql", text }], { allowDestructive: true });
  await writer.undoSchema({ allowDestructive: true });
  for (const name of names) {
    await writer.execute(`INSERT INTO ${name} (id) VALUES (2)`, [], {
      wait: "all",
      waitTimeout: 60,
    });
    const rows = await (await reader.query(`SELECT * FROM ${name} ORDER BY id`)).all();
    expect(rows).toEqual([
      [1, "a"],
      [2, null],
    ]);
  }
  writer.close();
  reader.close();
});
