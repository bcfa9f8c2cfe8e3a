/** One cluster, from `--init` on. Each test builds on those before it. */
import { existsSync, globSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { openAuthority } from "../../../runtime/engine/security/authority.ts";
import {
  parseCertificate,
  readCertificate,
} from "../../../runtime/engine/security/certificate-info.ts";
import { issueCertificate } from "../../../runtime/engine/security/certificates.ts";
import { type HostPort, parseHostPort } from "../../../runtime/engine/transport/address.ts";
import { visit } from "../../../runtime/engine/transport/tcp/visits.ts";
import { type Host, hostMaker, kvTable, patience } from "./hosts.ts";

vi.setConfig({ testTimeout: 180_000 });
const newHost = hostMaker();
const [a, b, c] = [await newHost(), await newHost(), await newHost()];
const joinB = ["--join", a.gossip, "--token-file", "token"];
let token = "";

/** Gives the host the certificate that it would have had after so many days without a renewal. */
async function age(host: Host, days: number): Promise<void> {
  const own = host.read("node.pem");
  const cert = await issueCertificate(openAuthority(a.read("ca.pem"), a.read("ca.key")), {
    ...readCertificate(own),
    role: "member",
    publicKey: parseCertificate(own).publicKey,
    nowMs: Date.now() - days * 86_400_000,
    lifetimeMs: 30 * 86_400_000,
  });
  writeFileSync(join(host.dir, "node.pem"), cert);
}

test("a host joins with one command, and receives schema, settings and a free name", async () => {
  writeFileSync(join(a.dir, "kv.sql"), kvTable);
  const settings = ["db.schema_paths=kv.sql", "gossip.cluster_id=7", "catalog.enabled=true"];
  settings.push(`api.tokens=[{"name":"app","hash":"sha256:${"0".repeat(64)}"}]`);
  await a.start(["--init", ...settings.flatMap((one) => ["--set", one])]);
  expect(a.log).toContain(`patina agent --join ${a.gossip} --token`);
  token = a.read("join.token").trim();
  await a.write("first");
  writeFileSync(join(b.dir, "token"), token);
  await b.start(joinB);
  expect((await b.run("query", "SELECT k FROM kv")).stdout).toContain("first");
  expect(b.read("patina.toml")).toMatch(/cluster_id = 7.*\[catalog\]/s);
  const { name, hosts } = readCertificate(b.read("node.pem"));
  expect([name.slice(0, -7), hosts]).toEqual([
    readCertificate(a.read("node.pem")).name.slice(0, 56),
    [],
  ]);
  expect(statSync(join(b.dir, "node.key")).mode & 0o077).toBe(0);
  expect(existsSync(join(b.dir, "ca.key"))).toBe(false);
  expect((await b.run("join-token", "create")).stderr).toContain("not an issuer");
});

test("a token from --set is not reported as revoked, and a reload names the list that it hides", async () => {
  expect(await a.run("token", "revoke", "app")).toMatchObject({
    status: 3,
    stderr: expect.stringContaining("--set") as string,
  });
  expect((await a.run("reload")).stdout).toBe("nothing has changed\n");
  writeFileSync(join(a.dir, "patina.toml"), a.read("patina.toml").replace('"app"', '"other"'));
  expect((await a.run("reload")).stdout).toContain("--set overrides it");
});

test("the last issuer refuses to leave", async () => {
  expect((await a.run("leave")).stderr).toContain("can renew certificates");
});

test("refusals say why", async () => {
  const attempt = (given: string, ...more: string[]) =>
    c.run("agent", "--join", a.gossip, "--token", given, ...more);
  const refusal = (why: string) => ({ status: 5, stderr: expect.stringContaining(why) as string });
  expect(await attempt(token.replace(/_\w{40}_/, `_${"0".repeat(40)}_`))).toMatchObject(
    refusal("wrong cluster"),
  );
  expect(await attempt(token, "--name", readCertificate(b.read("node.pem")).name)).toMatchObject(
    refusal("running member"),
  );
  await expect(
    visit(parseHostPort(a.gossip) as HostPort, {}, () => "x".repeat(2000)),
  ).rejects.toThrow(/closed|reset/);
  expect(await a.metric("joins_refused_total")).toBe(1);
});

test("a second issuer joins through a member that is none", async () => {
  const made = await a.run("join-token", "create", "--issuer");
  await c.start(["--join", b.gossip, "--name", "c"], { PATINA_JOIN_TOKEN: made.stdout });
  await c.awaitRow("first");
  expect((await a.run("join-token", "list")).stdout).toMatch(/issuer +any +1 of 1/);
});

test("without issuers a member runs on, and doctor and a metric warn", async () => {
  await Promise.all([a.stop(), c.stop(), b.stop()]);
  await age(b, 13);
  rmSync(join(b.dir, "token"));
  await b.start(joinB);
  expect((await b.run("doctor")).stdout).toMatch(/warning +certificates .* overdue/);
  expect(await b.metric("certificate_renewal_overdue_seconds")).toBeGreaterThan(2 * 86_400);
  await b.write("unsent");
});

test("a host that was off for over a month returns with its unsent write, through the second issuer", async () => {
  await b.stop();
  await age(b, 45);
  await Promise.all([b.start(["--join", c.gossip]), c.start([])]);
  await c.awaitRow("unsent");
});

test("after a year it needs a token, and keeps its name", async () => {
  await b.stop();
  await age(b, 365);
  const { name } = readCertificate(b.read("node.pem"));
  expect(await b.run("agent", "--set", `gossip.bootstrap=${c.gossip}`)).toMatchObject({
    status: 5,
    stderr: expect.stringContaining("too long ago") as string,
  });
  await b.start(["--join", c.gossip, "--token", (await c.run("join-token", "create")).stdout]);
  expect(readCertificate(b.read("node.pem")).name).toBe(name);
  await expect.poll(() => b.metric("certificate_renewal_overdue_seconds"), patience).toBe(0);
});

test("the founder and a member that lose their databases are ready only with the cluster's rows, though their seeds are down", async () => {
  await b.stop("SIGTERM");
  for (const host of [a, b]) {
    for (const file of globSync(join(host.dir, "state.db*"))) rmSync(file, { recursive: true });
  }
  // At a new address, so that no member finds it first.
  b.gossip = (await newHost()).gossip;
  await b.start([]);
  await a.start(["--init"]);
  for (const host of [a, b])
    expect(await (await host.ask("/v1/queries", "SELECT k FROM kv")).text()).toContain("unsent");
});

test("an issuer revokes a host, which then gets no new certificate", async () => {
  const { name } = readCertificate(b.read("node.pem"));
  expect((await b.run("members", "revoke", "c")).stderr).toContain("takes the authority's key");
  expect(await c.run("members", "revoke", name)).toMatchObject({ status: 0 });
  await b.stop();
  await age(b, 45);
  expect((await b.run("agent", "--join", c.gossip)).stderr).toContain("revoked");
});

test("no log holds a token", () => {
  expect(a.log + b.log + c.log).not.toMatch(new RegExp(`patina_join_|${token.slice(-32)}`));
});
