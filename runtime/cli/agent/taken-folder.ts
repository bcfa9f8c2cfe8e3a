/** A folder whose files keep a new node from being made there. */

/** The commands that found or join a cluster. */
export type StartCommand = "agent" | "setup";

/** Its message lacks the remedy, which depends on the command. */
export class TakenFolderError extends Error {}

export const takenFolderRemedies: Readonly<Record<StartCommand, string>> = {
  agent: "to start over, choose an empty folder with --dir",
  setup:
    "to start over, run systemctl stop patina, move /var/lib/patina away, and repeat this command",
};
