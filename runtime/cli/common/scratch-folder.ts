/** A folder for unfinished files. It is removed even if the command is interrupted. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export async function withScratchFolder<T>(
  parent: string,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(parent, ".patina-"));
  const remove = (): void => {
    for (const signal of signals) process.off(signal, onSignal);
    process.off("exit", remove);
    rmSync(folder, { recursive: true, force: true });
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    // A command that handles the signal itself ends in its own way.
    if (process.listenerCount(signal) > 1) return;
    remove();
    process.kill(process.pid, signal);
  };
  for (const signal of signals) process.prependListener(signal, onSignal);
  process.on("exit", remove);
  try {
    return await work(folder);
  } finally {
    remove();
  }
}
