/** Outgoing TLS trusts the host's certificate authorities. OpenSSL's `SSL_CERT_FILE` stands in for the host's list. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  makeAuthority,
  makeNodeCertificate,
} from "../../../runtime/engine/security/certificates.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

/** A server whose certificate comes from a new authority. It notes the path of each request, and answers 403 except to checks. */
async function companyServer() {
  const nowMs = Date.now();
  const authority = await makeAuthority({ cluster: "company", nowMs });
  const own = await makeNodeCertificate({ authority, name: "inside", hosts: ["127.0.0.1"], nowMs });
  const paths: string[] = [];
  const server = createServer(own, ({ url = "" }, response) => {
    paths.push(url.replace(/\?.*/, ""));
    response.writeHead(url === "/health" ? 200 : 403).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, paths, authority: authority.cert };
}

test("checks, spans, backups and commands reach a server whose authority the host trusts, and no other", async () => {
  const [company, stranger] = [await companyServer(), await companyServer()];
  const cluster = await plannedCluster({
    nodes: 1,
    settings: { "catalog.enabled": true, "telemetry.otlp_endpoint": company.url },
  });
  const list = join(cluster.dir, "host-authorities.pem");
  writeFileSync(list, company.authority);
  const env = { SSL_CERT_FILE: list, AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: "secret" };
  cluster.launch = { env };
  const node = await cluster.start(0);
  const run = (...args: string[]) => patina(args, { env, cwd: cluster.dir });
  const atNode = (...args: string[]) => run(...args, "-c", cluster.plan(0).configFile);

  for (const [name, { url }] of Object.entries({ company, stranger })) {
    await atNode("services", "register", "--name", name, "--http", `${url}/health`);
    await run("status", "--api-addr", url);
  }
  await expect
    .poll(() =>
      node.rows("SELECT status, output LIKE '%certificate%' FROM catalog_checks ORDER BY instance"),
    )
    .toEqual([
      ["passing", 0],
      ["critical", 1],
    ]);
  await atNode("backup", `s3://bucket/backups?endpoint=${company.url}`);
  await run("restore", `${company.url}/copy.db`, "--set", "db.path=restored.db");
  await atNode("exec", "INSERT INTO kv (k) VALUES ('a')");

  const reached = [
    "/health",
    "/v1/status",
    "/copy.db",
    "/v1/traces",
    expect.stringMatching(/^\/bucket/),
  ];
  await expect.poll(() => company.paths).toEqual(expect.arrayContaining(reached));
  expect(stranger.paths).toEqual([]);
});
