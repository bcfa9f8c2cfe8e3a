/**
 * Checks that the front ends' ports are free before the node joins the cluster. A node that joined and then exited on a
 * busy port would be a flapping member for all others.
 */
import type { Listener } from "./listener.ts";
import { ignore, TcpListener } from "./tcp-listener.ts";
import { UdpListener } from "./udp-listener.ts";

/** Holds all ports at once, so that two listeners with the same port fail too. @throws ListenError */
export async function checkPorts(listeners: readonly Listener[]): Promise<void> {
  const tcp = new TcpListener({ maxConnections: 0, accept: ignore });
  const udp = new UdpListener(ignore);
  try {
    for (const listener of listeners) {
      if (listener.protocols.includes("tcp")) await tcp.listen(listener);
      if (listener.protocols.includes("udp")) await udp.listen(listener);
    }
  } finally {
    tcp.destroy();
    await udp.close();
  }
}
