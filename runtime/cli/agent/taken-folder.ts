/** The error for a folder that cannot hold a new node, because it already has a node's files. */

/** The commands that found or join a cluster. */
export type StartCommand = "agent" | "setup";

/** Its message lacks the remedy, which depends on the command. */
export class TakenFolderError extends Error {}

export const takenFolderRemedies: Readonly<Record<StartCommand, string>> = {
  agent: "to start over, choose an empty folder with --dir",
  setup:
    "to start over, run systemctl stop patina, move /var/lib/patina away, and repeat this command",
};
