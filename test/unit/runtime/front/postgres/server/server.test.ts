/** A PostgreSQL listener in this process: its settings, startup, passwords, TLS and bad input. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import pg from "pg";
import { pino } from "pino";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "../../../../../../runtime/engine/config/load-config.ts";
import type {
  NodeConfig,
  TokenConfig,
} from "../../../../../../runtime/engine/config/node-config.ts";
import { whyExposed } from "../../../../../../runtime/front/common/listener.ts";
import { postgres } from "../../../../../../runtime/node/front-end-list.ts";
import { NodeMetrics } from "../../../../../../runtime/engine/observe/metrics.ts";
import {
  authenticate,
  LoginLimit,
} from "../../../../../../runtime/front/postgres/server/passwords.ts";
import { startPostgres } from "../../../../../../runtime/front/postgres/server/server.ts";
import type { Connection } from "../../../../../../runtime/front/postgres/wire/connection.ts";
import { Authenticator } from "../../../../../../runtime/engine/rights/authenticator.ts";
import { hashToken, scramVerifier } from "../../../../../../runtime/engine/rights/token.ts";
import {
  makeAuthority,
  makeNodeCertificate,
} from "../../../../../../runtime/engine/security/certificates.ts";
import { ClientService } from "../../../../../../runtime/engine/service/client-service.ts";
import { operator } from "../../../../../../runtime/engine/service/permissions.ts";
import { deep } from "../../../../../depth.ts";
import { SmallNode } from "../../../../../integration/http/small-node.ts";
import { suiteFolder } from "../../../../../support/folders.ts";
import * as wire from "../../../../../support/pg-wire-client.ts";
import { loneMigrationLock } from "../../../../../support/lone-migration-lock.ts";

const { int32, message, startup, WireClient } = wire;
const dir = suiteFolder();
const node = new SmallNode([
  "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT)",
  "CREATE TABLE hidden (k TEXT PRIMARY KEY NOT NULL)",
  "CREATE TABLE readings (at TIMESTAMPTZ PRIMARY KEY NOT NULL)",
]);
afterAll(() => {
  node.close();
});

function configOf(text: string, ...set: string[]): NodeConfig {
  writeFileSync(join(dir, "node.toml"), text);
  return loadConfig({ file: join(dir, "node.toml"), set, env: {}, cwd: dir, usualFiles: [] })
    .config;
}

async function served(tokens: readonly TokenConfig[] = [], more = "") {
  const config = configOf(`[api.pg]\naddr = "127.0.0.1:0"\n${more}`);
  const service = new ClientService({
    migrationLock: loneMigrationLock(),
    node,
    config: { ...config.api, tokens },
    mayBeOpen: true,
    denied() {},
  });
  const logged: string[] = [];
  const log = pino({ level: "warn" }, { write: (line) => logged.push(line) });
  const metrics = new NodeMetrics();
  const front = await startPostgres(postgres(0).listener(config)!, config.api.pg![0]!, {
    service,
    config,
    log,
    metrics,
  });
  onTestFinished(async () => {
    await front.close(0);
    service.close();
    metrics.close();
  });
  const address = front.addresses[0]!;
  const login = async (options: pg.ClientConfig): Promise<pg.Client> => {
    const client = new pg.Client({
      host: "127.0.0.1",
      port: Number(address.split(":")[1]),
      user: "any",
      ...options,
    });
    await client.on("error", () => {}).connect();
    return client;
  };
  return { address, service, logged, login, metrics };
}

/** Its secret is its name. */
const old = (name: string): TokenConfig => ({
  name,
  hash: hashToken(name),
  read: ["kv"],
  write: [],
  admin: false,
});
const token = (name: string): TokenConfig => ({ ...old(name), scram: scramVerifier(name) });

describe("api.pg", () => {
  const listener = {
    addr: "127.0.0.1:5432",
    readonly: false,
    dialect: "postgres",
    hideCatalog: true,
    tls: null,
  };

  test("is one table, a list, or single keys", () => {
    const table = '[api.pg]\naddr = "127.0.0.1:5432"\n';
    expect(configOf("").api.pg).toEqual([]);
    expect(configOf(table).api.pg).toEqual([listener]);
    expect(configOf("", "api.pg.addr=127.0.0.1:5432").api.pg).toEqual([listener]);
    expect(configOf(table, "api.pg.readonly=true").api.pg).toEqual([
      { ...listener, readonly: true },
    ]);
    const list =
      'api.pg = [{ addr = "[::1]:1", dialect = "sqlite" }, { addr = "[::1]:2", tls = { cert_file = "c", key_file = "k" } }]';
    expect(configOf(list).api.pg).toMatchObject([
      { dialect: "sqlite" },
      { tls: { certFile: join(dir, "c") } },
    ]);
  });

  test.each([
    ['api.pg = { addr = "a:1", redonly = true }', "did you mean readonly?"],
    ["api.pg.readonly = true", "api.pg.addr is missing"],
    ['api.pg = "a:1"', "must be a table"],
    [
      'api.pg = { addr = "a:1", tls = { cert_file = "c", key_file = "k", verify_client = true } }',
      "needs ca_file",
    ],
  ])("refuses %s", (text, why) => {
    expect(() => configOf(text)).toThrow(why);
  });

  test("needs tokens beyond loopback", () => {
    const config = configOf('api.pg.addr = "0.0.0.0:5432"');
    expect(whyExposed(postgres(0).listener(config)!, config.api)).toContain("create a token");
    const tokens = [{ name: "a", hash: "", read: [], write: [], admin: true }];
    expect(whyExposed(postgres(0).listener(config)!, { ...config.api, tokens })).toContain(
      "under [api.pg.tls]",
    );
  });
});

