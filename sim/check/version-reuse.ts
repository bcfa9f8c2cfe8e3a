/**
 * Checks that no version number is used for two transactions, by its actor or in transit: what a node stores under a
 * number is what was committed under it, byte for byte.
 */
import { compareHlc } from "../../core/clock/hlc.ts";
import { bytesEqual } from "../../core/crdt/value.ts";
import type { StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { Chunk } from "../../core/node/store.ts";
import { decodeChanges, isAbridged } from "../../core/wire/changes.ts";
import { rowName, type VersionRecord } from "../host/history.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";

export class VersionReuse implements Check {
  readonly #context: CheckContext;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  /** Called after `History.record`, which keeps the earlier version if a number is used twice. */
  committed(node: SimNode, chunks: readonly Chunk[]): void {
    const first = chunks[0] as Chunk;
    const known = this.#context.history.get(first.actor, first.version);
    if (known === undefined || known.chunks === chunks) return;
    this.#context.report(
      "version-reuse",
      node.n,
      `version ${first.version} of ${first.actor.slice(0, 8)} is used again; it was committed at ${known.atUs / 1000} ms already`,
    );
  }

  stored(node: SimNode, request: StoreRequest, response: StoreResponse): void {
    if (request.type !== "receive" || response.type !== "receive") return;
    for (const chunk of request.chunks) {
      const known = this.#context.history.get(chunk.actor, chunk.version);
      const same =
        known !== undefined && (isSame(known.chunks[chunk.index], chunk) || isPartOf(known, chunk));
      // A hostile peer may invent actors of its own; it must not forge other actors' versions.
      if (same || (known === undefined && this.#context.hostile)) continue;
      const outcome = response.versions.find(
        (v) => v.actor === chunk.actor && v.version === chunk.version,
      );
      if (outcome?.type === "rejected" || outcome?.type === "known") continue;
      this.#context.report(
        "version-reuse",
        node.n,
        `chunk ${chunk.index} of version ${chunk.version} of ${chunk.actor.slice(0, 8)} is not what was committed`,
      );
    }
  }
}

function isSame(a: Chunk | undefined, b: Chunk): boolean {
  if (a === undefined || a.count !== b.count) return false;
  return compareHlc(a.hlc, b.hlc) === 0 && bytesEqual(a.payload, b.payload);
}

/** A returning node may have only what its rows still show of a version (CT24). That must be a part of the original. */
function isPartOf(known: VersionRecord, chunk: Chunk): boolean {
  if (!isAbridged(chunk.payload) || compareHlc(known.hlc, chunk.hlc) !== 0) return false;
  return decodeChanges(chunk.payload, chunk).every(
    ({ table, key, inserter, causalLength, cells }) => {
      const name = rowName(table, key);
      const originals = known.rows.filter(
        (row, i) =>
          known.written[i]?.name === name &&
          row.inserter === inserter &&
          row.causalLength === causalLength,
      );
      const columns = originals.flatMap((row) => row.cells.map(({ column }) => column));
      return originals.length > 0 && cells.every(({ column }) => columns.includes(column));
    },
  );
}
