/** The manual's recovery procedures, from its own commands. One cluster suffers them all, so each test builds on the last. */
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { suiteFolder } from "../../support/folders.ts";
import { type Host, hostMaker, kvTable, patience } from "../joining/hosts.ts";
import { Procedure } from "./procedure.ts";

vi.setConfig({ testTimeout: 180_000 });
const newHost = hostMaker();
const a = await newHost();
const edge = await newHost();
let member = await newHost();
const first = await newHost();
const second = await newHost();
const safe = suiteFolder();
const values = {
  "10.0.0.1": a.gossip,
  "s3://backups/payments": join(suiteFolder(), "backups/"),
  "2026-12-24 03:00": "2100-01-01 00:00",
  "/mnt/safe": safe,
};
let appToken = "";

async function sure(host: Host, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await host.run(...args);
  expect(status, stderr).toBe(0);
  return stdout.trim();
}

async function statusWith(
  token: string,
  host: Host,
  path = "/v1/queries",
  body: unknown = "SELECT * FROM kv",
): Promise<number> {
  return (await host.ask(path, body, token)).status;
}

async function awaitProblem(host: Host, code: string): Promise<void> {
  await expect
    .poll(async () => (await host.ask("/v1/status")).text(), patience)
    .toContain(`"code":"${code}"`);
}

function reseedIdIn(output: string): string {
  return /reseed id is (\d+)/.exec(output)?.[1] ?? "";
}

async function replicates(key: string, from: Host, to: Host): Promise<void> {
  await from.write(key);
  await to.awaitRow(key);
}

test("a token of the cluster works on hosts that join later, with its rights only", async () => {
  writeFileSync(join(a.dir, "kv.sql"), kvTable);
  const settings = ["db.schema_paths=kv.sql", "gossip.cluster_id=7", "catalog.enabled=true"];
  await a.start([
    "--init",
    "--name",
    "a",
    "--cluster",
    "payments",
    ...settings.flatMap((one) => ["--set", one]),
  ]);
  const tokens = new Procedure("reference/http.md", "Tokens of the cluster");
  const token = await tokens.on(a, 1);
  const asIssuer = await sure(a, "join-token", "create", "--issuer");
  await Promise.all([
    member.start([
      "--join",
      a.gossip,
      "--name",
      "db-1",
      "--token",
      a.read("join.token"),
      "--set",
      "api.workers=1",
    ]),
    edge.start(["--join", a.gossip, "--name", "edge-7", "--token", asIssuer]),
  ]);
  await expect.poll(() => statusWith(token, member), patience).toBe(200);
  expect(await statusWith(token, member, "/v1/decrees", {})).toBe(403);
  expect((await member.run("token", "create", "mine", "--cluster")).stderr).toContain(
    "authority's key",
  );
  const unsigned = { subject: "token x", generation: 1, body: "", proof: "" };
  expect((await member.ask("/v1/decrees", { decrees: [unsigned] })).status).toBe(400);
  expect(await tokens.on(edge)).toMatch(/app +\* +kv.*revoked app/s);
  await expect.poll(() => statusWith(token, member), patience).toBe(401);
  appToken = await sure(
    a,
    "token",
    "create",
    "app",
    "--cluster",
    "--read",
    "kv",
    "--max-write",
    "1MB",
  );
});

test("a token is rotated, and an API worker reports its use", async () => {
  const old = appToken;
  const procedure = new Procedure("operate/security.md", "Rotating an API token");
  appToken = await procedure.on(a, 1);
  expect([await statusWith(old, member), await statusWith(appToken, member)]).toEqual([200, 200]);
  expect(await procedure.on(a)).toMatch(/\(replaced\) .* on db-1\napp .* on db-1/);
});

test("a stolen issuer is revoked, and its tokens admit nobody", async () => {
  const token = await sure(edge, "join-token", "create");
  const writer = await sure(a, "token", "create", "writer", "--cluster", "--write", "kv");
  await new Procedure("operate/security.md", "A stolen host").on(a);
  await awaitProblem(edge, "node_revoked");
  await expect
    .poll(async () => (await edge.ask("/readyz")).text(), patience)
    .toContain("this node was revoked");
  const client = new PatinaClient({ address: [edge.api, a.api], token: writer, retries: 0 });
  // The revoked node may hold the write for this long. The same limit then applies on the other node.
  await client.execute("INSERT INTO kv VALUES ('beside a revoked node')", [], { timeout: 10 });
  client.close();
  await member.awaitRow("beside a revoked node");
  const refused = await (await newHost()).run("agent", "--join", edge.gossip, "--token", token);
  expect(refused.stderr).toContain("this issuer was revoked");
  await edge.stop();
});

test("a lost host is replaced, and its old disk is no member", async () => {
  const old = member;
  await old.stop("SIGTERM");
  member = await newHost();
  const procedure = new Procedure("operate/recover.md", "When a host is lost", values);
  procedure.values["TOKEN"] = await procedure.on(a, 1);
  await procedure.on(member);
  await replicates("replaced", member, a);
  old.launch([]);
  await awaitProblem(old, "key_replaced");
  await old.stop();
});

