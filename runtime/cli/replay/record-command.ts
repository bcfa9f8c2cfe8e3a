/** `patina record`. */
import type { AddCommand } from "../common/patina-command.ts";
import { seconds } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("record")
    .description("Records the live traces of running nodes into one file, for patina replay.")
    .argument("<addresses...>", "the nodes' HTTP addresses, separated by spaces or commas")
    .requiredOption("--out <FILE>", "the trace to write; compressed if it ends in .gz")
    .option(
      "--seconds <N>",
      "stop after this many seconds (default: at Ctrl-C)",
      seconds("--seconds"),
    )
    .option("--token <TOKEN>", "API token of the nodes (default: PATINA_TOKEN)")
    .outputOptions("print one JSON object with the file and its number of events")
    .examples(
      "patina record 10.0.0.1:8080 10.0.0.2:8080 10.0.0.3:8080 --seconds 60 --out real.ndjson.gz",
    )
    .loads(async () => (await import("./record.ts")).recordCommand);
};
