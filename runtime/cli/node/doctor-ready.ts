/** Whether the running node is ready, and if not, why. */
import type { NodeConfig } from "../../config/node-config.ts";
import { runningPid } from "../../node/pid-file.ts";
import { askNode, finding } from "./doctor-checks.ts";
import type { Finding } from "./doctor-command.ts";

/** States that resolve without an operator. */
const transient = /^the node (has not joined yet|catches up|is being stopped)/;

export async function checkReady({ api, db }: NodeConfig): Promise<Finding[]> {
  if (runningPid(db.path) === null) return [];
  const { ready, why = "" } = await askNode<{ ready: boolean; why: string }>(api, "/readyz");
  if (ready === undefined)
    return [finding("ready", "warning", "cannot read /readyz: try patina status")];
  if (ready) return [finding("ready", "ok", "the node accepts requests")];
  return [finding("ready", transient.test(why) ? "warning" : "problem", why)];
}
