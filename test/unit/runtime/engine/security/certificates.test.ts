/** Certificates of a cluster: what they say, whom they convince, and when they no longer do. */
import { execFileSync } from "node:child_process";
import { createPrivateKey } from "node:crypto";
// Else `toLegacyObject` would leave it half loaded for the tests that follow in this process.
import "node:tls";
import { describe, expect, test } from "vitest";
import {
  coversHost,
  parseCertificate,
  readCertificate,
  refusalOf,
} from "../../../../../runtime/engine/security/certificate-info.ts";
import {
  makeAuthority,
  makeNodeCertificate,
} from "../../../../../runtime/engine/security/certificates.ts";

const nowMs = Date.UTC(2030, 0, 1);
const dayMs = 86_400_000;
const authority = await makeAuthority({ cluster: "payments: eu/1", nowMs });
const node = await makeNodeCertificate({
  authority,
  name: "iad-1",
  hosts: ["10.0.0.1", "::1", "seed.example.org"],
  nowMs,
});

describe("the contents of certificates", () => {
  test("the authority has the cluster's name and lasts ten years", () => {
    const info = readCertificate(authority.cert);
    expect(info).toMatchObject({ cluster: "payments: eu/1", isAuthority: true, hosts: [] });
    expect(info.expiresMs).toBe(nowMs + 3652 * dayMs);
  });

  test("a node has its name, its cluster's, its addresses, and lasts a year", () => {
    const info = readCertificate(node.cert);
    expect(info).toMatchObject({
      name: "iad-1",
      cluster: "payments: eu/1",
      isAuthority: false,
      hosts: ["10.0.0.1", "::1", "seed.example.org"],
      expiresMs: nowMs + 365 * dayMs,
    });
    expect(info.fingerprint).toMatch(/^[0-9a-f]{64}$/);
  });

  test.each([
    "a b",
    "a, b",
    "a=b",
    "a + b",
    "a + O=b",
    "a\\nb",
    " a ",
    "a#",
    '"a"',
    "ü/日本",
    "CN=x",
  ])("the cluster's name %j is read as Node.js reads it", async (cluster) => {
    const made = await makeAuthority({ cluster, nowMs });
    const { subject } = parseCertificate(made.cert).toLegacyObject();
    const read = readCertificate(made.cert).cluster;
    expect(subject).toMatchObject({ O: read });
    expect(read).not.toBe("");
  });

  test("a process that has read one first can serve TLS afterwards", async () => {
    const { cert } = await makeAuthority({ cluster: "a + b", nowMs });
    const reader = new URL(
      "../../../../../runtime/engine/security/certificate-info.ts",
      import.meta.url,
    );
    const script = `
      const { readCertificate } = await import(${JSON.stringify(reader.href)});
      readCertificate(${JSON.stringify(cert)});
      (await import("node:tls")).createServer({});`;
    const words = ["--input-type=module", "-e", script];
    // Throws where the process fails.
    expect(execFileSync(process.execPath, words, { encoding: "utf8" })).toBe("");
  });

  test("a node's certificate does not outlive the authority's", async () => {
    const short = await makeAuthority({ cluster: "short", nowMs, days: 10 });
    const made = await makeNodeCertificate({ authority: short, name: "a", hosts: ["::1"], nowMs });
    expect(readCertificate(made.cert).expiresMs).toBe(nowMs + 10 * dayMs);
  });

  test("keys are Ed25519 and belong to their certificates", () => {
    const key = createPrivateKey(node.key);
    expect(key.asymmetricKeyType).toBe("ed25519");
    expect(parseCertificate(node.cert).checkPrivateKey(key)).toBe(true);
  });
});

describe("what a certificate proves", () => {
  const certificate = parseCertificate(node.cert);
  const authorities = [parseCertificate(authority.cert)];

  test.each([
    ["10.0.0.1", true],
    ["::1", true],
    ["0:0:0:0:0:0:0:1", true],
    ["seed.example.org", true],
    ["SEED.example.org", true],
    ["10.0.0.2", false],
    ["::2", false],
    ["example.org", false],
    ["iad-1", false],
  ])("whether it covers %s: %s", (host, covered) => {
    expect(coversHost(certificate, host)).toBe(covered);
  });

  test("its own authority vouches for it, another of the same name does not", async () => {
    expect(refusalOf(certificate, authorities, nowMs)).toBeNull();
    const other = await makeAuthority({ cluster: "payments: eu/1", nowMs });
    expect(refusalOf(certificate, [parseCertificate(other.cert)], nowMs)).toMatch(/authority/);
  });

  test("it proves nothing before its time, nor after it", () => {
    expect(refusalOf(certificate, authorities, nowMs - dayMs)).toMatch(/not valid yet/);
    expect(refusalOf(certificate, authorities, nowMs + 366 * dayMs)).toMatch(/expired/);
  });
});

describe("invalid requests", () => {
  const make = (more: object): Promise<unknown> =>
    makeNodeCertificate({ authority, name: "a", hosts: ["::1"], nowMs, ...more });

  test.each([
    [{ name: "" }, /name/],
    [{ name: "../a" }, /name/],
    [{ name: "a".repeat(65) }, /name/],
    [{ hosts: [] }, /address/],
    [{ hosts: ["10.0.0.1:8787"] }, /without a port/],
    [{ hosts: ["a b"] }, /neither an IP address nor a DNS name/],
    [{ authority: { cert: "x", key: authority.key } }, /certificate is not/],
    [{ authority: { cert: authority.cert, key: "x" } }, /key is not/],
    [{ authority: { cert: authority.cert, key: node.key } }, /does not belong/],
  ])("%j", async (more, why) => {
    await expect(make(more)).rejects.toThrow(why);
  });

  test("a cluster without a name", async () => {
    await expect(makeAuthority({ cluster: "", nowMs })).rejects.toThrow(/name/);
  });
});