test("failed logins are logged without their password, and sessions are counted", async () => {
  const { login, logged, metrics } = await served([old("one")]);
  await expect(login({ user: "ann", password: "guess" })).rejects.toMatchObject({ code: "28P01" });
  expect(logged.map((line) => JSON.parse(line))).toMatchObject([
    { address: "127.0.0.1", user: "ann", code: "28P01" },
  ]);
  expect(logged.join()).not.toContain("guess");
  const client = await login({ password: "one" });
  await expect(client.query("BEGIN; SELECT * FROM kv FOR UPDATE")).rejects.toMatchObject({
    code: "42501",
  });
  const text = await metrics.text(await node.status());
  for (const name of [
    "sessions",
    "sessions_in_transaction",
    "sessions_total",
    "failed_logins_total",
    "statements_total",
    "errors_total",
  ])
    expect(text).toContain(`\npatina_pg_${name} 1\n`);
});

describe("passwords", () => {
  test("a token logs in under any user name, with its rights, until it is revoked", async () => {
    const { login, service } = await served([token("one"), token("two")]);
    await expect(login({ password: "three" })).rejects.toMatchObject({ code: "28P01" });
    const client = await login({ password: "two" });
    await expect(client.query("SELECT * FROM hidden")).rejects.toMatchObject({ code: "42501" });
    await expect(client.query("LISTEN hidden")).rejects.toMatchObject({ code: "42501" });
    await expect(client.query("NOTIFY kv")).rejects.toMatchObject({ code: "42501" });
    service.reloadTokens([token("two")]);
    expect((await client.query("SELECT * FROM kv")).rows).toEqual([]);
    const ended = once(client, "error");
    service.reloadTokens([token("one")]);
    expect(await ended).toMatchObject([{ code: "28P01", severity: "FATAL" }]);
  });

  test("a table whose key has several spellings needs no more rights than any other", async () => {
    const write = ["readings"];
    const { login } = await served([
      { ...token("both"), read: write, write },
      { ...token("writer"), write },
    ]);
    const [both, writer] = [await login({ password: "both" }), await login({ password: "writer" })];
    await both.query("INSERT INTO readings VALUES ($1)", ["2024-01-01"]);
    await writer.query("INSERT INTO readings VALUES ($1)", ["2024-01-02"]);
    expect((await both.query("SELECT at FROM readings")).rowCount).toBe(2);
  });

  test("a token without a verifier is sent in clear text, and only where nobody can read it", async () => {
    const { login } = await served([token("one"), old("two")]);
    await expect(login({ user: "two", password: "two" })).resolves.toBeDefined();
    await expect(login({ user: "two", password: "other" })).rejects.toMatchObject({
      code: "28P01",
    });
    const remote = { user: "two", address: "", isPrivate: false };
    const asked = authenticate(
      {} as Connection,
      remote,
      new Authenticator([old("two")], false),
      new LoginLimit(),
    );
    await expect(asked).rejects.toMatchObject({ code: "28000" });
  });

  test("a verifier stops working when its token's hash is replaced", async () => {
    const { login } = await served([token("one"), { ...token("two"), hash: hashToken("new") }]);
    await expect(login({ password: "two" })).rejects.toMatchObject({ code: "28P01" });
  });

  test("an address that sends wrong passwords has to wait, and is then refused", async () => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const limit = new LoginLimit();
    const wrong = vi.fn<() => null>(() => null);
    for (let i = 0; i < 36; i++) void limit.attempt("a", wrong);
    expect(wrong).toHaveBeenCalledTimes(11);
    await expect(limit.attempt("a", wrong)).rejects.toMatchObject({ code: "53300" });
    for (let i = 0; i < 100; i++) expect(await limit.attempt("b", () => operator)).toBe(operator);
    clock.mockReturnValue(60_000);
    expect(await limit.attempt("a", () => operator)).toBe(operator);
  });
});

