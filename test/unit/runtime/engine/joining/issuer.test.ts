import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Issuer, type Standing } from "../../../../../runtime/engine/joining/issuer.ts";
import {
  IssuerRecords,
  type TokenTerms,
} from "../../../../../runtime/engine/joining/issuer-records.ts";
import { openAuthority } from "../../../../../runtime/engine/security/authority.ts";
import { ActorKeys } from "../../../../../runtime/engine/security/actor-keys.ts";
import {
  parseCertificate,
  readCertificate,
} from "../../../../../runtime/engine/security/certificate-info.ts";
import {
  makeApplicant,
  makeAuthority,
  makeNodeCertificate,
} from "../../../../../runtime/engine/security/certificates.ts";
import { makeCredential } from "../../../../../runtime/engine/security/credentials.ts";
import { testFolder } from "../../../../support/folders.ts";
import type { Ruling } from "../../../../../core/wire/decree-messages.ts";
import { subjectOfName } from "../../../../../runtime/engine/security/rulings.ts";
import { hasVoidKey, voidOwnKey } from "../../../../../runtime/engine/security/void-keys.ts";

const dayMs = 86_400_000;
const nowMs = Date.UTC(2030, 0);
const authority = await makeAuthority({ cluster: "c", nowMs });

function setUp(standings: Record<string, Standing> = {}, former?: string) {
  const rulings = new Map<string, Ruling>();
  const records = new IssuerRecords(join(testFolder(), "state.db"));
  onTestFinished(() => records.close());
  const clock = { days: 0 };
  const issuer = new Issuer({
    records,
    cluster: "c",
    lifetimeMs: 30 * dayMs,
    renewExpiredMs: 90 * dayMs,
    authority: () => openAuthority(authority.cert, authority.key),
    former: () => (former === undefined ? [] : [parseCertificate(former)]),
    keyRuling: (name) => rulings.get(subjectOfName(name)),
    hasVoidKey: (certificate) => hasVoidKey(certificate, [...rulings.values()]),
    decree: async (ruling) => void rulings.set(ruling.subject, ruling),
    standing: (name) => Promise.resolve(standings[name] ?? "unused"),
    actors: () => Promise.resolve(0),
    nowMs: () => nowMs + clock.days * dayMs,
  });
  const visitor = (cert: string) => ({
    ip: "127.0.0.1",
    chain: [parseCertificate(cert).raw],
    isVerified: true,
  });
  return {
    records,
    rulings,
    clock,
    token: (terms: Partial<TokenTerms> = {}) =>
      records.addToken(
        {
          role: "member",
          name: null,
          maxUses: null,
          expiresMs: nowMs + (clock.days + 1) * dayMs,
          ...terms,
        },
        nowMs + clock.days * dayMs,
      ),
    enter: async (secret: string, name: string, own?: string) =>
      (
        await issuer.answer(visitor(own ?? (await makeApplicant(nowMs)).cert), {
          type: "join",
          secret,
          name,
          isChosen: true,
        })
      ).cert,
    renew: async (cert: string, secret?: string, nextKey?: string) =>
      (await issuer.answer(visitor(cert), { type: "renew", secret, nextKey })).cert,
  };
}

test("wrong, withdrawn and expired tokens each get their own message", async () => {
  const { token, enter, records, clock } = setUp();
  const [withdrawn, expired] = [token(), token()];
  records.withdraw(records.token(withdrawn)?.id ?? "");
  await expect(enter("0", "a")).rejects.toThrow("wrong token");
  await expect(enter(withdrawn, "a")).rejects.toThrow("withdrawn");
  clock.days = 2;
  await expect(enter(expired, "a")).rejects.toThrow("expired at 2030-01-02");
});

test("HL13: a token from a clock that was ahead does not outlast its lifetime", async () => {
  const { token, enter, clock } = setUp();
  clock.days = 300;
  const secret = token();
  clock.days = 2;
  await expect(enter(secret, "a")).rejects.toThrow("dated in the future");
});

test.each([
  { names: ["a", "b", "c", "d"], admitted: 2 },
  { names: ["a", "A", "a"], admitted: 1 },
])(
  "of hosts $names that ask at once, a token for two admits $admitted",
  async ({ names, admitted }) => {
    const { token, enter } = setUp();
    const secret = token({ maxUses: 2 });
    const answers = await Promise.allSettled(names.map((name) => enter(secret, name)));
    expect(answers.filter(({ status }) => status === "fulfilled")).toHaveLength(admitted);
  },
);

test("a host that missed the answer may ask again, but not for another name", async () => {
  const { token, enter } = setUp();
  const [secret, { cert }] = [token({ maxUses: 1 }), await makeApplicant(nowMs)];
  expect(await enter(secret, "a", cert)).toBe(await enter(secret, "a", cert));
  await expect(enter(secret, "b", cert)).rejects.toThrow("used up");
});

