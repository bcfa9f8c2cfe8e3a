/** Decodes a version's chunks into the `changes` and `census` fields of a trace's `commit` line. */
import type { Chunk } from "../node/store.ts";
import { decodeCensus, isCensus } from "../wire/census.ts";
import { decodeChanges, type RowChange } from "../wire/changes.ts";
import { tagValue } from "./tagged-value.ts";
import type { TraceCensus, TraceChange } from "./trace-event.ts";

/** @throws WireError on a malformed payload. */
export function traceChanges(chunks: readonly Chunk[]): TraceChange[] {
  return chunks.flatMap((chunk) => decodeChanges(chunk.payload, chunk).map(traceChange));
}

/** Empty unless the version is a census, a list of the rows that are still alive (CT25). @throws WireError on a malformed payload. */
export function traceCensus(chunks: readonly Chunk[]): { readonly census?: TraceCensus } {
  const parts = chunks.flatMap(({ payload }) => (isCensus(payload) ? decodeCensus(payload) : []));
  if (parts.length === 0) return {};
  const ranges = parts.flatMap((part) => part.versions);
  const versions = ranges.map(({ actor, from, to }) => [actor, from, to] as const);
  return {
    census: { versions, survivors: parts.flatMap((part) => part.survivors.map(traceChange)) },
  };
}

function traceChange({ table, key, causalLength, cells, inserter }: RowChange): TraceChange {
  const written: TraceChange[3] = cells.map((cell) =>
    "add" in cell
      ? [cell.column, { add: tagValue(cell.add) }]
      : [cell.column, tagValue(cell.value)],
  );
  const change = [table, key.map(tagValue), causalLength, written] as const;
  return inserter === undefined ? change : [...change, inserter];
}
