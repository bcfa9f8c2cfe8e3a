/** The admin socket, asked as uncloud's client in Go and Corrosion's own command line ask it. */
import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type AdminSocket, startAdminSocket } from "../../../runtime/front/admin/admin-socket.ts";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { ClientService } from "../../../runtime/engine/service/client-service.ts";
import { ask, exchange, framed } from "../../support/admin-client.ts";
import { testFolder } from "../../support/folders.ts";
import { defaultConfig } from "../http/served.ts";
import { smallActor, SmallNode } from "../http/small-node.ts";

const ann = {
  name: "ann",
  actorId: "10d69d6f65784dcfa285e860e40c5f06",
  addr: "[fdcc:1d51::b783]:51001",
  state: "alive" as const,
  incarnation: 3,
  epoch: 1_731_328_449_250,
  region: "iad",
  rttMs: 12.5,
};
const bob = { ...ann, actorId: "b".repeat(32), addr: "10.0.0.2:8787", rttMs: null };

async function served(path = join(testFolder(), "run", "admin.sock")) {
  const node = new SmallNode(["CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v)"]);
  const { hash } = createToken();
  // The rights of the file are enough, whatever the tokens.
  const tokens = [{ name: "one", hash, read: [], write: [], admin: false }];
  const service = new ClientService({
    mayBeOpen: true,
    node,
    config: { ...defaultConfig, tokens },
    denied: () => {},
  });
  onTestFinished(() => {
    service.close();
    node.close();
  });
  const admin: AdminSocket = await startAdminSocket(service, path);
  onTestFinished(() => admin.close());
  return { path, node, admin };
}

const error = (said: string) => ({ Error: { msg: expect.stringContaining(said) as string } });

describe("the admin socket", () => {
  test("is for the node's own user, and is gone with the node", async () => {
    const { path, admin } = await served();
    expect(statSync(path).mode & 0o777).toBe(0o600);
    admin.close();
    await expect.poll(() => statSync(path, { throwIfNoEntry: false })).toBeUndefined();
  });

  test("reports each other member's state and round-trip time to uncloud", async () => {
    const { path, node } = await served();
    const self = { ...ann, actorId: smallActor, addr: "127.0.0.1:8787" };
    const down = { ...bob, state: "down" as const };
    const left = { ...bob, addr: "10.0.0.3:8787", state: "left" as const };
    node.memberList = [self, ann, down, left, { ...bob, addr: "10.0.0.4:8787", state: "suspect" }];
    // Seconds since 1970, and a fraction of 2^32 in the lower half.
    const ts = 1_731_328_449.25 * 2 ** 32;
    const id = { id: "10d69d6f-6578-4dcf-a285-e860e40c5f06", addr: ann.addr, ts, cluster_id: 0 };
    const states = await ask(path, { Cluster: "MembershipStates" });
    expect(states[0]).toEqual({ Json: { id, incarnation: 3, state: "Alive" } });
    expect(states.slice(1)).toMatchObject([
      { Json: { id: { addr: "10.0.0.2:8787" }, state: "Down" } },
      { Json: { id: { addr: "10.0.0.3:8787" }, state: "Down" } },
      { Json: { id: { addr: "10.0.0.4:8787" }, state: "Suspect" } },
      "Success",
    ]);
    const state = { addr: ann.addr, ts, cluster_id: 0, ring: 1, last_sync_ts: null };
    expect(await ask(path, { Cluster: "Members" })).toEqual([
      { Json: { id: id.id, state, rtts: [12.5] } },
      { Json: expect.objectContaining({ rtts: null }) as object },
      "Success",
    ]);
  });

  test("answers many commands on one connection, however they are cut", async () => {
    const { path } = await served();
    const commands = ['"Ping"', '{"Cluster":"Members"}', '"Reload"', "{", '"Ping"'];
    const sent = Buffer.concat(commands.map(framed));
    for (const pieceBytes of [1, 7, sent.length]) {
      expect(await exchange(path, sent, pieceBytes)).toEqual([
        "Success",
        "Success",
        {
          Log: {
            level: "info",
            msg: "log level: info",
            ts: [new Date().getUTCFullYear(), ...Array<unknown>(8).fill(expect.any(Number))],
          },
        },
        "Success",
        error("a command must be JSON"),
        "Success",
      ]);
    }
  });

  test.each([
    ["an unknown command", "Dance", "the commands are: Ping, Reload"],
    ["a name of JavaScript", "toString", "unknown command"],
    ["an unsupported command of Corrosion", { Cluster: { SetId: 3 } }, "gossip.cluster_id"],
    ["no command", { Cluster: {} }, "unknown command"],
    ["a list", [1], "unknown command"],
    ["half an argument", { Actor: { Version: { version: 1 } } }, "requires actor_id (a UUID)"],
    ["an unknown subscription", { Subs: { Info: { id: "x", hash: null } } }, "unknown"],
  ])("says what is wrong with %s", async (_, command, said) => {
    const { path } = await served();
    expect(await ask(path, command)).toEqual([error(said)]);
  });

  test("refuses a frame that would fill the memory, and ends the connection", async () => {
    const { path } = await served();
    expect(await exchange(path, Buffer.from("GET / HTTP/1.1\r\n\r\n"))).toEqual([
      error("is too long"),
    ]);
    expect(await ask(path, "Ping")).toEqual(["Success"]);
  });

  test("takes the place of a killed node's socket, and of nothing else", async () => {
    const dir = testFolder();
    const [file, busy] = [join(dir, "file"), join(dir, "busy")];
    writeFileSync(file, "precious");
    await expect(served(file)).rejects.toThrow(/admin.path: .* exists and is not a socket/);
    expect(statSync(file).size).toBe(8);
    const other = createServer();
    other.listen(busy);
    await once(other, "listening");
    onTestFinished(() => void other.close());
    await expect(served(busy)).rejects.toThrow(/another process listens/);
    await expect(served(join(dir, "x".repeat(120)))).rejects.toThrow(/too long/);
  });
});
