/** Reads a file as `patina import` does, with a plain SQLite database in place of a node. */
import { writeFileSync } from "node:fs";
import type Database from "better-sqlite3";
import { Input } from "../../runtime/cli/import/input.ts";
import { formatOf, openSource } from "../../runtime/cli/import/open-source.ts";
import type { ImportFlags, Row } from "../../runtime/cli/import/source.ts";
import type { PatinaClient } from "../../runtime/client/client.ts";

export async function readImport(
  path: string,
  content: string | Buffer,
  given: ImportFlags = {},
  db?: Database.Database,
) {
  writeFileSync(path, content);
  const input = await Input.open(path, given.encoding);
  const notes: string[] = [];
  input.onNote = (note) => notes.push(note);
  const query = (sql: string, [first]: unknown[] = []) =>
    Promise.resolve(db?.prepare(sql).raw().all({ 1: first }));
  const client = db === undefined ? null : ({ query } as unknown as PatinaClient);
  try {
    const flags = { ...given, dryRun: true } as const;
    const source = await openSource(formatOf(input, flags.format), { input, flags, client });
    const items: Row[] = [];
    for await (const groups of source.read()) items.push(...(groups.flat() as Row[]));
    const { columns, key } = Object.fromEntries(source.facts);
    return {
      columns,
      key,
      schema: source.schema.map(({ sql }) => sql).join(";"),
      items,
      rows: items.map(({ values }) => values),
      notes: [...source.notes, ...notes].join("\n"),
    };
  } finally {
    await input.close();
  }
}
