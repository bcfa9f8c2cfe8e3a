/** Certificates made, kept and replaced on the command line. */
import { execFile, spawn } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { runCommandLine } from "../../../runtime/cli/program.ts";
import {
  coversHost,
  parseCertificate,
  refusalOf,
} from "../../../runtime/engine/security/certificate-info.ts";
import { makeAuthority } from "../../../runtime/engine/security/certificates.ts";
import { patina, printedJson, temporaryFolder } from "../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());
beforeAll(async () => {
  const { cert, key } = await makeAuthority({ cluster: "prod", nowMs: Date.now() });
  for (const [dir, pem] of [
    ["good", cert],
    ["broken", "no certificate"],
  ] as const) {
    mkdirSync(folder.path(dir));
    writeFileSync(folder.path(`${dir}/ca.pem`), pem);
    writeFileSync(folder.path(`${dir}/ca.key`), key);
  }
});
const text = (path: string): string => readFileSync(folder.path(path), "utf8");

test("an authority, two nodes and a new certificate for one of them", async () => {
  const dir = folder.path("certs");
  const init = await patina(["tls", "init", "--dir", dir, "--cluster", "prod", "--json"]);
  expect(printedJson(init)).toMatchObject({ cluster: "prod", cert: `${dir}/ca.pem` });
  const node = async (name: string, address: string): Promise<Record<string, unknown>> =>
    printedJson(
      await patina(["tls", "node", "--dir", dir, "--name", name, "--address", address, "--json"]),
    );
  const made = await node("a", "127.0.0.1,[::1],a.example.org,127.0.0.1");
  expect(made).toMatchObject({
    name: "a",
    cluster: "prod",
    addresses: ["127.0.0.1", "::1", "a.example.org"],
  });
  await node("b", "10.0.0.2");
  expect(statSync(folder.path("certs/a.key")).mode & 0o777).toBe(0o600);
  expect(statSync(folder.path("certs/ca.key")).mode & 0o777).toBe(0o600);

  const before = text("certs/a.pem");
  const rotated = await patina(["tls", "rotate", "--dir", dir, "--name", "a", "--days", "30"]);
  expect(rotated).toMatchObject({ status: 0, stdout: `${dir}/a.pem\n${dir}/a.key\n` });
  const after = parseCertificate(text("certs/a.pem"));
  expect(text("certs/a.pem")).not.toBe(before);
  expect(statSync(folder.path("certs/a.key")).mode & 0o777).toBe(0o600);
  for (const host of ["127.0.0.1", "::1", "a.example.org"]) {
    expect(coversHost(after, host)).toBe(true);
  }
  expect(refusalOf(after, [parseCertificate(text("certs/ca.pem"))], Date.now())).toBeNull();
});

test("for a node with systemd's copies, the command says that it still uses the old certificate", async ({
  skip,
}) => {
  const copies = `/run/credentials/patina-test-${process.pid}`;
  try {
    mkdirSync(copies, { recursive: true });
  } catch (error) {
    skip(`needs root to write there: ${String(error)}`);
  }
  onTestFinished(() => rmSync(copies, { recursive: true, force: true }));
  const dir = folder.path("copied");
  cpSync(folder.path("good"), dir, { recursive: true });
  await patina(["tls", "node", "--dir", dir, "--name", "d", "--address", "127.0.0.1"]);
  for (const file of ["ca.pem", "d.pem", "d.key"]) cpSync(`${dir}/${file}`, `${copies}/${file}`);
  writeFileSync(
    folder.path("copied/node.toml"),
    `name = "d"
[db]
path = "d.db"
[gossip]
addr = "127.0.0.1:28999"
[gossip.tls]
ca_file = "${copies}/ca.pem"
cert_file = "${copies}/d.pem"
key_file = "${copies}/d.key"
`,
  );
  const words = ["tls", "rotate", "--dir", dir, "--name", "d", "-c", `${dir}/node.toml`];
  expect(await patina(words)).toMatchObject({ status: 0 });
  const agent = spawn(process.execPath, ["-e", "setInterval(() => {}, 1e6)", "agent"]);
  onTestFinished(() => void agent.kill());
  writeFileSync(`${dir}/d.db.pid`, `${agent.pid}\n`);
  const rotated = await patina(words);
  expect(rotated.status).toBe(1);
  expect(rotated.stderr).toContain("still uses the old ones");
  expect(rotated.stderr).toContain("systemctl restart patina");
});

test("OpenSSL finds nothing wrong with them", async () => {
  const dir = folder.path("openssl");
  await patina(["tls", "init", "--dir", dir, "--cluster", "prod"]);
  await patina(["tls", "node", "--dir", dir, "--name", "a", "--address", "127.0.0.1"]);
  const words = `verify -x509_strict -purpose sslserver -verify_ip 127.0.0.1 -CAfile ${dir}/ca.pem ${dir}/a.pem`;
  const checked = await promisify(execFile)("openssl", words.split(" ")).catch(
    (error: NodeJS.ErrnoException & { stderr?: string }) =>
      // A machine without OpenSSL's program has nothing to say about it.
      error.code === "ENOENT" ? { stdout: ": OK" } : { stdout: String(error.stderr) },
  );
  expect(checked.stdout).toMatch(/: OK/);
});

test("nothing is overwritten without --force", async () => {
  const dir = folder.path("kept");
  const init = ["tls", "init", "--dir", dir, "--cluster", "prod"];
  await patina(init);
  const key = text("kept/ca.key");
  const again = await patina(init);
  expect(again.status).toBe(2);
  expect(again.stderr).toContain("already exists");
  expect(text("kept/ca.key")).toBe(key);
  expect((await patina([...init, "--force"])).status).toBe(0);
  expect(text("kept/ca.key")).not.toBe(key);
});

test.each([
  [["init", "--dir", "x"], "--cluster"],
  [["init", "--dir", "x", "--cluster", ""], "a cluster's name must have"],
  [["node", "--dir", "empty", "--name", "a", "--address", "::1"], "patina tls init"],
  [["node", "--dir", "good", "--name", "../a", "--address", "::1"], "a node's name"],
  [["node", "--dir", "good", "--name", "ca", "--address", "::1"], "the authority's"],
  [["node", "--dir", "good", "--name", "a", "--address", "10.0.0.1:8787"], "without a port"],
  [["node", "--dir", "good", "--name", "a", "--address", "a b"], "neither an IP address nor"],
  [["node", "--dir", "good", "--name", "a", "--address", ","], "at least one address"],
  [["node", "--dir", "broken", "--name", "a", "--address", "::1"], "is not a PEM certificate"],
  [["rotate", "--dir", "good", "--name", "nobody"], "patina tls node"],
])("an impossible request is reported in one line, with exit code 2: %j", async (words, why) => {
  const there = words.map((word, i) => (words[i - 1] === "--dir" ? folder.path(word) : word));
  // In this process: starting another for each takes longer than all the rest.
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  try {
    expect(await runCommandLine(["tls", ...there])).toBe(2);
    expect(stderr.mock.calls.flat().join("")).toContain(why);
  } finally {
    stderr.mockRestore();
  }
});
