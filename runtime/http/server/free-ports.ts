/**
 * Checks that the API's ports are free before the node joins the cluster. A node that joined and then exited on a busy
 * port would be a flapping member for all others.
 */
import { createServer } from "node:net";
import { hostOf } from "../../config/listen-guard.ts";
import { listenError } from "./server.ts";

/**
 * @param addresses "host:port", of the API; @param metricsAddr where /metrics is served as well.
 * @throws ListenError
 */
export async function checkPorts(
  addresses: readonly string[],
  metricsAddr: string | null,
): Promise<void> {
  for (const address of addresses) await checkPort("the API", address);
  if (metricsAddr !== null) await checkPort("/metrics", metricsAddr);
}

async function checkPort(what: string, address: string): Promise<void> {
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  const server = createServer();
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(port, hostOf(address), resolve);
    });
  } catch (error) {
    throw listenError(what, address, error);
  }
  await new Promise((resolve) => server.close(resolve));
}
