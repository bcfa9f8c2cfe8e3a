/** After `patina schema apply`, `config check` accepts the schema files that a start accepts. */
import { writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { ActorId } from "../../../../../core/base/ids.ts";
import { checkConfig } from "../../../../../runtime/cli/config/config-refusals.ts";
import { NodeStore } from "../../../../../runtime/engine/writer/process/node-store.ts";
import { backupCommands } from "../backup/commands.ts";
import { storeFiles } from "../../engine/store/files.ts";

const t = (rest: string, name = "t"): string =>
  `CREATE TABLE ${name} (id TEXT NOT NULL PRIMARY KEY, ${rest});`;
const first = t("v TEXT");

describe("config check", () => {
  const files = storeFiles([first]);
  const { flagsOf } = backupCommands(files);

  test.each([
    ["a column has another type", t("v INTEGER")],
    ["a column was added", t("v TEXT, w TEXT NOT NULL DEFAULT ''")],
    ["a constraint was added", t("v TEXT UNIQUE")],
    ["a table has another name", t("v TEXT", "u /* patina: was t */")],
    [
      "the key has changed",
      "CREATE TABLE t (id TEXT NOT NULL, v TEXT NOT NULL DEFAULT '', PRIMARY KEY (id, v));",
    ],
    ["a view was added", `${t("v INTEGER")} CREATE VIEW w AS SELECT v FROM t;`],
  ])("accepts the former files, as a start does, after %s", (_, applied) => {
    const path = files.path("a");
    const actor = "a".repeat(32) as ActorId;
    const node = new NodeStore({ path, actor, schema: [first], synchronous: "off" }, () => {});
    node.changeSchema([{ name: "new.sql", text: applied }], { destructive: true });
    node.sqlite.close();
    const file = files.path("schema.sql");
    writeFileSync(file, first);
    const { refusals } = checkConfig(flagsOf("a", `db.schema_paths=${file}`));
    expect(refusals).toEqual([]);
    expect(() => files.open("a", { path, synchronous: "off" })).not.toThrow();
  });
});
