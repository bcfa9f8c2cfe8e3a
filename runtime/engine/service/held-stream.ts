/** Ends a live stream when its permission is lost, even while it still waits for its first rows. */
import { type Check, type HeldRights, whileHeld } from "./held-rights.ts";
import type { LiveSink, LiveSubscription } from "./live.ts";
import type { ServiceError } from "./node-service.ts";

/** @param lost is aborted if the permission is lost before the stream has begun. */
type Begin = (lost: AbortSignal) => Promise<LiveSubscription>;

/** The current handler for a lost permission. */
interface Watch {
  lost: (why: ServiceError) => void;
}

/** @throws ServiceError */
export async function holdStream(
  rights: HeldRights,
  check: Check,
  sink: Pick<LiveSink, "end">,
  begin: Begin,
): Promise<LiveSubscription> {
  const watch: Watch = { lost: () => {} };
  const held = rights.watch(check, (why) => watch.lost(why));
  const waiting = new AbortController();
  watch.lost = waiting.abort.bind(waiting);
  let found: LiveSubscription;
  const beginning = begin(waiting.signal);
  try {
    found = await whileHeld(waiting, beginning);
    waiting.signal.throwIfAborted();
  } catch (error) {
    rights.discard(held);
    beginning.then(
      (late) => late.stop(),
      () => {},
    );
    throw error;
  }
  watch.lost = (why) => {
    found.stop();
    sink.end(why);
  };
  const stop = (): void => {
    rights.discard(held);
    found.stop();
  };
  return { ...found, stop };
}
