/** Streams the lines of a script. Only line feeds end a line, so a carriage return in a string keeps its value. */
import { encodingOf, NotTextError, textOf } from "../../engine/config/read-text.ts";
import { systemReason, usageError } from "../common/exit-codes.ts";
import { maxRequestChars } from "./statements.ts";

/** @throws CliError if the input cannot be read, or is neither UTF-8 nor UTF-16 */
export async function* linesOf(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<string> {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  let held: Buffer[] = [];
  let size = 0;
  let line = 0;
  let isUtf8: boolean | undefined;
  const take = (last: Buffer): string => {
    const bytes = Buffer.concat([...held, last]);
    [held, size] = [[], 0];
    try {
      const text = decoder.decode(bytes);
      return line === 0 ? text.replace(/^\ufeff/, "") : text;
    } catch {
      throw new NotTextError(`is not UTF-8 (line ${line + 1}): save it as UTF-8`);
    } finally {
      line++;
    }
  };
  try {
    for await (const chunk of input) {
      isUtf8 ??= encodingOf(chunk) === "utf-8";
      let from = 0;
      for (let to = isUtf8 ? chunk.indexOf(0x0a) : -1; to >= 0; to = chunk.indexOf(0x0a, from)) {
        yield take(chunk.subarray(from, to));
        from = to + 1;
      }
      held.push(chunk.subarray(from));
      size += chunk.length - from;
      if (size > maxRequestChars) {
        const what = isUtf8 ? `line ${line + 1}` : "UTF-16 text";
        throw new NotTextError(`has a ${what} of more than 64 MiB; load it with patina import`);
      }
    }
    if (size === 0) return;
    // What has had no line feed so far is UTF-16, a single line, or has carriage returns for line ends.
    yield* (line === 0 ? textOf(Buffer.concat(held)) : take(Buffer.of())).split("\n");
  } catch (error) {
    throw usageError(`cannot read ${name}: ${systemReason(error)}`);
  }
}
