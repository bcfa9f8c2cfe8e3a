/** A web server that hands out a backup, and breaks off. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { download } from "../../../../../runtime/engine/backup/download.ts";

const content = Buffer.from(Array.from({ length: 100_000 }, (_, i) => (i * 31) % 251));
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "patina-download-"));
});
let stop = (): void => {};
/** Told how much has come. */
let came = (_bytes: number): void => {};
afterEach(() => {
  stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Sends a part, and ends the connection once that has come. */
function breakOff(response: ServerResponse, file: Buffer): void {
  const part = 60_000;
  came = (bytes) => {
    if (bytes >= part) response.destroy();
  };
  response.write(file.subarray(0, part));
}

test("an interrupted download resumes, and a refusal shows no secret", async () => {
  const asked: (string | undefined)[] = [];
  const server = createServer(({ url, headers }, response) => {
    if (url?.startsWith("/none") === true) {
      response.writeHead(403).end();
      return;
    }
    asked.push(headers.range);
    const from = Number(/\d+/.exec(headers.range ?? "")?.[0] ?? 0);
    response.writeHead(from === 0 ? 200 : 206, {
      "content-length": content.length - from,
      etag: '"1"',
    });
    if (from > 0) response.end(content.subarray(from));
    else breakOff(response, content);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stop = () => server.close();
  const at = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = join(folder, "copy.db");
  await download(`${at}/copy.db`, file, (bytes) => came(bytes));
  expect(readFileSync(file).equals(content)).toBe(true);
  expect(asked).toEqual([undefined, "bytes=60000-"]);
  const refused = download(`${at}/none?X-Amz-Signature=secret`, file, () => {});
  await expect(refused).rejects.toThrow(
    /^http:\/\/127\.0\.0\.1:\d+\/none: the server returned status 403/,
  );
});

test(
  "a file replaced during the download is not assembled from both versions, whatever the " +
    "server's headers say",
  async () => {
    const older = Buffer.alloc(content.length, 7);
    let answers = 0;
    const server = createServer(({ headers }, response) => {
      const from = Number(/\d+/.exec(headers.range ?? "")?.[0] ?? 0);
      const file = answers++ === 0 ? older : content;
      // It hands out parts, and has no name for what they are of.
      response.writeHead(from === 0 ? 200 : 206, { "content-length": content.length - from });
      if (answers > 1) response.end(file.subarray(from));
      else breakOff(response, file);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    stop = () => server.close();
    const file = join(folder, "copy.db");
    const { port } = server.address() as AddressInfo;
    await download(`http://127.0.0.1:${port}/copy.db`, file, (bytes) => came(bytes));
    expect(readFileSync(file).equals(content)).toBe(true);
  },
);
