/** `patina docs`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("docs")
    .description("Shows the manual in the browser, with search. It needs no network.")
    .pageOptions()
    .outputOptions("print one JSON object with the address")
    .examples("patina docs", "patina docs --port 4000")
    .loads(async () => (await import("./docs.ts")).docsCommand);
};
