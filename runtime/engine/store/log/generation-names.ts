/**
 * Encodes, in a row's clock (merge metadata), the name of its generation: the actor and version of its insert (CR36). Most rows
 * were written whole by the version that inserted them, and their clock is that version's log id, which thus names the generation
 * too. Before the file had named generations, the same number meant a generation without a name (the "common slot"). So the file
 * records the first log id of the new meaning, and no clock had to be rewritten.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import { isSameGeneration, generationBornIn, ownEndIn } from "../../../../core/crdt/generation.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import type { Generation, VersionName } from "../../../../core/wire/changes.ts";
import type { ActorTable } from "./actor-table.ts";
import type { LogOrigin } from "./log-origin.ts";

/** Added to the log id in the clock of a row in the common slot, where the id alone would name a generation. */
export const commonOffset = 2 ** 46;

export const firstGeneration: Generation = { causalLength: 1 };
const firstTombstone: Generation = { causalLength: 2 };

export class GenerationNames {
  readonly #actors: ActorTable;
  /** From this log id on, a plain number names a generation (`database/named-since.ts`). */
  since = Infinity;

  constructor(actors: ActorTable) {
    this.#actors = actors;
  }

  get hasAny(): boolean {
    return this.since !== Infinity;
  }

  /** The name for rows that a local version inserts into this table: that version, or null in the table of the cluster's schema. */
  nameIn(table: string, version: VersionName): VersionName | null {
    return table === schemaTable ? null : version;
  }

  /** The generation, or the tombstone, of a row whose clock is this number. @param origin its log row */
  generationOf(cell: number, origin: LogOrigin): Generation {
    if (origin.id < this.since || Math.abs(cell) > commonOffset)
      return cell > 0 ? firstGeneration : firstTombstone;
    return cell > 0 ? generationBornIn(origin) : ownEndIn(origin);
  }

  /** The clock of a generation or tombstone that `origin` wrote whole; 0 if no number stands for that. */
  numberOf(generation: Generation, origin: LogOrigin): number {
    const { id } = origin;
    const sign = generation.causalLength % 2 === 1 ? 1 : -1;
    if (generation.inserter === undefined)
      return generation.causalLength > 2 ? 0 : sign * (id < this.since ? id : id + commonOffset);
    if (id < this.since) return 0;
    return isSameGeneration(generation, sign > 0 ? generationBornIn(origin) : ownEndIn(origin))
      ? sign * id
      : 0;
  }

  /** The number by which longer clocks refer to an inserter; 0 for the common slot. */
  codeOf(inserter: ActorId | undefined): number {
    return inserter === undefined ? 0 : this.#actors.findOrAdd(inserter).n + 1;
  }

  inserterOf(code: number): ActorId | undefined {
    return code === 0 ? undefined : this.#actors.idOf(code - 1);
  }
}
