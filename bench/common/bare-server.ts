/**
 * A minimal Node.js HTTP server, as a baseline: it reads the body and answers with a text as long
 * as a small query's answer. Prints its port, and exits when its input closes.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

const answer = Buffer.from("x".repeat(160));

const server = createServer((request, response) => {
  request.on("data", () => {});
  request.on("end", () => {
    response.writeHead(200, {
      "content-type": "application/x-ndjson",
      "content-length": answer.length,
    });
    response.end(answer);
  });
});
server.listen(0, "127.0.0.1", () => {
  process.stdout.write(`${(server.address() as AddressInfo).port}\n`);
});
process.stdin.on("end", () => process.exit()).resume();
