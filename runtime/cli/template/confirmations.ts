/** Tells the node when a template's file and command have caught up with a service's maintenance mode. A drain waits for this. */
import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { pause } from "../../client/repeat.ts";

export interface Confirming {
  /** The node whose catalog the template reads; null while it reads none. */
  client(): PatinaClient | null;
  /** Resolves when the file shows what the node has now, and its command has taken effect. */
  catchUp(): Promise<void>;
}

const askEveryMs = 500;
/** The pause after a refusal, which means that the node is of an older release, has no catalog, or denies the token access. */
const refusedPauseMs = 30_000;

/** Polls the node for unconfirmed maintenance changes, lets the template catch up, and confirms them in the next poll. */
export async function confirmChanges(
  file: string,
  template: Confirming,
  signal: AbortSignal,
): Promise<void> {
  const self = { id: randomUUID(), name: `${hostname()}:${file}`.slice(0, 512) };
  const state = { done: [] as readonly string[], isCatchingUp: false };
  const catchUp = async (changes: readonly string[]): Promise<void> => {
    state.isCatchingUp = true;
    // After a failure the node lists the changes again.
    state.done = await template.catchUp().then(
      () => changes,
      () => [],
    );
    state.isCatchingUp = false;
  };
  while (!signal.aborted) {
    let pauseMs = askEveryMs;
    try {
      const { done } = state;
      const open = await template.client()?.changeServices("confirm", { ...self, changes: done });
      // Keep polling while the template catches up, or the node would assume that this process has ended.
      if (open?.length && !state.isCatchingUp && state.done === done) void catchUp(open);
    } catch (error) {
      // The template's own queries report a node that is away.
      if (error instanceof PatinaError && [400, 403, 404].includes(error.status))
        pauseMs = refusedPauseMs;
    }
    await pause(pauseMs, signal);
  }
}
