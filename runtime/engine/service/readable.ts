/**
 * Holds clients' reads back until the node has a complete copy of the data (RD15). This comes before the check of permissions: a
 * node without a complete copy may lack their tables too, and "no such table" would be as wrong as "no rows".
 */
import type { RequestSlots } from "./limits/request-slots.ts";
import type { NodeService } from "./node-service.ts";

export type Gated = Pick<NodeService, "unreadable" | "awaitReadable">;

export function isReadable({ unreadable }: Gated): boolean {
  return unreadable === null;
}

/**
 * Waits until the node may be read. Requests that wait here have a limit of their own, so they keep no operator out.
 * @param timeoutMs shortens the wait
 * @throws ServiceError
 */
export async function whenReadable(
  node: Gated,
  slots: RequestSlots,
  timeoutMs: number | null = null,
): Promise<void> {
  if (isReadable(node)) return;
  const slot = slots.take("copy");
  try {
    await node.awaitReadable(timeoutMs);
  } finally {
    slot.release();
  }
}
