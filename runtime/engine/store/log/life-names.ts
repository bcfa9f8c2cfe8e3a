/**
 * How clocks name lives (CR36) in few bytes. Most rows were written whole by the version that inserted them, and their
 * clock is that version's log id, which thus names the life too. Before the file had named lives, the same number meant the
 * common slot. So the file records the first log id of the new meaning, and no clock had to be rewritten.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import { isSameLife, lifeBornIn, ownEndIn } from "../../../../core/crdt/life.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import type { Life, VersionName } from "../../../../core/wire/changes.ts";
import type { ActorTable } from "./actor-table.ts";
import type { LogOrigin } from "./log-origin.ts";

/** Added to the log id in the clock of a row in the common slot, where the id alone would name a life. */
export const commonOffset = 2 ** 46;

export const firstLife: Life = { causalLength: 1 };
const firstTombstone: Life = { causalLength: 2 };

export class LifeNames {
  readonly #actors: ActorTable;
  /** From this log id on, a plain number names a life (`database/named-since.ts`). */
  since = Infinity;

  constructor(actors: ActorTable) {
    this.#actors = actors;
  }

  get hasAny(): boolean {
    return this.since !== Infinity;
  }

  /** What the lives that a local version begins in this table are named by. Rows of the cluster's schema have no name. */
  nameIn(table: string, version: VersionName): VersionName | null {
    return table === schemaTable ? null : version;
  }

  /** The life, or the tombstone, of a row whose clock is this number. @param origin its log row */
  lifeOf(cell: number, origin: LogOrigin): Life {
    if (origin.id < this.since || Math.abs(cell) > commonOffset)
      return cell > 0 ? firstLife : firstTombstone;
    return cell > 0 ? lifeBornIn(origin) : ownEndIn(origin);
  }

  /** The clock of a life or tombstone that `origin` wrote whole; 0 if no number stands for that. */
  numberOf(life: Life, origin: LogOrigin): number {
    const { id } = origin;
    const sign = life.causalLength % 2 === 1 ? 1 : -1;
    if (life.inserter === undefined)
      return life.causalLength > 2 ? 0 : sign * (id < this.since ? id : id + commonOffset);
    if (id < this.since) return 0;
    return isSameLife(life, sign > 0 ? lifeBornIn(origin) : ownEndIn(origin)) ? sign * id : 0;
  }

  /** The number by which longer clocks refer to an inserter; 0 for the common slot. */
  codeOf(inserter: ActorId | undefined): number {
    return inserter === undefined ? 0 : this.#actors.findOrAdd(inserter).n + 1;
  }

  inserterOf(code: number): ActorId | undefined {
    return code === 0 ? undefined : this.#actors.idOf(code - 1);
  }
}
