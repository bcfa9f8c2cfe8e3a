/** Finds the writes that nodes could not apply and list in `patina_left_out`, so that a checker does not count them as lost. */
import type { HostedNode } from "../nodes/hosted-node.ts";

/** @returns whether a write that one of these nodes lists has this text as a key or a value */
export async function listedOn(nodes: readonly HostedNode[]): Promise<(id: string) => boolean> {
  const cells: unknown[] = [];
  for (const { host, isReady } of nodes)
    if (isReady) cells.push(...(await host.rows("SELECT * FROM patina_left_out")).flat());
  const listed = cells.filter((cell) => typeof cell === "string").join();
  return (id) => new RegExp(`["']${RegExp.escape(id)}["']`).test(listed);
}
