/** Maps a connection's lanes (its five byte streams, see `pipe.ts`) to QUIC streams, and reads from them. */
import { Buffer } from "node:buffer";
import type { QuicheConnection } from "./quic-config.ts";

/** QUIC stream ids by lane. Bit 0 says which side opened the stream, and bit 1 that it is unidirectional. */
export const ownLanes = { dialled: [0, 2, 6, 4, 8], accepted: [0, 3, 7, 4, 8] } as const;

export const streamReadBuffer = Buffer.allocUnsafe(256 * 1024);

export function nextDatagram(connection: QuicheConnection): Uint8Array | null {
  try {
    return connection.dgramRecvVec();
  } catch {
    return null;
  }
}

/** Reads at most `most` bytes into `streamReadBuffer`. Null if there is nothing more for now. */
export function readPart(
  connection: QuicheConnection,
  stream: number,
  most: number,
): [bytes: number, end: boolean] | "broken" | null {
  const whole = most >= streamReadBuffer.length;
  const room = whole ? streamReadBuffer : streamReadBuffer.subarray(0, most);
  try {
    return connection.streamRecv(stream, room);
  } catch {
    return "broken";
  }
}
