/** `patina lock`. */
import { lockTtl } from "../../client/wire/locks.ts";
import { seconds, wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("lock")
    .description(
      "Runs a command while holding a lock of the cluster, and stops it if the lock is lost.",
    )
    .argument("<name>", "the lock's name")
    .argument("<command...>", "after --, a program and its arguments; it gets PATINA_LOCK_TOKEN")
    .option(
      "--wait <SECONDS>",
      "give up after this time; 0 tries once (default: no limit)",
      seconds("--wait"),
    )
    .option(
      "--ttl <SECONDS>",
      "stop the command if the lock cannot be renewed for this long",
      wholeNumber("--ttl", lockTtl.least, lockTtl.most),
      lockTtl.usual,
    )
    .nodeOptions()
    .outputOptions("print a line of JSON when the command starts")
    .examples("patina lock migrate -- ./migrate --all", "patina lock --wait 0 report -- ./report")
    .loads(async () => (await import("./lock.ts")).lockCommand);
};
