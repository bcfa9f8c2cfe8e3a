/** Reads this node's writes that a migration did not see: from the log, or from the rows if a purge has stripped the log. */
import type { ActorId } from "../../../../../core/base/ids.ts";
import { compareHlc } from "../../../../../core/clock/hlc.ts";
import type { LoggedVersion } from "../../log/version-log.ts";
import { decodeChanges, type RowChange } from "../../../../../core/wire/changes.ts";
import type { Conversion } from "./conversions.ts";
import type { Engine } from "../../database/engine.ts";
import type { VersionRange } from "../../../../../core/node/store.ts";
import { VersionSet } from "../../../../../core/sync/version-set.ts";
import { strippedChanges } from "../../merge/stripped-changes.ts";
import type { ActorLog } from "../../log/actor-table.ts";
import { rowNameOf } from "../../../../../core/rejoin/unseen-rows.ts";

/** One version's changes to a row. */
export interface UnseenWrite {
  readonly actor: ActorId;
  readonly logged: LoggedVersion;
  readonly change: RowChange;
}

/** Whether the write was made for the table as it was before the conversion, which lacked it. */
export function isLateFor({ held, logId }: Conversion, { actor, logged }: UnseenWrite): boolean {
  return logged.version > (held[actor] ?? 0) && logged.id < logId;
}

/** The versions of this node, also under its former ids, that the conversion lacked. */
export function unseenVersions(engine: Engine, conversion: Conversion): VersionRange[] {
  const { actors, region } = engine;
  return [...actors.logs].flatMap((log) => {
    const { actor, head, n } = log;
    const from = 1 + (conversion.held[actor] ?? 0);
    if (from > head || (region.has(actor) && conversion.region !== region.name)) return [];
    const to = lastBefore(
      engine,
      { n, actor, head: engine.ownHeadOf(log) },
      from,
      conversion.logId,
    );
    return to < from ? [] : { actor, from, to };
  });
}

/** Finds the actor's last version that was logged before `logId`. It bisects, since years of later versions may follow. */
function lastBefore(
  engine: Engine,
  { n, actor, head }: Pick<ActorLog, "n" | "actor" | "head">,
  from: number,
  logId: number,
): number {
  if (logId === Infinity) return head;
  let low = from - 1;
  let high = head;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((engine.log.highest(n, low + 1, middle)?.id ?? 0) < logId) low = middle;
    else high = middle - 1;
  }
  if (low < from || !engine.purges.purged.stable.has(actor, from)) return low;
  // The search does not see where stripped versions stand.
  let last = engine.log.highest(n, from, low)?.version ?? 0;
  for (const one of engine.timestamps.all(logId))
    if (one.actor === n && one.version <= low) last = Math.max(last, one.version);
  return last;
}

/** Names what one version wrote to one row. */
export function writeNameOf({ actor, logged, change }: UnseenWrite): string {
  return `${actor}/${logged.version}/${rowNameOf(change)}`;
}

/**
 * The writes of these versions to these tables, in the order of the log.
 * @param saved writes of stripped versions that the rows may no longer show
 */
export function readWrites(
  engine: Engine,
  versions: readonly VersionRange[],
  tables: ReadonlySet<string>,
  saved: readonly UnseenWrite[] = [],
  isWanted: (change: RowChange) => boolean = () => true,
): UnseenWrite[] {
  const writes: UnseenWrite[] = [];
  for (const { actor, from, to } of versions) {
    const actorLog = engine.actors.find(actor);
    if (actorLog === undefined) continue;
    const upTo = (version: number) => engine.log.highest(actorLog.n, from, version);
    for (let logged = upTo(to); logged !== null; logged = upTo(logged.version - 1)) {
      for (let index = 0; index < logged.count; index++) {
        const chunk = engine.log.chunk(actorLog, logged, index);
        for (const change of decodeChanges(chunk.payload, chunk))
          if (tables.has(change.table) && isWanted(change)) writes.push({ actor, logged, change });
      }
    }
  }
  const set = VersionSet.of(versions);
  const stripped = preferring(
    saved.filter(({ actor, logged, change }) => {
      return set.has(actor, logged.version) && tables.has(change.table) && isWanted(change);
    }),
    readStrippedWrites(engine, versions, tables, isWanted),
  );
  return [...writes, ...stripped].sort((a, b) => a.logged.id - b.logged.id);
}

/** Reconstructs from the tables' rows the writes of the given versions whose content a purge has stripped from the log. */
export function readStrippedWrites(
  engine: Engine,
  versions: readonly VersionRange[],
  tables: ReadonlySet<string>,
  isWanted: (change: RowChange) => boolean = () => true,
): UnseenWrite[] {
  const stable = VersionSet.of(versions).common(engine.purges.purged.stable);
  if (stable.count === 0) return [];
  engine.flushNow();
  const writes: UnseenWrite[] = [];
  for (const plan of [...tables].flatMap((id) => engine.byId.get(id) ?? [])) {
    const changes = strippedChanges(engine, plan, (one) => stable.has(one.actor, one.version));
    for (const [{ id, actor, version, hlc }, change] of changes)
      if (isWanted(change)) writes.push({ actor, logged: { id, version, hlc, count: 0 }, change });
  }
  return writes;
}

/**
 * As `readWrites`, on a node that is being rebuilt. Each file may lack some: the snapshot those that a migration has
 * overwritten, and the former database those that were overwritten there.
 */
export function readCarriedWrites(
  snapshot: Engine,
  former: Engine,
  versions: readonly VersionRange[],
  tables: ReadonlySet<string>,
): UnseenWrite[] {
  const writes = preferring(
    readWrites(former, versions, tables),
    readWrites(snapshot, versions, tables),
  );
  return writes.sort((a, b) =>
    a.actor === b.actor
      ? a.logged.version - b.logged.version
      : compareHlc(a.logged.hlc, b.logged.hlc),
  );
}

/** The first writes, and those of the others that they lack. */
function preferring(first: readonly UnseenWrite[], others: readonly UnseenWrite[]): UnseenWrite[] {
  const names = new Set(first.map(writeNameOf));
  return [...first, ...others.filter((one) => !names.has(writeNameOf(one)))];
}

/** By `rowNameOf`. */
export function writesByRow(writes: readonly UnseenWrite[]): Map<string, UnseenWrite[]> {
  return Map.groupBy(writes, ({ change }) => rowNameOf(change));
}
