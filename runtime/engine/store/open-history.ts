/** Connects a store to the files of its history, which records the old and new values of local transactions. */
import type { ActorId } from "../../../core/base/ids.ts";
import type { Engine } from "./database/engine.ts";
import { historyFolderOf } from "./history/format.ts";
import { eraseHistory, HistoryFiles } from "./history/history-files.ts";
import { HistoryRecorder } from "./history/recorder.ts";
import type { SqliteStoreOptions } from "./store-options.ts";

/** Call when the engine knows its versions, and before it writes one. @returns null if no history is kept */
export function openHistory(
  engine: Engine,
  { path, name = "", history }: SqliteStoreOptions,
): HistoryRecorder | null {
  if (history === undefined || path === ":memory:") return null;
  const folder = historyFolderOf(path);
  if (history.keptMs === 0) {
    eraseHistory(folder);
    return null;
  }
  const headOf = (actor: ActorId): number => engine.actors.find(actor)?.head ?? 0;
  const actors = (): ActorId[] =>
    engine.region.isKept ? [engine.identity.actor, engine.regionalActor] : [engine.identity.actor];
  return new HistoryRecorder({
    files: new HistoryFiles({ ...history, folder, actors, headOf, now: () => Date.now() }),
    actorOf: (actor) => {
      const region = actor === engine.identity.actor ? null : engine.region.name;
      return { actor, node: name, region };
    },
    headOf,
    plans: () => engine.plans,
  });
}
