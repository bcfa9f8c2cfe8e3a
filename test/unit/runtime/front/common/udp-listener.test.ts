import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { skipFor } from "../../../../support/needs.ts";

const isolated = (...command: string[]) =>
  spawnSync("unshare", ["-rn", ...command], { encoding: "utf8", timeout: 120_000 });
const canIsolate = isolated("ip", "link", "set", "lo", "up").status === 0;
const listener = new URL("../../../../../runtime/front/common/udp-listener.ts", import.meta.url);

const program = `
import { execSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { UdpListener } from "${listener.href}";
execSync("ip link set lo up && ip addr add 192.0.2.1/32 dev lo");
const udp = new UdpListener((message, _, reply) => reply(message));
await udp.listen({ addresses: [process.argv[1]], access: {} });
execSync("ip addr add 192.0.2.2/32 dev lo");
const client = createSocket("udp4").bind(0, "127.0.0.1");
for (const host of ["192.0.2.1", "192.0.2.2", "192.0.2.2", "127.0.0.1"]) {
  client.send("x", 53, host);
  console.log((await once(client, "message"))[1].address);
}
client.close();
await udp.close();`;

test.for(["0.0.0.0:53", "[::]:53"])(
  "a listener on %s replies from the address that was asked, also a new one",
  skipFor(canIsolate ? null : "needs network namespaces and ip"),
  (address) => {
    const { stdout, stderr } = isolated(
      process.execPath,
      "--input-type=module",
      "-e",
      program,
      address,
    );
    expect(stdout, stderr).toBe("192.0.2.1\n192.0.2.2\n192.0.2.2\n127.0.0.1\n");
  },
);
