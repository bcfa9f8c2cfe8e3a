/** Checksums a file, to verify that it arrived intact. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";

/** SHA-256 in hex. Yields to the event loop between reads. */
export async function digestOf(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of createReadStream(path)) hash.update(piece as Uint8Array);
  return hash.digest("hex");
}