test("the authority is replaced without a step on the member", async () => {
  const former = a.read("ca.pem").trim();
  expect(await new Procedure("operate/security.md", "Replacing the authority").on(a)).toContain(
    "a, db-1",
  );
  expect(a.read("ca.pem")).not.toContain(former);
  await expect.poll(() => member.read("ca.pem"), patience).toBe(a.read("ca.pem"));
  expect(existsSync(join(member.dir, "ca.key"))).toBe(false);
  await replicates("moved", member, a);
});

test("a host without a certificate joins again, with the write that only it has", async () => {
  await a.stop("SIGTERM");
  await awaitProblem(member, "no_issuer");
  await member.write("unsent");
  await member.stop();
  writeFileSync(join(a.dir, "node.pem"), "");
  await a.restart();
  const procedure = new Procedure("operate/joining.md", "Joining again", values);
  procedure.values["TOKEN"] = await procedure.on(a, 1);
  await procedure.on(member);
  await a.awaitRow("unsent");
});

test("a member is restored, and fetches the newer writes", async () => {
  await sure(a, "agreement", "init", "a", "--prefix", "locks/");
  await sure(a, "backup", values["s3://backups/payments"]);
  await a.write("mistake");
  await new Procedure("operate/backup.md", "Restore a backup", values).on(member);
  await member.awaitRow("mistake");
});

test("a reseed undoes a write, and keeps the tokens", async () => {
  await Promise.all([a.stop(), member.stop()]);
  const procedure = new Procedure("operate/backup.md", "Reseed the cluster", values);
  procedure.values["3141592653"] = reseedIdIn(await procedure.on(a, 2));
  await procedure.on(member);
  await replicates("reseeded", a, member);
  expect(await (await member.ask("/v1/queries", "SELECT k FROM kv", appToken)).text()).toMatch(
    /^(?!.*mistake).*unsent/s,
  );
});

test("after all hosts are lost, a backup brings back rows, tokens, revocations and locks", async () => {
  await sure(a, "backup", values["s3://backups/payments"]);
  for (const name of ["ca.pem", "ca.key", "decrees-state.db.json"])
    copyFileSync(join(a.dir, name), join(safe, name));
  await Promise.all([a.stop(), member.stop()]);
  const procedure = new Procedure("operate/recover.md", "When all hosts are lost", {
    ...values,
    "10.0.0.4": first.gossip,
    "--init": "--init --name d",
  });
  await procedure.on(first, 3);
  procedure.values["TOKEN"] = `${first.read("join.token").trim()} --set gossip.region=ams`;
  await procedure.on(second);
  await second.awaitRow("reseeded");
  await replicates("recovered", second, first);
  await expect.poll(() => statusWith(appToken, second), patience).toBe(200);
  await expect.poll(() => second.metric("revoked_members"), patience).toBe(1);
  await new Procedure("operate/recover.md", "Finish the recovery", { "db-1": "a" }).on(first, 1);
  await expect.poll(() => second.metric("revoked_members"), patience).toBe(2);
  await new Procedure("discovery/voters.md", "When the majority is lost", {
    "db-4 db-5 db-6": "d",
  }).on(first);
  await new Procedure("operate/recover.md", "A version that cannot be merged").on(first);
});

test("a reseed takes a further region's rows from that region's backup", async () => {
  writeFileSync(
    join(first.dir, "more.sql"),
    `${kvTable} CREATE TABLE near /* patina: regional */ (k TEXT PRIMARY KEY NOT NULL);`,
  );
  await sure(first, "schema", "apply", "more.sql");
  await replicates("after the schema", first, second);
  await sure(second, "exec", "INSERT INTO near VALUES ('regional')");
  const backupOf = async (host: Host) => {
    const place = join(host.dir, "backups/");
    await sure(host, "backup", place);
    await host.stop();
    return { ...values, "s3://backups/payments": place };
  };
  const [ofFirst, ofSecond] = await Promise.all([backupOf(first), backupOf(second)]);
  const printed = await new Procedure("operate/backup.md", "Reseed the cluster", ofFirst).on(
    first,
    2,
  );
  await new Procedure("operate/backup.md", "Reseeding regional tables", {
    ...ofSecond,
    "3141592653": reseedIdIn(printed),
  }).on(second);
  await second.restart();
  await expect
    .poll(async () => (await second.ask("/v1/queries", "SELECT k FROM near")).text(), patience)
    .toContain("regional");
});

test("a host leaves, and is forgotten", async () => {
  const third = await newHost();
  await third.start([
    "--join",
    first.gossip,
    "--name",
    "edge-8",
    "--token",
    first.read("join.token"),
  ]);
  const removal = new Procedure("operate/membership.md", "Removing a node", {
    "node.toml": "patina.toml",
    "edge-7": "edge-8",
  });
  await removal.on(third, 1);
  await removal.on(first, 1);
  expect(await sure(first, "members")).not.toMatch(/edge-8.*alive/);
});