test.each<[Standing, Partial<TokenTerms>, string]>([
  ["living", { name: "a", role: "issuer" }, "running member; stop the former host"],
  ["living", {}, "running member; choose another with --name"],
  ["revoked", { name: "a" }, "revoked"],
  ["used", {}, "is taken"],
  ["used", { name: "a" }, "BEGIN CERTIFICATE"],
  ["issuer", { name: "a" }, "--issuer"],
  ["issuer", { name: "a", role: "issuer" }, "BEGIN CERTIFICATE"],
  ["unused", { name: "b" }, "only for the name b"],
])("a name that is %s, with a token %j: %s", async (standing, terms, outcome) => {
  const { token, enter } = setUp({ a: standing });
  expect(await enter(token(terms), "a").catch(String)).toContain(outcome);
});

test("a certificate is renewed from a third of its lifetime until 90 days after it, and later with a token", async () => {
  const { token, enter, renew, clock } = setUp();
  const cert = await enter(token(), "a");
  clock.days = 9;
  expect(await renew(cert)).toBe(cert);
  clock.days = 119;
  expect(readCertificate(await renew(cert)).expiresMs).toBe(nowMs + 149 * dayMs);
  clock.days = 121;
  await expect(renew(cert)).rejects.toMatchObject({ code: "lapsed" });
  expect(readCertificate(await renew(cert, token({ role: "issuer" })))).toMatchObject({
    name: "a",
    role: "member",
  });
});

test("no renewal for a revoked member, another authority's, or one made by hand that was left to expire", async () => {
  const { renew, clock } = setUp({ gone: "revoked" });
  const made = async (name: string, by = authority) =>
    (await makeNodeCertificate({ authority: by, name, hosts: ["h"], nowMs })).cert;
  await expect(renew(await made("gone"))).rejects.toThrow("revoked");
  await expect(
    renew(await made("a", await makeAuthority({ cluster: "c", nowMs }))),
  ).rejects.toThrow("not a member's");
  clock.days = 366;
  await expect(renew(await made("a"))).rejects.toMatchObject({ code: "lapsed" });
});

test("attempts from one address are limited", async () => {
  const { enter } = setUp();
  const answers = await Promise.all(
    Array.from({ length: 100 }, () => enter("0", "a", authority.cert).catch(String)),
  );
  expect(answers.join()).toContain("too many attempts");
});

test("a name that has had 1,024 credentials gets more with its next certificate", async () => {
  const { token, enter, renew, clock } = setUp();
  const actors = new ActorKeys({ clusterId: 0, cluster: "c", ca: authority.cert });
  const credential = (cert: string, n: number) =>
    makeCredential(0, parseCertificate(cert), Buffer.from(`${n}`.padStart(16))).bytes;
  const first = await enter(token(), "a");
  actors.load(Array.from({ length: 1024 }, (_, n) => credential(first, n)));
  clock.days = 11;
  expect(actors.learn(credential(await renew(first), 1024)).type).toBe("learnt");
});

test("a name that is given to a new key ends each earlier one, even if the clock went back", async () => {
  const { token, enter, renew, clock } = setUp();
  const first = await enter(token(), "a");
  clock.days = 5;
  const second = await enter(token({ name: "a" }), "a");
  clock.days = 1;
  const third = await enter(token({ name: "a" }), "a");
  for (const cert of [first, second])
    await expect(renew(cert)).rejects.toThrow("given to another host");
  expect(await renew(third)).toBe(third);
});

test("only a known member moves to a new authority, with a new key, and each name once", async () => {
  const former = await makeAuthority({ cluster: "c", nowMs });
  const { renew } = setUp({ a: "living" }, former.cert);
  const made = async (name: string) =>
    (await makeNodeCertificate({ authority: former, name, hosts: ["h"], nowMs })).cert;
  const { publicKey } = parseCertificate((await makeApplicant(nowMs)).cert);
  const move = (cert: string) =>
    renew(cert, undefined, publicKey.export({ type: "spki", format: "pem" }));
  const own = await made("a");
  await expect(renew(own)).rejects.toMatchObject({ code: "rekey" });
  const moved = await move(own);
  expect(parseCertificate(moved).publicKey.equals(publicKey)).toBe(true);
  expect(await move(own)).toBe(moved);
  for (const name of ["a", "stranger"])
    await expect(move(await made(name))).rejects.toMatchObject({ code: "refused" });
});

test("a key that is certified by hand after a replacement takes the name", async () => {
  const { token, enter, renew } = setUp();
  const joined = await enter(token({ name: "a" }), "a");
  const { cert } = await makeNodeCertificate({
    authority,
    name: "a",
    hosts: ["h"],
    nowMs: nowMs + 1000,
  });
  const renewed = await renew(cert);
  expect(await renew(renewed)).toBe(renewed);
  await expect(renew(joined)).rejects.toThrow("given to another host");
});

test("DE05: a void key gets no certificate, by renewal or by repeating its join", async () => {
  const { token, enter, renew, rulings } = setUp();
  const [secret, own] = [token(), await makeApplicant(nowMs)];
  const cert = await enter(secret, "a", own.cert);
  const decree = voidOwnKey({ cert, key: own.key }, "0 c");
  rulings.set(decree.subject, decree);
  await expect(renew(cert)).rejects.toThrow("its key is void");
  await expect(enter(secret, "a", own.cert)).rejects.toThrow("its key is void");
  await expect(renew(await enter(token({ name: "a" }), "a"))).resolves.toBeDefined();
});
