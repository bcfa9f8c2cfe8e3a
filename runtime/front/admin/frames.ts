/** Framing on the admin socket: a 4-byte big-endian length, then that many bytes of JSON. */
const lengthBytes = 4;
/** The longest command has about 100 bytes, and parsed JSON can take a hundred times its length. */
const maxFrameBytes = 16 * 1024;

export class FrameError extends Error {
  override name = "FrameError";
}

export function frameOf(value: unknown): Buffer {
  const text = Buffer.from(JSON.stringify(value));
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32BE(text.length);
  return Buffer.concat([length, text]);
}

/** Yields the text of each complete frame and ignores a truncated last one. @throws FrameError if one is too long. */
export async function* framesIn(pieces: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let waiting: Buffer = Buffer.alloc(0);
  for await (const piece of pieces) {
    waiting = Buffer.concat([waiting, piece]);
    while (waiting.length >= lengthBytes) {
      const length = waiting.readUInt32BE();
      if (length > maxFrameBytes) {
        throw new FrameError(
          `a command of ${length} bytes is too long (the limit is ${maxFrameBytes}); a command must begin with its length as 4 bytes, big-endian`,
        );
      }
      const end = lengthBytes + length;
      if (waiting.length < end) break;
      yield waiting.toString("utf8", lengthBytes, end);
      waiting = waiting.subarray(end);
    }
  }
}
