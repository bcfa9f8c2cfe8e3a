/** The entry point of the live query process. */
import { freeWhenIdle, giveBackSignal } from "../../../base/process/idle-gc.ts";
import { ParentPipe } from "../../../base/process/parent-pipe.ts";
import { childHeapGrowsPercent, tuneOnceStarted } from "../../../base/process/v8-options.ts";
import { LiveEngine } from "./live-engine.ts";
import type { LiveAnswer, LiveCommand } from "../messages.ts";
import { defaultLimits } from "./limits.ts";

const maxReaders = 2;
const maxUnsentBytes = 64 * 1024;
let engine: LiveEngine | null = null;

const pipe: ParentPipe<LiveCommand> = new ParentPipe((command) => {
  if (command.type === "open")
    engine = new LiveEngine(
      command.options,
      maxReaders,
      send,
      defaultLimits,
      () => pipe.waiting > maxUnsentBytes,
    );
  else engine?.take(command);
});

function send(answer: LiveAnswer): void {
  pipe.send(answer);
}

tuneOnceStarted(childHeapGrowsPercent);
// Registered first, so that the garbage collection on the same signal frees what this drops.
process.on(giveBackSignal, () => engine?.giveBack());
freeWhenIdle();
