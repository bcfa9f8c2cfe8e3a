/** Reads the lines of a stream and watches for heartbeats, because a connection can die without any error. */
import { type Arrived, linesOf } from "./connection.ts";
import { PatinaError } from "./patina-error.ts";
import type { Answer } from "./transport.ts";

/** Query parameter that asks for a heartbeat after this many seconds of silence. Older nodes do not support it. */
export const heartbeat = "heartbeat=10";
/** A node that has sent a heartbeat and is then silent for this long counts as gone. */
const silenceMs = 25_000;

/** Never returns normally. @param stream aborts the request. @throws PatinaError if the stream ends or goes silent. */
export async function* linesWithHeartbeat(
  answer: Answer,
  stream: AbortController,
): AsyncGenerator<Arrived, never, undefined> {
  let isHeard = false;
  const parts = linesOf(answer);
  try {
    while (true) {
      const give = (): void => stream.abort(disconnected("the node has fallen silent"));
      const timer = isHeard ? setTimeout(give, silenceMs) : undefined;
      const part = await parts.next().finally(() => clearTimeout(timer));
      if (part.done === true) throw disconnected("the stream has ended");
      isHeard ||= part.value.lines.some((line) => line.startsWith('{"alive":'));
      yield part.value;
    }
  } finally {
    await parts.return(undefined);
  }
}

function disconnected(message: string): PatinaError {
  return new PatinaError("unreachable", message, 0, { mayHaveRun: true });
}
