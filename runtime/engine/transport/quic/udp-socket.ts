/** Opens the UDP socket that all of a node's QUIC connections share, and sends packets on it. */
import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";

/** Kernel buffer size, enough for a burst of large packets. The system may grant less. */
const bufferBytes = 4 * 1024 * 1024;

/** @throws Error (a system error) if the address cannot be used. */
export async function openSocket(host: string, port: number): Promise<Socket> {
  const family = isIPv6(host) ? 6 : 4;
  const socket = createSocket({
    type: `udp${family}`,
    recvBufferSize: bufferBytes,
    sendBufferSize: bufferBytes,
    // Addresses are already resolved. The default lookup would cost one event loop turn per packet.
    lookup: (ip, _options, found) => found(null, ip, family),
  });
  await new Promise<void>((resolve, reject) => {
    socket.once("error", reject);
    socket.bind({ address: host, port, exclusive: true }, () => {
      socket.off("error", reject);
      resolve();
    });
  });
  return socket;
}

/**
 * Sends a packet. For some invalid addresses, the socket throws before it calls the system. Such errors go to `taken`
 * too, like any other send failure.
 */
export function sendPacket(
  socket: Socket,
  packet: Uint8Array,
  ip: string,
  port: number,
  taken?: (error: Error | null) => void,
): void {
  try {
    socket.send(packet, port, ip, taken);
  } catch (error) {
    taken?.(error as Error);
  }
}
