/** A rebuilt node's local tables hold the same as those of a node that saw every schema change arrive. */
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { installSnapshot } from "../../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { rebuild } from "../../../../../../runtime/engine/writer/rebuild/build-store.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { ask, sql, sync } from "../../store/stores.ts";
import { undoNext } from "../../../../../support/undo-next.ts";

const was = (name: string) => `/* patina: was ${name} */`;
const first = "t (KEY, v TEXT, w TEXT)";
const renamed = `u ${was("t")} (KEY, x ${was("v")} TEXT, w TEXT)`;
const narrow = "t (KEY, v TEXT)";
const [dropped, undo] = ["", "undo"];

const histories = {
  "a renamed table (soak seed 1798512498100)": [`u ${was("t")} (KEY, v TEXT, w TEXT)`, undo],
  "a table that takes the former name": [renamed, `${renamed}; ${first}`],
  "a column that takes the former name": [`t (KEY, x ${was("v")} TEXT, w TEXT, v TEXT)`],
  "a table that is renamed, dropped and restored": [renamed, dropped, undo],
  "a column that is dropped, restored and renamed": [narrow, undo, renamed],
  "a column and then its table, dropped and restored": [narrow, dropped, undo, undo],
  "a table that is dropped and restored twice": [dropped, undo, dropped, undo],
  "a restored column whose table is dropped and restored": [narrow, undo, dropped, undo],
  "a table that is dropped and created again": [dropped, first],
  "a column that is dropped and added again": [narrow, first],
};

function open(path: string, name: string): NodeStore {
  return new NodeStore({ path, actor: actorId(name.repeat(32)), schema: [] }, () => {});
}

async function verify(author: NodeStore, snapshot: string): Promise<void> {
  const { sqlite } = open(snapshot, "d");
  const proof = await rebuild(author.sqlite, sqlite, () => Promise.resolve(null));
  sqlite.close();
  expect(proof).toEqual({ type: "proven" });
}

function contents({ sqlite }: NodeStore): unknown {
  const names = ask(
    sqlite,
    "SELECT name FROM sqlite_schema WHERE name IN ('t', 'u', 'sqlite_sequence') ORDER BY 1",
  );
  return names.flatMap(([name]) =>
    ask(sqlite, `SELECT '${name as string}', * FROM ${name as string} ORDER BY 2`),
  );
}

describe.each([
  ["plain", "id INTEGER PRIMARY KEY AUTOINCREMENT", "", /./],
  ["verified", "id INTEGER PRIMARY KEY AUTOINCREMENT", "", /./],
  // The kind of key matters where saved values must find their rows.
  ["plain", "id ANY PRIMARY KEY", "STRICT, WITHOUT ROWID", /restored column/],
  ["plain", "id INTEGER", "", /restored column/],
])("from a %s snapshot, with %s", async (kind, key, options, chosen) => {
  function change(author: NodeStore, step: string, peers: NodeStore[]): void {
    const tables = step
      .split(";")
      .filter(Boolean)
      .map((one) => `CREATE TABLE /* patina: local */ ${one.replace("KEY", key)} ${options};`);
    const text = `CREATE TABLE z (id INTEGER PRIMARY KEY); ${tables.join("")}`;
    if (step === undo) undoNext(author, { destructive: true });
    else author.changeSchema([{ name: "s.sql", text }], { destructive: true });
    for (const peer of peers) {
      sync(author.sqlite, peer.sqlite, Date.now());
      peer.carry();
    }
  }

  /** The node misses the steps from `from` to `to`, and is then rebuilt. */
  async function compare(steps: readonly string[], from: number, to: number) {
    const folder = testFolder();
    const [path, snapshot] = [join(folder, "state.db"), join(folder, "snapshot.db")];
    const [author, witness] = [open(":memory:", "a"), open(":memory:", "b")];
    let node = open(path, "c");
    onTestFinished(() => [author, witness, node].forEach(({ sqlite }) => sqlite.close()));
    change(author, first, [witness, node]);
    sql(author.sqlite, "INSERT INTO t VALUES (1, 'of the', 'author')");
    for (const { sqlite } of [witness, node]) {
      sql(sqlite, "INSERT INTO t VALUES (50, '', ''), ('03', 'v3', 'w3'), (2, 'v2', 'w2')");
      sql(sqlite, "DELETE FROM t WHERE id = 50");
    }
    for (const [i, step] of steps.entries()) {
      change(author, step, i >= from && i <= to ? [witness] : [witness, node]);
      if (i === to) {
        node.sqlite.close();
        if (kind === "plain") author.sqlite.file.backupTo(snapshot);
        else await verify(author, snapshot);
        await installSnapshot(path, snapshot, null);
        node = open(path, "c");
      }
      if (i >= to)
        expect(contents(node), `missed ${from} to ${to}, after ${i}`).toEqual(contents(witness));
    }
  }

  const cases = Object.entries(histories).filter(([title]) => chosen.test(title));
  test.each(cases)("CT05: a rebuild follows %s", async (_, steps) => {
    expect.hasAssertions();
    for (const to of steps.keys())
      for (let from = 0; from <= to; from++) await compare(steps, from, to);
  });
});