test("TLS with verify_client admits only the authority's certificates", async () => {
  const nowMs = Date.now();
  const issue = async () => {
    const authority = await makeAuthority({ cluster: "test", nowMs });
    const { cert, key } = await makeNodeCertificate({
      authority,
      name: "n0",
      hosts: ["127.0.0.1", "localhost"],
      nowMs,
    });
    return { ca: authority.cert, cert, key };
  };
  const [ssl, foreign] = [await issue(), await issue()];
  for (const [name, text] of Object.entries(ssl)) writeFileSync(join(dir, name), text);
  const { login, address } = await served(
    [],
    'tls = { cert_file = "cert", key_file = "key", ca_file = "ca", verify_client = true }',
  );
  expect((await (await login({ ssl })).query("SELECT 1 AS one")).rows).toEqual([{ one: 1 }]);
  await expect(login({ ssl: { ca: ssl.ca } })).rejects.toThrow(/terminated|reset/i);
  await expect(login({ ssl: { ...foreign, ca: ssl.ca } })).rejects.toThrow(/terminated|reset/i);
  await expect(login({})).rejects.toMatchObject({ code: "28000" });
  const early = await new WireClient(address).send(message("", int32(80_877_103)), startup());
  expect(early).toEqual(["FATAL 08P01", "closed"]);
});

describe("bad input", () => {
  test("a newer minor version is negotiated down, and broken packets are refused", async () => {
    const { address } = await served();
    const send = (...packets: Buffer[]): Promise<string[]> =>
      new WireClient(address).send(...packets);
    const greeting = await send(
      startup(["_pq_.x", "1", "TimeZone", "Asia/Tokyo", "extra_float_digits", "0"], 0x3_0002),
    );
    expect(greeting.slice(0, 3)).toEqual(["v", "auth 0", "WARNING 01000"]);
    expect(greeting).toEqual(
      expect.arrayContaining(["TimeZone=Asia/Tokyo", "integer_datetimes=on", "ready I"]),
    );
    expect(await send(startup([], 0x2_0000))).toEqual(["FATAL 0A000", "closed"]);
    expect(await send(Buffer.from("GET / HTTP/1.1\r\n\r\n"))).toEqual(["FATAL 08P01", "closed"]);
    expect(await send(message("", int32(0x3_0000), Buffer.from("user")))).toEqual([
      "FATAL 08P01",
      "closed",
    ]);
    expect(await send(startup(["client_encoding", "SJIS"]))).toContain("FATAL 0A000");
  });

  test("huge lengths, deep nesting and invalid text get an error at once", async () => {
    const client = await WireClient.open((await served()).address);
    expect(await client.ask(`SELECT ${"(".repeat(50_000)}1${")".repeat(50_000)}`)).toMatch(
      /^ERROR (54...|42601); ready I/,
    );
    expect(await client.ask(`SELECT 1${" + 1".repeat(20_000)}`)).toMatch(/^ERROR 54...; ready I/);
    expect(await client.send(message("Q", Buffer.from([0xff, 0])))).toEqual([
      "ERROR 22021",
      "ready I",
    ]);
    expect(await client.send(Buffer.from("Q"), int32(2 ** 31 - 1))).toEqual([
      "FATAL 54000",
      "closed",
    ]);
  });

  test("no sequence of damaged messages causes an internal error, or leaves anything running", async () => {
    const { address, service, logged } = await served();
    const valid = fc.constantFrom(
      ...[
        "BEGIN",
        "COMMIT",
        "ROLLBACK",
        "SHOW ALL",
        "LISTEN a",
        "COPY kv FROM STDIN (FORMAT binary)",
        "COPY kv TO STDOUT",
      ].map(wire.query),
      wire.parse("SELECT $1::int8, upper(k) FROM kv"),
      wire.parse("SELECT $1::timestamptz", "s"),
      wire.bind(["1"]),
      wire.bind(["2024-01-01"], "s", "p"),
      wire.execute(),
      wire.execute("p", 1),
      ...["S", "Ss", "P", "Pp"].flatMap((target) => [message("D", target), message("C", target)]),
      ...["S", "H", "c", "F"].map((type) => message(type)),
      message("d", "PGCOPY\n"),
      message("f", "stop"),
    );
    const damage = (whole: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> =>
      fc
        .tuple(whole, fc.nat(), fc.constantFrom(0, 1, 2, 127, 128, 255))
        .map(([bytes, at, byte]) => Buffer.from(bytes.with(at % bytes.length, byte)));
    const mostly = (whole: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> =>
      fc.oneof(whole, whole, whole, damage(whole));
    const sessions = fc.tuple(
      mostly(fc.constant(startup())),
      fc.array(mostly(valid), { maxLength: 20, size: "max" }),
    );
    const property = fc.asyncProperty(sessions, async ([first, rest]) => {
      const client = new WireClient(address);
      const answers = client.until(/^closed/, first, ...rest, message("X"));
      client.socket.end();
      expect((await answers).join()).not.toContain("XX000");
    });
    await fc.assert(property, { numRuns: deep(210) });
    await expect.poll(() => service.running.inside + service.streams.inside).toBe(0);
    expect(logged.filter((line) => !line.includes("failed to log in"))).toEqual([]);
    expect(await (await WireClient.open(address)).ask("SELECT 1")).toBe("row 1; SELECT 1; ready I");
  });
});
