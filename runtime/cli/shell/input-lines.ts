/** Streams the lines of a script. Only line feeds end a line, so a carriage return in a string keeps its value. */
import {
  encodingOf,
  NotTextError,
  StrictDecoder,
  withLineFeeds,
} from "../../engine/config/read-text.ts";
import { systemReason, usageError } from "../common/exit-codes.ts";
import { maxRequestChars } from "./statements.ts";

/** @throws CliError if the input cannot be read, or is neither UTF-8 nor UTF-16 */
export async function* linesOf(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<string> {
  let decoder: StrictDecoder | undefined;
  let rest = "";
  try {
    for await (const chunk of input) {
      decoder ??= new StrictDecoder(encodingOf(chunk));
      // A line at a time, so that all lines before an invalid one are run.
      for (let from = 0, to = 0; from < chunk.length; from = to) {
        to = chunk.indexOf(0x0a, from) + 1 || chunk.length;
        const [first, ...others] = decoder.decode(chunk.subarray(from, to)).split("\n");
        const lines = [rest + first, ...others];
        rest = lines.pop() as string;
        yield* lines;
      }
      if (rest.length > maxRequestChars)
        throw new NotTextError(
          `has a line ${decoder.line} of more than 64 MiB; load it with patina import`,
        );
    }
    rest += decoder?.decode(null) ?? "";
    if (rest !== "") yield* (decoder?.line === 1 ? withLineFeeds(rest) : rest).split("\n");
  } catch (error) {
    throw usageError(`cannot read ${name}: ${systemReason(error)}`);
  }
}
