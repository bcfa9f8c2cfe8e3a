/** Which decrees a member may sign with its own key. */
import { createPrivateKey } from "node:crypto";
import { expect, test } from "vitest";
import type { Ruling } from "../../../../../core/wire/decree-messages.ts";
import { openAuthority } from "../../../../../runtime/engine/security/authority.ts";
import {
  parseCertificates,
  readCertificate,
} from "../../../../../runtime/engine/security/certificate-info.ts";
import {
  makeAuthority,
  makeNodeCertificate,
} from "../../../../../runtime/engine/security/certificates.ts";
import {
  signRuling,
  tokenGranted,
  whyInvalid,
} from "../../../../../runtime/engine/security/rulings.ts";
import {
  hasExpired,
  isProven,
  prolonged,
  voidOwnKey,
} from "../../../../../runtime/engine/security/void-keys.ts";

const nowMs = Date.UTC(2030, 0);
const dayMs = 86_400_000;
const cluster = "0 c";
const authority = await makeAuthority({ cluster: "c", nowMs });
const next = await makeAuthority({ cluster: "c", nowMs });
const trusted = parseCertificates(authority.cert);
const a = await makeNodeCertificate({ authority, name: "a", hosts: ["127.0.0.1"], nowMs });
const b = await makeNodeCertificate({ authority, name: "b", hosts: ["127.0.0.1"], nowMs });
const ofA = voidOwnKey(a, cluster);

test("DE05: a member can void its own key, and decree nothing else", () => {
  const signer = { key: createPrivateKey(a.key), path: parseCertificates(a.cert) };
  const isAccepted = (ruling: Ruling) =>
    isProven(signRuling(ruling, cluster, signer), cluster, trusted);
  expect(isProven(ofA, cluster, trusted)).toBe(true);
  const others = [
    voidOwnKey(b, cluster),
    { ...ofA, generation: 2 },
    { ...ofA, body: "x" },
    tokenGranted({ name: "app", hash: "sha256:0" }),
  ];
  expect(others.filter(isAccepted)).toEqual([]);
  expect(isProven(ofA, "1 c", trusted)).toBe(false);
  // This is all that the last release checks, so its nodes drop the decree.
  expect(whyInvalid(ofA, cluster, trusted)).toBe("only an authority may sign a decree");
});

test("DE04, DE05: under a new authority, a void key spreads once an issuer has signed it again", () => {
  const now = parseCertificates(next.cert);
  expect(isProven(ofA, cluster, now)).toBe(false);
  const endorsed = signRuling(ofA, cluster, openAuthority(next.cert, next.key));
  expect(isProven(endorsed, cluster, now)).toBe(true);
});

test("DE06: a key stays void for as long as an issuer would renew its certificate, and other decrees never expire", () => {
  const after = (days: number): number => readCertificate(a.cert).expiresMs + days * dayMs;
  expect([90, 91].map((days) => hasExpired(ofA, after(days)))).toEqual([false, true]);
  expect(hasExpired(tokenGranted({ name: "app", hash: "sha256:0" }), after(91))).toBe(false);
  expect(prolonged([ofA], 90 * dayMs)).toEqual([]);
  const longer = prolonged([ofA], 365 * dayMs);
  expect(longer).toMatchObject([{ subject: ofA.subject, generation: after(365) }]);
  expect(prolonged(longer, 365 * dayMs)).toEqual([]);
});
