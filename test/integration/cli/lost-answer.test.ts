/** What a command says when the connection breaks after its request was sent. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { patina } from "../../support/patina-process.ts";

test.each([
  [["exec", "DELETE FROM t"], true],
  [["query", "SELECT 1"], false],
  [["status"], false],
])("%j may have taken effect: %s", async (words, isInDoubt) => {
  const server = createServer(({ url, socket }, response) => {
    if (url === "/livez") response.end("ok\n");
    else socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { status, stderr } = await patina([...words, "--api-addr", address]);
  expect([status, stderr.includes("may have taken effect")], stderr).toEqual([4, isInDoubt]);
});
