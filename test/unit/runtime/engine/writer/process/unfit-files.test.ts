/** Schema files that the existing rows do not fit. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, sql, sync, t0 } from "../../store/stores.ts";

const users = "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT)";
const unique = `${users}; CREATE UNIQUE INDEX by_mail ON users (mail)`;
const withPart = (part: string): string => `${users.slice(0, -1)}, ${part})`;
const files = (text: string) => [{ name: "schema.sql", text }];

let folder: string;
let node: NodeStore;
const open = (letter: string, text: string): NodeStore => {
  const options = { path: join(folder, letter), actor: actorId(letter.repeat(32)) };
  return new NodeStore({ ...options, schema: files(text), postponed: () => {} }, () => {});
};
const restart = (text: string): void => {
  node.sqlite.close();
  node = open("a", text);
};
const shown = ({ sqlite } = node) => ask(sqlite, "SELECT count(*) FROM users")[0]?.[0];
const correct = () => sql(node.sqlite, "UPDATE users SET mail = id");

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "patina-unfit-"));
  node = open("a", users);
  sql(node.sqlite, "INSERT INTO users VALUES (1, 'ann'), (2, 'ann'), (3, 'bob')");
});
afterEach(() => {
  node.sqlite.close();
  rmSync(folder, { recursive: true });
});

describe.each([
  ["a unique index", unique],
  ["a partial unique index", `${unique} WHERE id < 9`],
  ["a unique index that fails", `${users}; CREATE UNIQUE INDEX i ON users (mail -> '$')`],
  ["a generated column that fails", withPart("g AS (mail -> '$')")],
  ["a CHECK that fails", withPart("CHECK (mail -> '$' IS NOT NULL)")],
  ["a column whose CHECK fails", withPart("c CHECK (mail -> '$' IS NOT NULL)")],
])("%s", (_, text) => {
  test("SC25: a reload is refused until the rows are corrected", () => {
    const { statements } = node.schema();
    expect(() => node.migrate(files(text))).toThrow(/would set aside .* --allow-destructive/);
    expect([shown(), node.schema().statements]).toEqual([3, statements]);
    correct();
    expect([node.migrate(files(text)).changed, shown()]).toEqual([true, 3]);
  });

  test("SC25: a starting node keeps its schema, and reports that until a reload succeeds", () => {
    restart(text);
    expect([shown(), node.schemaTrouble()]).toEqual([3, [expect.stringContaining("set aside")]]);
    correct();
    expect([node.migrate(files(text)).changed, node.schemaTrouble()]).toEqual([true, []]);
  });
});

describe("a new column that existing rows have no value for", () => {
  const token = "token TEXT DEFAULT (hex(randomblob(8)))";
  const tokens = ({ sqlite } = node) => ask(sqlite, "SELECT token FROM users ORDER BY id").flat();

  test.each([
    [token, "would not get the DEFAULT"],
    ["n SERIAL", "would have no number"],
  ])("SC25: files with «%s» are refused while the table has rows", (column, why) => {
    expect(() => node.migrate(files(withPart(column)))).toThrow(why);
    restart(withPart(column));
    expect(node.schemaTrouble()).toEqual([expect.stringContaining(why)]);
    sql(node.sqlite, "DELETE FROM users");
    expect(node.migrate(files(withPart(column))).changed).toBe(true);
  });

  test("SC20: a change of the cluster fills it in on all nodes, with permission", () => {
    const next = files(withPart(token));
    expect(() => node.changeSchema(next)).toThrow("3 rows filled with its DEFAULT");
    const peer = open("b", users);
    sync(node.sqlite, peer.sqlite);
    node.changeSchema(next, { destructive: true });
    sync(node.sqlite, peer.sqlite);
    expect([new Set(tokens()).size, tokens(peer), peer.sqlite.check()]).toEqual([3, tokens(), []]);
    peer.sqlite.close();
  });

  test.each(["migrate", "changeSchema"] as const)("SC25: %s leaves NULL in two steps", (how) => {
    for (const column of ["token TEXT", token]) node[how](files(withPart(column)));
    expect(tokens()).toEqual([null, null, null]);
  });

  test.each(["migrate", "changeSchema"] as const)("SC25: %s fills a local table", (how) => {
    const local = (more: string) =>
      files(`${users}; CREATE TABLE own /* patina: local */ (k${more});
        CREATE TRIGGER fires AFTER UPDATE ON own BEGIN DELETE FROM users; END`);
    node[how](local(""));
    sql(node.sqlite, "INSERT INTO own VALUES (1), (2)");
    node[how](local(`, ${token}`));
    expect([ask(node.sqlite, "SELECT count(DISTINCT token) FROM own"), shown()]).toEqual([
      [[2]],
      3,
    ]);
  });

  test("SC20: a change of the cluster refuses a serial column, and its hint works", () => {
    const update = "UPDATE users SET n = nextval('users_n_seq')";
    const serial = files(withPart("n SERIAL"));
    expect(() => node.planSchema(serial)).toThrow(update);
    expect(() => node.changeSchema(serial, { destructive: true })).toThrow(update);
    node.changeSchema(files(withPart("n INTEGER")));
    node.changeSchema(serial, { destructive: true });
    sql(node.sqlite, update);
    expect(ask(node.sqlite, "SELECT count(DISTINCT n) FROM users")).toEqual([[3]]);
  });
});

test("SC25: refused files do not take effect with a later change of the cluster's schema", () => {
  const other = "CREATE TABLE other (id INTEGER PRIMARY KEY)";
  expect(() => node.migrate(files(unique))).toThrow("would set aside 1 row");
  node.changeSchema(files(`${users}; ${other}`));
  expect(shown()).toBe(3);
  expect(() => node.migrate(files(`${unique}; ${other}`))).toThrow("would set aside 1 row");
  restart(`${unique}; ${other}`);
  expect([shown(), node.schemaTrouble()]).toEqual([3, [expect.stringContaining("set aside")]]);
});

test("SC25: a peer's unique index is applied, although rows here do not fit it", () => {
  const peer = open("b", users);
  const chunks = peer.changeSchema(files(unique)).versions.flatMap((one) => one.chunks);
  peer.sqlite.close();
  node.sqlite.receive(t0, chunks, []);
  expect([shown(), node.sqlite.cluster.left]).toEqual([2, []]);
  restart(unique);
  expect([shown(), node.schemaTrouble()]).toEqual([2, []]);
});
