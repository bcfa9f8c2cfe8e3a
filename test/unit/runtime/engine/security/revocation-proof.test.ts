import { execFileSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  prove,
  signedText,
  whyUnproven,
} from "../../../../../runtime/engine/security/revocation-proof.ts";
import { suiteFolder } from "../../../../support/folders.ts";
import { needs } from "../../../../support/needs.ts";

const cwd = suiteFolder();

function make(name: string, isAuthority: boolean, by?: string, unit = "hosts") {
  const key = name === "root" ? "rsa:2048" : "ec -pkeyopt ec_paramgen_curve:P-256";
  const issuer = by === undefined ? "" : ` -CA ${by}.pem -CAkey ${by}.key`;
  const line = `req -x509 -noenc -newkey ${key} -keyout ${name}.key -out ${name}.pem -addext basicConstraints=CA:${isAuthority}${issuer}`;
  execFileSync("openssl", [...line.split(" "), "-subj", `/OU=${unit}/CN=${name}`], {
    cwd,
    stdio: "pipe",
  });
  const read = (kind: string) => readFileSync(join(cwd, `${name}.${kind}`));
  return { key: createPrivateKey(read("key")), cert: new X509Certificate(read("pem")) };
}

test("RV01: only authorities and their revokers prove a revocation", needs("openssl"), () => {
  const [root, between] = [make("root", true), make("between", true, "root")];
  const node = make("node", false, "between");
  const text = signedText("0 acme", Uint8Array.of(1));
  const check = ({ key, cert }: typeof root, signed = text) =>
    whyUnproven(text, prove(signed, key, [cert, node.cert, between.cert]), [root.cert]);
  for (const signer of [root, between, make("ops", false, "between", "patina revoker")])
    expect(check(signer)).toBeNull();
  expect(check(node)).toMatch(/only an authority/);
  expect(check(make("own", false, "node", "patina revoker"))).toMatch(/not issued/);
  expect(check(make("stranger", true))).toMatch(/not issued/);
  expect(check({ key: node.key, cert: between.cert })).toMatch(/invalid/);
  expect(check(root, signedText("1 acme", Uint8Array.of(1)))).toMatch(/invalid/);
  expect(whyUnproven(text, Uint8Array.of(9), [root.cert])).toMatch(/malformed/);
});
