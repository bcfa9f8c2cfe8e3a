/** The entry point of `patina agent`. It is bundled separately, so that a node loads no other command. */
import { runCommands } from "../common/command-line.ts";
// These are imported on demand elsewhere. Every node needs them, so they belong in the bundle's first file.
import "../../front/workers/api-front.ts";
import "./agent.ts";
import { add } from "./command.ts";

export function runCommandLine(args: readonly string[]): Promise<number> {
  return runCommands({ "Run a node:": [add] }, args);
}
