/** Runs the live query engine on the calling thread: for nodes that are only a database, and for tests. */
import { LiveEngine } from "../../runtime/engine/live/process/live-engine.ts";
import type { LiveAnswer } from "../../runtime/engine/live/messages.ts";
import type { StartLive } from "../../runtime/engine/live/host/live-process.ts";
import { defaultLimits } from "../../runtime/engine/live/process/limits.ts";

/** @param readers the number of reader processes for slow queries; with 0, all run on this thread. */
export function inThread(readers = 0, limits = defaultLimits): StartLive {
  return (answer, ended) => {
    let engine: LiveEngine | null = null;
    return {
      send: (command) => {
        if (command.type === "open") {
          const tell = (told: LiveAnswer): void => queueMicrotask(() => answer(told));
          engine = new LiveEngine(command.options, readers, tell, limits);
        } else engine?.take(command);
      },
      kill: () => {
        engine?.abandon();
        engine = null;
        queueMicrotask(ended);
      },
      workedMs: () => null,
    };
  };
}
