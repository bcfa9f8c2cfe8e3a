/** Short queries that arrive at the same moment. */
import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { server } from "./served.ts";
import { until } from "./open-stream.ts";

describe("queries that arrive in one turn", () => {
  const start = server({ maxConcurrent: 2 });

  test("are run together, and do not count against the limit together", async () => {
    const served = await start();
    const batches = [0];
    Object.assign(served.node, {
      queryNow: () => {
        // As the inline reader ends its snapshot.
        if (batches[0] === 0) process.nextTick(() => batches.unshift(0));
        batches[0] = (batches[0] ?? 0) + 1;
        return { columns: ["one"], rows: [[1]] };
      },
    });
    const port = Number(served.address.split(":")[1]);
    const sockets = Array.from({ length: 8 }, () => connect(port, "127.0.0.1"));
    const request =
      'POST /v1/queries HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n"SELECT 1"';
    const statuses: string[] = [];
    for (const [i, socket] of sockets.entries()) {
      socket.on("data", (bytes) => statuses.push(String(bytes).slice(9, 12)));
      socket.write(request);
      await until(() => statuses.length > i);
    }
    for (const socket of sockets) socket.write(request);
    await until(() => statuses.length === 2 * sockets.length);
    for (const socket of sockets) socket.destroy();
    expect(new Set(statuses)).toEqual(new Set(["200"]));
    expect(Math.max(...batches)).toBeGreaterThan(2);
  });
});
