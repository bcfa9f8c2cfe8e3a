/** Runs the backup commands in this process, on stores in files. */
import { backupCommand } from "../../../../../runtime/cli/backup/backup.ts";
import { processTerminal, type Terminal } from "../../../../../runtime/cli/common/terminal.ts";
import { afterEach, beforeEach, vi } from "vitest";
import type { StoreFiles } from "../../engine/store/files.ts";

export interface Commands {
  readonly terminal: Terminal;
  /** What the commands have written since the last call. */
  readonly said: () => string;
  readonly flagsOf: (db: string, ...settings: string[]) => { readonly set: string[] };
  /** Adds a backup to the folder `kept`, a minute after the one before. @returns its name */
  readonly backUp: (db: string, ...settings: string[]) => Promise<string>;
}

/** To be called inside `describe`. Stops the clock. */
export function backupCommands(files: StoreFiles): Commands {
  const lines: string[] = [];
  const say = (text: string): void => void lines.push(text);
  const terminal = { ...processTerminal({ quiet: true }), print: say, talk: say, complain: say };
  const flagsOf = (db: string, ...settings: string[]) => ({
    set: ["inherit=false", `db.path=${files.path(db)}`, ...settings],
  });
  beforeEach(() => {
    lines.length = 0;
    vi.setSystemTime(Date.now());
  });
  afterEach(() => void vi.useRealTimers());
  return {
    terminal,
    flagsOf,
    said: () => lines.splice(0).join("\n"),
    async backUp(db, ...settings) {
      vi.setSystemTime(Date.now() + 60_000);
      const flags = { ...flagsOf(db, ...settings), json: true } as const;
      await backupCommand(files.path("kept/"), flags, terminal);
      return (JSON.parse(lines.pop() ?? "") as { name: string }).name;
    },
  };
}
