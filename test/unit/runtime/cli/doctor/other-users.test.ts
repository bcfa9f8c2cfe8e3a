/** The node, its operator and its readers are different users, with different environments. */
import { chmodSync, chownSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { reseedCommand } from "../../../../../runtime/cli/backup/reseed.ts";
import { restoreCommand } from "../../../../../runtime/cli/backup/restore.ts";
import { configOf } from "../../../../../runtime/cli/common/config-source.ts";
import { checkConfig } from "../../../../../runtime/cli/config/config-refusals.ts";
import { checkBackups } from "../../../../../runtime/cli/doctor/backup.ts";
import { checkDatabase } from "../../../../../runtime/cli/doctor/checks.ts";
import { minReseedId } from "../../../../../core/life-cycle/reseed-ids.ts";
import { checkSecrets } from "../../../../../runtime/cli/doctor/secrets.ts";
import { silentLog } from "../../../../../runtime/engine/observe/logger.ts";
import { startAgent } from "../../../../../runtime/node/agent.ts";
import { skipFor } from "../../../../support/needs.ts";
import { storeFiles } from "../../engine/store/files.ts";
import { backupCommands } from "../backup/commands.ts";

const [node, reader] = [60_001, 60_002];
const schema = ["CREATE TABLE t (id INTEGER PRIMARY KEY)"];

describe("a node of another user", skipFor(process.getuid?.() === 0 ? null : "needs root"), () => {
  const files = storeFiles(null);
  const at = (name: string): string => files.path(name);
  const { terminal, flagsOf, backUp } = backupCommands(files);

  function makeFolder(): void {
    chmodSync(at("."), 0o755);
    mkdirSync(at("node"), 0o750);
    chownSync(at("node"), node, node);
  }

  /** As a member of the node's group. */
  function read(): unknown {
    process.setegid?.(node);
    process.seteuid?.(reader);
    let db: Database.Database | undefined;
    try {
      db = new Database(at("node/db"), { readonly: true });
      return db.prepare("SELECT count(*) FROM patina_state").pluck().get();
    } finally {
      db?.close();
      process.seteuid?.(0);
      process.setegid?.(0);
    }
  }

  test("its group can read the file after whatever opens it while the node is stopped", async () => {
    makeFolder();
    files.open("a", { path: at("a"), schema }).close();
    await backUp("a");
    const flags = flagsOf("node/db");
    const open = (schema: string[]) => files.open("b", { path: at("node/db"), schema });
    const restore = () => restoreCommand(at("kept/"), flags, terminal);
    const steps = {
      restore,
      "doctor --deep": () => [...checkDatabase(configOf(flags).config, true)],
      "a start and a stop": () => open(schema).close(),
      "a refused start": () => expect(() => open(["CREATE NOTHING"])).toThrow(),
      "restore --replace": () => restoreCommand(at("kept/"), { ...flags, replace: true }, terminal),
      reseed: () => reseedCommand(at("kept/"), flags, terminal),
      "reseed --join": () => reseedCommand(null, { ...flags, join: minReseedId }, terminal),
      "restore beside the empty log": () => {
        rmSync(at("node/db"));
        return restore();
      },
    };
    for (const [name, step] of Object.entries(steps)) {
      // The folder of a replaced database is named after the time.
      vi.setSystemTime(Date.now() + 1000);
      await step();
      expect(read, name).not.toThrow();
      for (const suffix of ["", "-wal", "-shm", "-lock"]) {
        const file = statSync(at(`node/db${suffix}`), { throwIfNoEntry: false });
        expect(file?.uid ?? node, `${name}: db${suffix}`).toBe(node);
      }
    }
  });

  test("config check refuses what only root can read, until the node's group may read it", () => {
    makeFolder();
    mkdirSync(at("closed"), 0o700);
    writeFileSync(at("closed/a.sql"), "");
    writeFileSync(at("node/b.sql"), schema.join(), { mode: 0o640 });
    const flags = flagsOf("node/db", `db.schema_paths=${at("closed/a.sql")},${at("node")}`);
    expect(checkConfig(flags)).toMatchObject({
      code: 3,
      refusals: [
        expect.stringContaining(`let that user enter ${at("closed")},`),
        expect.stringContaining(`cannot read ${at("node/b.sql")}`),
      ],
    });
    chmodSync(at("closed"), 0o711);
    chownSync(at("node/b.sql"), 0, node);
    expect(checkConfig(flags)).toMatchObject({ refusals: [], warnings: [] });
  });

  test.each(["db-peers", "db-registrations", "contacts-db.json", "decrees-db.json"])(
    "it does not start without %s, which a run as root has left unreadable",
    async (name) => {
      makeFolder();
      const file = at(`node/${name}`);
      writeFileSync(file, "{}", { mode: 0o600 });
      const flags = flagsOf("node/db");
      expect(checkConfig(flags).refusals).toEqual([expect.stringContaining(`cannot read ${file}`)]);

      const loaded = configOf(flags);
      process.seteuid?.(node);
      const started = startAgent({
        loaded,
        loadAgain: () => loaded,
        log: { log: silentLog, setLevel: () => {} },
        version: "0",
        failed: () => {},
      }).finally(() => process.seteuid?.(0));
      await expect(started).rejects.toThrow(`cannot read ${file}`);
    },
  );

  test.each([
    { folderMode: 0o755, mode: 0o600, group: node, readers: [] },
    { folderMode: 0o700, mode: 0o644, group: node, readers: [] },
    { folderMode: 0o755, mode: 0o640, group: reader, readers: [] },
    { folderMode: 0o750, mode: 0o640, group: node, readers: ["the database's group"] },
    { folderMode: 0o750, mode: 0o644, group: 0, readers: ["the database's group"] },
    { folderMode: 0o711, mode: 0o644, group: node, readers: ["every user"] },
  ])("doctor says who else can read a key (%#)", ({ folderMode, mode, group, readers }) => {
    makeFolder();
    const key = at("node/api.key");
    writeFileSync(key, "");
    chownSync(key, node, group);
    chmodSync(key, mode);
    chmodSync(at("node"), folderMode);
    const flags = flagsOf("node/db", `api.tls.key_file=${key}`, `api.tls.cert_file=${key}`);
    const found = [...checkSecrets(configOf(flags))];
    expect(found.map(({ what }) => what.split(" can read")[0])).toEqual(readers);
  });
});

test("in a shell without the bucket's keys, backups are judged by what the node reports", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("AWS_ACCESS_KEY_ID", "");
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null");
  const target = "backup.target=s3://bucket/a?endpoint=http://127.0.0.1:1";
  const { config } = configOf({ set: ["inherit=false", target] });
  const verdict = async (counters: Record<string, number>) =>
    (await checkBackups(config, counters))[0]?.verdict;
  const recent = { backup_timestamp_seconds: Math.floor(Date.now() / 1000) };
  expect(await verdict(recent)).toBe("ok");
  expect(await verdict({ backup_timestamp_seconds: 1 })).toBe("warning");
  expect(await verdict({})).toBe("warning");
  expect(await verdict({ ...recent, backup_failing: 1 })).toBe("problem");
});
