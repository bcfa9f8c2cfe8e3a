/** Says how many more voters may fail. */
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import { PatinaClient } from "../../client/client.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import { runningPid } from "../../node/pid-file.ts";
import { healthOf } from "../agreement/agreement.ts";
import { tokenBeside, tokenOf, wayToNode } from "../common/find-node.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

export async function checkAgreement({ config, files }: LoadedConfig): Promise<Finding[]> {
  if (!config.catalog || runningPid(config.db.path) === null) return [];
  let client: PatinaClient | undefined;
  let reader: ReturnType<typeof openReader> | undefined;
  try {
    reader = openReader(config.db.path);
    if (!reader.prepare("SELECT 1 FROM catalog_keys WHERE key = ?").get(groupKey)) return [];
    const token = tokenOf({}) ?? tokenBeside(files[0]);
    client = new PatinaClient({ ...wayToNode(config), ...(token && { token }), retries: 0 });
    const status = await client.agreement();
    const unwell = (status.group?.voters ?? [])
      .filter(({ state }) => state !== "leader" && state !== "follower")
      .map(({ name, state }) => `${name} is ${state}`)
      .concat(status.notes);
    const verdict = !status.group?.state ? "problem" : unwell.length > 0 ? "warning" : "ok";
    return [finding("agreement", verdict, [healthOf(status), ...unwell].join("; "))];
  } catch (error) {
    // The check of the catalogue reports a table that cannot be read.
    if (client === undefined) return [];
    const why = `could not ask the node, with PATINA_TOKEN if set: ${(error as Error).message}`;
    return [finding("agreement", "warning", why)];
  } finally {
    reader?.close();
    client?.close();
  }
}
