/**
 * A member that missed a purge may return with a migration that did not see some of this node's versions, whose content the purge
 * has stripped from the log. Only the rows still show those writes, and the migration is about to overwrite them. So they are
 * saved when its record arrives, which is before any of it is applied (OR03), and kept until `late-writes.ts` has converted them.
 */
import type { ActorId } from "../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../core/node/store.ts";
import { conversionKind, schemaTable } from "../../../../../core/schema/schema-rows.ts";
import { decodeChanges, encodeChunks } from "../../../../../core/wire/changes.ts";
import { WireError } from "../../../../../core/wire/wire-error.ts";
import type { Engine } from "../../database/engine.ts";
import { isTable } from "../../tables/rowid-clocks.ts";
import { type Conversion, conversionIds, parseRecord, tablesOf } from "./conversions.ts";
import {
  readStrippedWrites,
  type UnseenWrite,
  unseenVersions,
  writeNameOf,
} from "./unseen-writes.ts";

/** `patina_awaited` has the versions with such records. `name` in `patina_saved` is the result of `writeNameOf`. */
const tablesSql = `
CREATE TABLE IF NOT EXISTS patina_awaited (actor TEXT, version INTEGER, PRIMARY KEY (actor, version));
CREATE TABLE IF NOT EXISTS patina_saved (
  name BLOB PRIMARY KEY,
  id INTEGER NOT NULL,
  actor TEXT NOT NULL,
  version INTEGER NOT NULL,
  ms INTEGER NOT NULL,
  counter INTEGER NOT NULL,
  changes BLOB NOT NULL
)`;

type SavedRow = [id: number, ActorId, version: number, ms: number, counter: number, Uint8Array];

const schemaTableBytes = Buffer.from(schemaTable);

/** Call with all chunks that arrive, before they are merged or staged. */
export function saveUnseenWrites(engine: Engine, chunks: readonly Chunk[]): void {
  const { collection } = engine.purges;
  if (collection.erases !== true && collection.agreed?.erases !== true) return;
  for (const chunk of chunks) {
    for (const conversion of conversionsIn(engine, chunk)) {
      const versions = unseenVersions(engine, conversion);
      if (versions.length === 0) continue;
      const writes = readStrippedWrites(engine, versions, tablesOf(conversion.steps));
      engine.inTransaction(() => save(engine, chunk, writes));
    }
  }
}

function conversionsIn(engine: Engine, chunk: Chunk): Conversion[] {
  const { actors } = engine;
  const { actor, version, payload } = chunk;
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  if (!bytes.includes(schemaTableBytes) || actors.find(actor)?.held.has(version)) return [];
  try {
    return [...decodeChanges(payload, chunk)].flatMap(({ table, key, cells }) => {
      if (table !== schemaTable || key[0] !== conversionKind) return [];
      // A purge is erasing the statements of a record that is applied already.
      if (conversionIds(engine).includes(key[2] as string)) return [];
      const cell = cells.find(({ column }) => column === "sql");
      const record = cell !== undefined && "value" in cell ? parseRecord(cell.value) : null;
      return record === null ? [] : [{ ...record, id: `${actor}/${version}`, logId: Infinity }];
    });
  } catch (error) {
    // The merge rejects the version.
    if (error instanceof WireError) return [];
    throw error;
  }
}

function save({ db }: Engine, record: Chunk, writes: readonly UnseenWrite[]): void {
  db.exec(tablesSql);
  db.prepare("REPLACE INTO patina_awaited VALUES (?, ?)").run(record.actor, record.version);
  const insert = db.prepare("INSERT OR IGNORE INTO patina_saved VALUES (?, ?, ?, ?, ?, ?, ?)");
  for (const [name, parts] of Map.groupBy(writes, writeNameOf)) {
    const { actor, logged } = parts[0] as UnseenWrite;
    const { id, version, hlc } = logged;
    const changes = parts.map(({ change }) => change);
    const [payload] = encodeChunks(changes, Number.MAX_SAFE_INTEGER);
    insert.run(Buffer.from(name), id, actor, version, hlc.ms, hlc.counter, payload);
  }
}

export function readSavedWrites({ db }: Engine): UnseenWrite[] {
  if (!isTable(db, "patina_saved")) return [];
  const select = db.prepare("SELECT id, actor, version, ms, counter, changes FROM patina_saved");
  return (select.raw().all() as SavedRow[]).flatMap(([id, actor, version, ms, counter, bytes]) => {
    const logged = { id, version, hlc: { ms, counter }, count: 0 };
    return Array.from(decodeChanges(bytes), (change) => ({ actor, logged, change }));
  });
}

/**
 * Drops the saved writes, unless a migration may still need them. Call in a transaction.
 * @param isSettled whether the migrations that are applied have been looked at
 * @returns whether none is left
 */
export function dropSavedWrites({ db, actors }: Engine, isSettled: boolean): boolean {
  if (!isTable(db, "patina_awaited")) return true;
  if (!isSettled) return false;
  const select = db.prepare<[], [ActorId, number, number]>(
    `SELECT actor, version, EXISTS (SELECT 1 FROM patina_stage AS s WHERE s.actor = a.actor AND a.version BETWEEN first AND last)
      FROM patina_awaited AS a`,
  );
  for (const [actor, version, isStaged] of select.raw().all())
    if (isStaged === 1 || actors.find(actor)?.partials.has(version) === true) return false;
  db.exec("DROP TABLE patina_awaited; DROP TABLE patina_saved");
  return true;
}
