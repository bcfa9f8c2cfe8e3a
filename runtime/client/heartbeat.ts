/** Reads the lines of a stream that has no end, and watches for its heartbeats. */
import { type Arrived, linesOf, type Stream } from "./exchange.ts";
import { brokenOff } from "./patina-error.ts";

/** Never returns normally. @throws PatinaError if the stream ends or goes silent. */
export async function* linesWithHeartbeat(
  stream: Stream,
): AsyncGenerator<Arrived, never, undefined> {
  let beats = stream.hasMarks;
  stream.expectHeartbeats(beats);
  for await (const arrived of linesOf(stream)) {
    // A proxy may drop the header that announces heartbeats, but these lines prove that the node sends them.
    if (!beats && arrived.lines.some((line) => /^\{"(?:alive|applied)":/.test(line))) {
      beats = true;
      stream.expectHeartbeats(true);
    }
    yield arrived;
  }
  throw brokenOff("the stream has ended");
}
