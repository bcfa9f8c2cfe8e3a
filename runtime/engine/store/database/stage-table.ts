/** Stores staged versions, which wait for an earlier write (`core/order/stage.ts`). A row is a segment: a list of chunks. */
import { assert } from "../../../../core/base/assert.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Chunk, VersionRange } from "../../../../core/node/store.ts";
import type { Segment } from "../../../../core/order/port.ts";
import { rangeOf } from "../../../../core/order/stage.ts";
import { chunkSize, readChunk, readSeal, writeChunk } from "../../../../core/wire/chunk.ts";
import { Reader } from "../../../../core/wire/reader.ts";
import { Writer } from "../../../../core/wire/writer.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { loadPayload, storePayload } from "../log/payload.ts";

export const stageTableSql = `CREATE TABLE IF NOT EXISTS patina_stage (
  actor TEXT NOT NULL,
  last INTEGER NOT NULL,
  idx INTEGER NOT NULL,
  first INTEGER NOT NULL,
  since INTEGER NOT NULL,
  sum INTEGER NOT NULL,
  chunks BLOB NOT NULL,
  PRIMARY KEY (actor, last, idx)
);`;

const noSeal = new Uint8Array(0);

export function writeSegment(statements: StatementCache, wallMs: number, segment: Segment): void {
  const writer = new Writer(segment.reduce((size, chunk) => size + chunkSize(chunk) + 1, 0));
  for (const chunk of segment) {
    writeChunk(writer, chunk);
    writer.bytes(chunk.seal ?? noSeal);
  }
  // Not compressed: a segment is soon read again and deleted.
  const { sum, bytes } = storePayload(writer.finish(), Infinity, null);
  const { actor, from, to } = rangeOf(segment);
  statements
    .get("REPLACE INTO patina_stage VALUES (?, ?, ?, ?, ?, ?, ?)")
    .run(actor, to, (segment[0] as Chunk).index, from, Math.floor(wallMs), sum, bytes);
}

/** @throws CorruptionError */
export function readSegment(
  statements: StatementCache,
  actor: ActorId,
  version: number,
  index: number,
): Segment {
  const row = statements
    .get(
      "SELECT sum, chunks FROM patina_stage WHERE actor = ? AND (last, idx) >= (?, ?) ORDER BY last, idx LIMIT 1",
    )
    .raw()
    .get(actor, version, index) as [number, Uint8Array] | undefined;
  assert(row !== undefined, "a staged version is in the file");
  const reader = new Reader(loadPayload(...row, null, `staged version ${version} of ${actor}`));
  const segment: Chunk[] = [];
  while (reader.remaining > 0) segment.push(readSeal(reader, readChunk(reader)));
  return segment;
}

export function listSegments(statements: StatementCache): Iterable<VersionRange> {
  return statements
    .get(`SELECT actor, first AS "from", last AS "to" FROM patina_stage ORDER BY actor, last`)
    .iterate() as Iterable<VersionRange>;
}

/** When the actor's first staged version arrived. */
export function stagedSince(statements: StatementCache, actor: ActorId): number {
  const first = "SELECT since FROM patina_stage WHERE actor = ? ORDER BY last, idx LIMIT 1";
  return statements.pluck(first).get(actor) as number;
}

export function deleteSegments(statements: StatementCache, actor: ActorId, upTo: number): void {
  statements.get("DELETE FROM patina_stage WHERE actor = ? AND last <= ?").run(actor, upTo);
}
