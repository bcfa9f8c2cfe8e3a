/** One node for all tests of a file, with `patina import` and `patina export` called in this process. */
import { writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, vi } from "vitest";
import { type ExportFlags, exportCommand } from "../../../runtime/cli/export/export.ts";
import { importCommand } from "../../../runtime/cli/import/import.ts";
import type { ImportFlags } from "../../../runtime/cli/import/source.ts";
import { processTerminal } from "../../../runtime/cli/common/terminal.ts";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { temporaryFolder } from "../../support/patina-process.ts";

export function sharedNode(schema: string, settings: Record<string, string> = {}) {
  const folder = temporaryFolder();
  let cluster: LocalCluster;
  let client: PatinaClient;
  let files = 0;
  beforeAll(async () => {
    const dir = folder.path("");
    vi.stubEnv("XDG_STATE_HOME", dir);
    cluster = await LocalCluster.create({ dir, nodes: 1, schema, settings });
    client = new PatinaClient({ address: (await cluster.start(0)).api });
  });
  afterAll(async () => {
    client.close();
    await cluster.dispose();
  });
  const lines: string[] = [];
  const say = (line: string): void => void lines.push(line);
  const terminal = { ...processTerminal({ quiet: true }), print: say, talk: say, complain: say };
  const newPath = (extension: string): string => folder.path(`${++files}.${extension}`);
  return {
    newPath,
    api: () => cluster.node(0).api,
    client: () => client,
    rows: (sql: string) => client.query(sql, [], { exact: true }).all(),
    /** A database as other programs write it: without foreign keys, and with strings in double quotes. */
    database(sql: string): string {
      const path = newPath("db");
      const options = {
        enableForeignKeyConstraints: false,
        enableDoubleQuotedStringLiterals: true,
      };
      const db = new DatabaseSync(path, options);
      db.exec(`PRAGMA synchronous = OFF; ${sql}`);
      db.close();
      return path;
    },
    text(sql: string | Buffer): string {
      const path = newPath("sql");
      writeFileSync(path, sql);
      return path;
    },
    /** @returns what the command printed. */
    async import(path: string, flags: ImportFlags = { create: true }): Promise<string> {
      await importCommand(path, { ...flags, apiAddr: cluster.node(0).api }, terminal);
      return lines.splice(0).join("\n");
    },
    async export(path: string, flags: ExportFlags = {}): Promise<string> {
      await exportCommand(path, { ...flags, apiAddr: cluster.node(0).api }, terminal);
      return path;
    },
  };
}
