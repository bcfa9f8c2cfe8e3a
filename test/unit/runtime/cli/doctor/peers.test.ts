/** What `patina doctor` says of the way to peers: what passes, and what to do where it does not. */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { checkPeers } from "../../../../../runtime/cli/doctor/peers.ts";
import type { NodeConfig } from "../../../../../runtime/engine/config/node-config.ts";
import { type TestNode, TestNodes } from "../../../../contract/transport-nodes.ts";
import { useSteppedClock } from "../../../../contract/stepped-clock.ts";

useSteppedClock();

const nodes = new TestNodes("auto");
afterEach(() => nodes.close());

type Transport = NodeConfig["gossip"]["transport"];

/** @param transport null: plaintext. */
async function said(seed: string, transport: Transport | null): Promise<string[]> {
  const files = { caFile: "ca.pem", certFile: "n.pem", keyFile: "n.key" };
  const gossip = {
    addr: "127.0.0.1:1",
    externalAddr: null,
    bootstrap: [seed],
    tls: transport === null ? null : files,
    transport: transport ?? "auto",
  };
  const findings = await checkPeers({ gossip } as unknown as NodeConfig);
  return findings.map(({ verdict, what }) => `${verdict} ${what.replace(seed, "it")}`);
}

/** Takes UDP packets and answers none, as what a firewall drops. */
async function deaf(port: number): Promise<number> {
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  await new Promise<void>((resolve) => {
    socket.bind(port, "127.0.0.1", resolve);
  });
  return socket.address().port;
}

const portOf = ({ address }: TestNode): number => Number(address.split(":")[1]);

describe("a node that runs", () => {
  test("answers over UDP and over TCP, and does not count the probe as rejected", async () => {
    const node = await nodes.node();
    expect(await said(node.address, "auto")).toEqual([
      "ok it: reachable over UDP, in both directions",
    ]);
    expect(await said(node.address, "quic")).toEqual([
      "ok it: reachable over UDP, in both directions",
    ]);
    expect(await said(node.address, "tcp")).toEqual(["ok it: reachable over TCP"]);
    expect(node.rejected).toEqual([]);
  });

  test("without TLS is asked over TCP, which it talks", async () => {
    const node = await nodes.node({ kind: "tcp", tls: null });
    expect(await said(node.address, null)).toEqual(["ok it: reachable over TCP"]);
    expect(node.rejected).toEqual([]);
  });

  test("that UDP does not reach gets advice to open the port", async () => {
    const node = await nodes.node({ kind: "tcp" });
    expect(await said(node.address, "auto")).toEqual([
      "warning it: reachable over TCP but not UDP (connection refused): open the port for UDP; TCP is used until then",
    ]);
    await deaf(portOf(node));
    expect(await said(node.address, "auto")).toEqual([
      "warning it: reachable over TCP but not UDP (no answer): open the port for UDP; TCP is used until then",
    ]);
    expect(await said(node.address, "quic")).toEqual([
      "warning it: no answer; check that the peer is running and that no firewall blocks the port",
    ]);
  });
});

test("a seed to which the system cannot connect a socket is a warning", async () => {
  // Loopback's broadcast address fails at once, like an address without a route.
  expect(await said("127.255.255.255:1", "quic")).toEqual([expect.stringMatching(/^warning it: /)]);
});

test("a refused connection is reported, and so is a peer that answers on neither protocol", async () => {
  const server = createServer();
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const { port } = server.address() as { readonly port: number };
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
  const seed = `127.0.0.1:${port}`;
  for (const transport of ["auto", "quic", "tcp", null] as const) {
    expect(await said(seed, transport)).toEqual(["warning it: connection refused"]);
  }
  await deaf(port);
  expect(await said(seed, "auto")).toEqual([
    "warning it: UDP: no answer; TCP: connection refused; check that the peer is running and that no firewall blocks the port",
  ]);
});
