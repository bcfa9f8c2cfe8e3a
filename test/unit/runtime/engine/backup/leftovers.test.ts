/** What a backup that was killed has left is removed later, and nothing else is. */
import { existsSync, globSync, mkdirSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { describe, expect, test } from "vitest";
import { FolderTarget } from "../../../../../runtime/engine/backup/folder-target.ts";
import { makeBackup } from "../../../../../runtime/engine/backup/make-backup.ts";
import { BackupError, nameStem } from "../../../../../runtime/engine/backup/target.ts";
import {
  noteBackupFile,
  removeLeftovers,
} from "../../../../../runtime/engine/store/copies/backup-leftovers.ts";
import { storeFiles } from "../store/files.ts";
import { backupCommands } from "../../cli/backup/commands.ts";

/** Above the largest process id of any system. */
const dead = 2 ** 31 - 1;

describe("an interrupted backup", () => {
  const files = storeFiles(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
  const at = (name: string): string => files.path(name);
  const { backUp } = backupCommands(files);
  const make = (names: readonly string[]): void => {
    for (const name of names) {
      mkdirSync(dirname(at(name)), { recursive: true });
      writeFileSync(at(name), "");
    }
  };

  test("is cleared away by the next one, beside the database and in the target", async () => {
    files.open("a", { synchronous: "off" });
    const [old, young] = [3, 0].map((days) => nameStem(Date.now() - days * 86_400_000, "0badcafe"));
    const reused = `state.db.temporary-${process.ppid}-1`;
    const gone = [
      reused,
      `state.db.temporary-${dead}-0/${old}-0000`,
      `state.db.temporary-${dead}-1.partial`,
      `state.db-backup-${dead}/${old}-0000`,
      `state.db-backup/${old}-0000`,
      `kept/packs/${old}-0000`,
      `kept/packs/.${old}-0001.abc123/${old}-0001`,
      `kept/backups/.${old}-n.abc123/${old}-n`,
    ];
    const stay = [
      `state.db.temporary-${process.ppid}-0`,
      "state.db-backup-20261224",
      "state.db-backup-20261225/state.db",
      `kept/packs/${young}-0000`,
      `kept/packs/.${young}-0001.abc123/${young}-0001`,
      "kept/packs/.notes.abc123",
    ];
    make([...gone, ...stay]);
    utimesSync(at(reused), 0, 0);
    await backUp("state.db");
    expect([...gone, ...stay].filter((name) => existsSync(at(name)))).toEqual(stay);
  });

  test("to a file in another folder is cleared away at the next start", () => {
    make(["far/monday.db.partial", "far/monday.db.partial-journal", "far/other.partial"]);
    noteBackupFile(at("state.db"), at("far/monday.db"));
    removeLeftovers(at("state.db"));
    expect(globSync(at("{far/*,state*}"))).toEqual([at("far/other.partial")]);
  });

  test("that fails removes its packs at once", async () => {
    files.open("a", { synchronous: "off" });
    mkdirSync(at("kept"));
    const target = new FolderTarget(at("kept"));
    target.read = () => Promise.reject(new BackupError("failed", "cut off"));
    const node = { name: "n", id: "1", region: "" };
    const about = { version: "1", keepDays: 1, node, cluster: { id: 0, name: null } };
    const options = { path: at("state.db"), spool: at("spool"), nowMs: Date.now, run: "0badcafe" };
    await expect(makeBackup({ ...options, target, about })).rejects.toThrow("cut off");
    expect(readdirSync(at("kept/packs"))).toEqual([]);
  });
});
