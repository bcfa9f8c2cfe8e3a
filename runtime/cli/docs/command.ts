/** `patina docs`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("docs")
    .description("Shows the manual in the browser, with search. It needs no network.")
    .option(
      "--port <N>",
      "the port to listen on; 0 picks a free one",
      wholeNumber("--port", 0, 65_535),
      0,
    )
    .option("--host <ADDRESS>", "the address to listen on", "127.0.0.1")
    .outputOptions("print one JSON object with the address")
    .examples("patina docs", "patina docs --port 4000")
    .loads(async () => (await import("./docs.ts")).docsCommand);
};
