/** A client of the admin socket that writes and reads bytes, as programs for Corrosion do. */
import { once } from "node:events";
import { connect } from "node:net";

export function framed(text: string): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(Buffer.byteLength(text));
  return Buffer.concat([length, Buffer.from(text)]);
}

/** All frames of the answers to what is sent, in pieces of so many bytes, until the node ends the connection. */
export async function exchange(
  path: string,
  sent: Buffer,
  pieceBytes = sent.length,
): Promise<unknown[]> {
  const socket = connect(path);
  await once(socket, "connect");
  for (let at = 0; at < sent.length; at += pieceBytes) {
    socket.write(sent.subarray(at, at + pieceBytes));
    if (pieceBytes < sent.length) await new Promise((resolve) => setImmediate(resolve));
  }
  socket.end();
  const pieces: Buffer[] = [];
  for await (const piece of socket) pieces.push(piece as Buffer);
  const answer = Buffer.concat(pieces);
  const frames: unknown[] = [];
  for (let at = 0; at < answer.length; ) {
    const end = at + 4 + answer.readUInt32BE(at);
    frames.push(JSON.parse(answer.toString("utf8", at + 4, end)));
    at = end;
  }
  return frames;
}

export const ask = async (path: string, command: unknown): Promise<unknown[]> =>
  await exchange(path, framed(JSON.stringify(command)));
