/** Tokens that are limited to prefixes of keys and to locks. `service/` and `locks/` are agreed, and `app/` is not. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Authenticator } from "../../../runtime/engine/rights/authenticator.ts";
import { hashToken } from "../../../runtime/engine/rights/token.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { patina } from "../../support/patina-process.ts";

const entry = (name: string, rights: string): string =>
  `\n[[api.tokens]]\nname = "${name}"\nhash = "${hashToken(name)}"\n${rights}\n`;
const under = (name: string): string =>
  ["read", "write"]
    .map((right) => `${right}_keys = ["app/${name}/", "service/${name}/"]`)
    .join("\n");
const denied = /^403 /;

test("a token reaches only its keys, locks and sessions", async () => {
  const { cluster, consul } = await agreementCluster({ nodes: 1 });
  const { api, configFile } = cluster.plan(0);
  const call = async (token: string, method: string, url: string, body?: unknown) => {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const answer = await fetch(url, { method, headers, body: JSON.stringify(body) });
    return `${answer.ok ? "" : `${answer.status} `}${await answer.text()}`.trim();
  };
  const ask = (token: string, method: string, path: string, body?: unknown) =>
    call(token, method, `${consul(0)}/v1/${path}`, body);
  const post = (token: string, path: string, body: unknown) =>
    call(token, "POST", `http://${api}/v1/${path}`, body);
  const txn = (...all: object[]) =>
    ask(
      "a",
      "PUT",
      "txn",
      all.map((KV) => ({ KV })),
    );
  const created = await patina(["token", "create", "cron", "--locks", "job,nightly/*"]);
  const cron = created.stdout.trim();
  const others = `${readFileSync(configFile, "utf8")}\n${created.stderr}${entry("root", "admin = true")}${entry("b", under("b"))}`;
  const grant = async (rights: string) => {
    writeFileSync(configFile, others + entry("a", rights));
    expect(await post("root", "reload", {})).toMatch(/^\{/);
  };
  await grant(under("a"));

  for (const top of ["app", "service"]) {
    for (const who of "ab") expect(await ask(who, "PUT", `kv/${top}/${who}/k`, 1)).toBe("true");
    for (const who of "ab")
      expect(await ask(who, "GET", `kv/${top}/?keys&separator=/`)).toBe(`["${top}/${who}/"]`);
    expect(await ask("a", "GET", `kv/${top}/a/k?raw`)).toBe("1");
    for (const method of ["GET", "PUT", "DELETE"])
      for (const key of ["b/k", "/b/k", "a/../b/k", "a"])
        expect(await ask("a", method, `kv/${top}/${key}`)).toMatch(denied);
    for (const prefix of ["", top, `${top}/a`])
      expect(await ask("a", "DELETE", `kv/${prefix}?recurse`)).toMatch(denied);
  }
  for (const query of ["keys", "keys&stale"])
    await expect.poll(() => ask("a", "GET", `kv/?${query}`)).toBe('["app/a/k","service/a/k"]');
  for (const Verb of ["set", "get", "get-tree", "check-not-exists", "delete-tree"])
    expect(await txn({ Verb: "delete", Key: "service/a/k" }, { Verb, Key: "service/b/k" })).toMatch(
      denied,
    );
  expect((await txn({ Verb: "get-tree", Key: "service/" })).match(/service\/\w/g)).toEqual([
    "service/a",
  ]);
  for (const route of ["queries", "subscriptions"])
    expect(await post("a", route, "SELECT key FROM catalog_keys")).toMatch(denied);
  expect(await post("a", "transactions", ["DELETE FROM catalog_keys"])).toMatch(denied);

  const { ID } = JSON.parse(await ask("b", "PUT", "session/create")) as { ID: string };
  expect(await ask("b", "PUT", `kv/service/b/k?acquire=${ID}`)).toBe("true");
  for (const path of [
    "session/renew/",
    "session/destroy/",
    "kv/service/a/k?acquire=",
    "kv/service/a/k?release=",
  ])
    expect(await ask("a", "PUT", path + ID)).toMatch(denied);
  expect(await txn({ Verb: "lock", Key: "service/a/k", Session: ID })).toMatch(denied);
  expect(await post(cron, "locks/release", { name: "job", session: ID })).toMatch(denied);
  expect(await ask("a", "GET", `session/info/${ID}`)).toMatch(denied);
  expect(await ask("a", "GET", "session/list")).toBe("[]");
  expect(await ask("b", "GET", "session/list")).toContain(ID);
  expect(await ask("b", "PUT", `session/renew/${ID}`)).toContain(ID);
  expect(await ask("root", "PUT", `session/destroy/${ID}`)).toBe("true");

  const session = JSON.parse(await post(cron, "locks/open", { ttl: 60 })) as object;
  expect(await post(cron, "locks/acquire", { ...session, name: "nightly/1" })).toContain("held");
  expect(await post(cron, "locks/acquire", { ...session, name: "job2" })).toMatch(denied);
  expect(await ask(cron, "DELETE", "kv/locks/nightly/1")).toMatch(denied);
  expect(
    await patina(["lock", "--api-addr", api, "--token", cron, "job", "--", "true"]),
  ).toMatchObject({ status: 0 });

  // A reload ends the blocking reads whose right it takes.
  const blocked = [];
  for (const path of ["kv/app/a/k", "kv/service/a/k"]) {
    const { headers } = await fetch(`${consul(0)}/v1/${path}?token=a`);
    blocked.push(ask("a", "GET", `${path}?index=${headers.get("x-consul-index")}`));
  }
  expect(await ask("b", "DELETE", "kv/app/b/?recurse")).toBe("true");
  await grant(under("c"));
  for (const answer of blocked) expect(await answer).toMatch(denied);
});

test("a token that is listed twice has the prefixes that both entries allow", () => {
  const token = { name: "t", hash: hashToken("t"), read: [], write: [], admin: false };
  const entries = [
    { ...token, read: ["catalog_keys"], write_keys: ["a/", "b/"], locks: ["job"] },
    { ...token, read_keys: ["r/"], write_keys: ["a/x/"] },
  ];
  expect(new Authenticator(entries, false).authenticate("t")?.keys).toEqual({
    read: ["r/"],
    write: ["a/x/"],
    lock: ["a/x/"],
  });
});
