/** Where settings come from, what becomes of them, and what a mistake is told as. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { ConfigError } from "../../../../../runtime/engine/config/config-error.ts";
import { type LoadedConfig, loadConfig } from "../../../../../runtime/engine/config/load-config.ts";
import { settings } from "../../../../../runtime/engine/config/settings.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const folder = suiteFolder();

interface Given {
  readonly text?: string;
  readonly set?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

function load({ text, set = [], env = {} }: Given): LoadedConfig {
  if (text !== undefined) writeFileSync(join(folder, "node.toml"), text);
  const file = text === undefined ? null : "node.toml";
  return loadConfig({ file, set, env, cwd: folder, usualFiles: [] });
}

function complaint(given: Given): string {
  try {
    load(given);
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
  throw new Error("the configuration was taken");
}

test.each([
  { set: ['db.path="state.db"'] },
  { set: ["name='n1'"] },
  { set: ['db.schema_paths=["a.sql", "b.sql"]'] },
  { env: { PATINA__GOSSIP__REGION: '"eu"' } },
])("quotes that would become part of the value are refused: %j", (given) => {
  expect(complaint(given)).toContain("remove the quotes");
});

describe("limits.memory", () => {
  test.each([
    ["512MB", 512],
    ["1.5 GiB", 1536],
    ["2g", 2048],
    [String(300 * 2 ** 20), 300],
  ])("%s is %d MB", (text, megabytes) => {
    expect(load({ set: [`limits.memory=${text}`] }).config.memoryBytes).toBe(megabytes * 2 ** 20);
  });

  test.each(["512", "100MB", "much", "-1GB"])("%s is refused, with what it may be", (text) => {
    const said = complaint({ set: [`limits.memory=${text}`] });
    expect(said).toContain(
      'limits.memory must be "auto" or a size of at least 256 MB, such as "512MB"',
    );
  });
});

describe("sources", () => {
  test("without any, every setting is as documented", () => {
    const { config, files, settings: all } = load({});
    expect(files).toEqual([]);
    expect(all.every(({ origin }) => origin === "default")).toBe(true);
    expect(config.gossip).toMatchObject({ addr: "127.0.0.1:8787", tls: null, profile: "lan" });
    expect(config.api.addrs).toEqual(["127.0.0.1:8080"]);
    expect(config.db.path).toBe(join(folder, "state.db"));
  });

  test("the command line overrides the environment, and the environment overrides the file", () => {
    const text = '[log]\nlevel = "warn"\nformat = "text"\n[gossip]\nregion = "iad"\n';
    const env = { PATINA__LOG__LEVEL: "error", PATINA__GOSSIP__CLUSTER_ID: "7", HOME: "/" };
    const { config, settings: all } = load({ text, env, set: ["log.level=debug"] });
    expect(config.log).toEqual({ level: "debug", format: "text" });
    expect(config.gossip).toMatchObject({ region: "iad", clusterId: 7 });
    const origins = Object.fromEntries(all.map(({ key, origin }) => [key, origin]));
    expect(origins).toMatchObject({
      "log.level": "--set",
      "log.format": "node.toml:3",
      "gossip.region": "node.toml:5",
      "gossip.cluster_id": "PATINA__GOSSIP__CLUSTER_ID",
      "gossip.addr": "default",
    });
  });

  test("relative paths are relative to the file that names them", () => {
    mkdirSync(join(folder, "etc"), { recursive: true });
    writeFileSync(
      join(folder, "etc/n.toml"),
      '[db]\npath = "data/x.db"\nschema_paths = ["s", "/abs"]\n',
    );
    const { config } = loadConfig({ file: "etc/n.toml", set: [], env: {}, cwd: folder });
    expect(config.db.path).toBe(join(folder, "etc/data/x.db"));
    expect(config.db.schemaPaths).toEqual([join(folder, "etc/s"), "/abs"]);
    const set = ["db.path=y.db"];
    expect(loadConfig({ file: null, set, env: {}, cwd: folder }).config.db.path).toBe(
      join(folder, "y.db"),
    );
  });

  test("lists are written with commas, one address is a list too", () => {
    const { config } = load({
      text: '[api]\naddr = "127.0.0.1:1"\n',
      set: ["gossip.bootstrap=10.0.0.1:1, seed.example.org:2"],
    });
    expect(config.api.addrs).toEqual(["127.0.0.1:1"]);
    expect(config.gossip.bootstrap).toEqual(["10.0.0.1:1", "seed.example.org:2"]);
  });

  test("a token's hash may be kept in a separate file", () => {
    const hash = `sha256:${"ab".repeat(32)}`;
    writeFileSync(join(folder, "hash"), `${hash}\n`);
    const text = '[[api.tokens]]\nname = "a"\nhash_file = "hash"\nread = ["*"]\n';
    expect(load({ text }).config.api.tokens).toEqual([
      { name: "a", hash, read: ["*"], write: [], admin: false },
    ]);
  });
});

describe("layers", () => {
  const put = (name: string, text: string): void => {
    mkdirSync(join(folder, "layers/etc"), { recursive: true });
    writeFileSync(join(folder, "layers", name), text);
  };
  const layered = (more: Partial<Parameters<typeof loadConfig>[0]> = {}): LoadedConfig =>
    loadConfig({
      file: "named.toml",
      set: [],
      env: {},
      cwd: join(folder, "layers"),
      usualFiles: ["patina.toml", "etc/config.toml"],
      ...more,
    });
  const origins = ({ settings: all }: LoadedConfig): Record<string, string> =>
    Object.fromEntries(
      all.filter(({ origin }) => origin !== "default").map(({ key, origin }) => [key, origin]),
    );
  beforeEach(() => {
    put("named.toml", '[gossip]\nregion = "named"\n');
    put("patina.toml", '[gossip]\nregion = "here"\ncluster_id = 1\n[db]\npath = "here.db"\n');
    put("etc/config.toml", '[gossip]\ncluster_id = 2\n[log]\nlevel = "warn"\nformat = "text"\n');
  });

  test("setting by setting: the command line, the environment, the named file, ./patina.toml, /etc", () => {
    const loaded = layered({
      set: ["log.format=json"],
      env: { PATINA__GOSSIP__BROADCAST: "flood" },
    });
    expect(origins(loaded)).toEqual({
      "log.format": "--set",
      "gossip.broadcast": "PATINA__GOSSIP__BROADCAST",
      "gossip.region": "named.toml:2",
      "gossip.cluster_id": "patina.toml:3",
      "db.path": "patina.toml:5",
      "log.level": "etc/config.toml:4",
    });
    expect(loaded.config.gossip).toMatchObject({ region: "named", clusterId: 1 });
    expect(loaded.files.map((file) => relative(folder, file))).toEqual([
      "layers/named.toml",
      "layers/patina.toml",
      "layers/etc/config.toml",
    ]);
    expect(origins(layered({ file: null }))["gossip.region"]).toBe("patina.toml:2");
  });

  test("each one before the next, when all of them say it", () => {
    const env = { PATINA__GOSSIP__REGION: "env" };
    const region = (more: Parameters<typeof layered>[0]): string =>
      layered(more).config.gossip.region;
    put("etc/config.toml", '[gossip]\nregion = "etc"\n');
    expect(region({ env, set: ["gossip.region=flag"] })).toBe("flag");
    expect(region({ env })).toBe("env");
    expect(region({})).toBe("named");
    expect(region({ file: null })).toBe("here");
    rmSync(join(folder, "layers/patina.toml"));
    expect(region({ file: null })).toBe("etc");
  });

  test("relative paths are relative to the file that names them, whichever layer it is", () => {
    put("etc/config.toml", '[db]\nschema_paths = ["schema"]\n');
    const { db } = layered().config;
    expect(db.schemaPaths).toEqual([join(folder, "layers/etc/schema")]);
    expect(db.path).toBe(join(folder, "layers/here.db"));
  });

  test("inherit = false in a file or on the command line skips the remaining files", () => {
    put("named.toml", 'inherit = false\n[gossip]\nregion = "named"\n');
    expect(origins(layered())).toEqual({
      inherit: "named.toml:1",
      "gossip.region": "named.toml:3",
    });
    put("patina.toml", "inherit = false\n");
    expect(origins(layered({ file: null }))).toEqual({ inherit: "patina.toml:1" });
    const { files } = layered({ set: ["inherit=false"] });
    expect(files.map((file) => relative(folder, file))).toEqual(["layers/named.toml"]);
  });

  test("a file is read once, whatever it is called; the named one must be there", () => {
    expect(layered({ file: "./etc/../patina.toml" }).files).toHaveLength(2);
    expect(() => layered({ file: "nowhere.toml" })).toThrow(/nowhere.toml: cannot be read/);
  });

  test("an error in any layer is reported with its location, even if it is overridden", () => {
    put("etc/config.toml", '[gossip]\nadr = "x"\n');
    expect(() => layered()).toThrow(/etc\/config.toml:2: .*did you mean gossip.addr/);
  });
});

describe("errors are one line with location, key and fix", () => {
  const loopback = "without certificates a node can only use loopback";
  test.each([
    [
      '[gossip]\nadr = "127.0.0.1:1"\n',
      "node.toml:2: unknown setting gossip.adr; did you mean gossip.addr?",
    ],
    ['[gosip]\naddr = "127.0.0.1:1"\n', "node.toml:1: unknown setting gosip; did you mean gossip?"],
    [
      "[api]\nbootstrap = []\n",
      "node.toml:2: unknown setting api.bootstrap; did you mean gossip.bootstrap?",
    ],
    ["gossip = 3\n", "node.toml:1: gossip is a section; write [gossip] and its settings"],
    [
      '[log]\nlevel = "loud"\n',
      'node.toml:2: log.level must be one of "trace", "debug", "info", "warn", "error", "fatal", not "loud"',
    ],
    ["[db]\npath = 3\n", "node.toml:2: db.path "],
    ["[db]\npath = \n", "node.toml:2: invalid TOML: "],
    ["[db]\npath\u00a0= 'a'\n", "the line contains a non-standard space (U+00A0)"],
    ["[db]\npath = \u201ca\u201d\n", "the line contains a typographic quote (U+201C)"],
    [
      '[gossip]\naddr = "nowhere"\n',
      'node.toml:2: gossip.addr must be "host:port", such as "127.0.0.1:8787", not "nowhere"',
    ],
    [
      '[gossip]\naddr = "127.0.0.1:99999"\n',
      "node.toml:2: gossip.addr must have a port of at most 65535",
    ],
    ["[watchdog]\nstuck_ms = 1\n", "node.toml:2: watchdog.stuck_ms must be at least 1000, not 1"],
    ['[gossip]\naddr = "10.0.0.1:1"\n', `node.toml:2: gossip.addr: ${loopback}`],
    [
      '[gossip]\naddr = "0.0.0.0:1"\n',
      "node.toml:2: gossip.addr: peers cannot connect to 0.0.0.0:1",
    ],
    [
      '[gossip.tls]\nca_file = "ca.pem"\n',
      "node.toml:2: gossip.tls.ca_file also requires gossip.tls.cert_file and gossip.tls.key_file",
    ],
    [
      '[[api.tokens]]\nname = "a"\nhash = "secret"\n',
      "node.toml:1: api.tokens[0].hash must be sha256: and 64 hex digits",
    ],
    ['[[api.tokens]]\nname = "a"\nhsh = "x"\n', "node.toml:1: "],
  ])("%j", (text, expected) => {
    const told = complaint({ text });
    expect(told).toContain(expected);
    expect(told).not.toContain("\n");
  });

  const texts = Object.entries(settings).filter(([, { form }]) => ["text", "list"].includes(form));
  test.each(texts)("%s is neither empty nor blank", (key, { form, initial }) => {
    for (const blank of initial === "" ? [" "] : ["", " ", "\t"]) {
      const text = `${key} = ${JSON.stringify(form === "list" ? [blank] : blank)}`;
      expect(complaint({ text })).toMatch(new RegExp(`^node.toml:1: ${key}(\\[0])? must `));
    }
  });

  const token = `hash = "sha256:${"0".repeat(64)}"`;
  test.each([
    [`api.tokens = [{ name = " ", ${token} }]`, "name must not be empty"],
    [`api.tokens = [{ name = "a", ${token}, read = [""] }]`, "read[0] must be a table name"],
    ['api.pg = { addr = "[::1]:1", tls = { cert_file = " ", key_file = "k" } }', "a file path"],
    ['catalog.node_meta = { "" = "a" }', "must have a name"],
  ])("nor is a name within a table: %s", (text, expected) => {
    expect(complaint({ text })).toContain(expected);
  });

  const unquotable = Object.entries(settings).filter(
    ([, { form, initial }]) => ["number", "flag"].includes(form) && typeof initial !== "string",
  );
  test.each([
    ...unquotable.map(
      ([key, { initial = key.endsWith("batch_ms") ? 1 : 1200 }]) => `${key} = "${String(initial)}"`,
    ),
    'api.workers = "2"',
    'limits.memory = "1073741824"',
    'api.pg = { addr = "127.0.0.1:1", readonly = "true" }',
    `api.tokens = [{ name = "1", ${token}, admin = "false" }]`,
  ])("%s is told to remove its quotes", (text) => {
    expect(complaint({ text })).toMatch(/; remove the quotes$/);
  });

  test.each(['api.addr = "8080"', 'inherit = "1"', 'db.scrub_hours = "true"'])(
    "%s is not, since that would not help",
    (text) => expect(complaint({ text })).not.toContain("quotes"),
  );

  test("a PostgreSQL listener hides the service catalog unless told not to", () => {
    const hides = (...set: string[]) =>
      load({ set: ["api.pg.addr=127.0.0.1:1", ...set] }).config.api.pg?.[0]?.hideCatalog;
    expect([hides(), hides("api.pg.hide_catalog=false")]).toEqual([true, false]);
  });

  test("what the environment and the command line say is checked alike", () => {
    expect(complaint({ env: { PATINA__GOSSIP__CLUSTER_ID: "many" } })).toBe(
      'PATINA__GOSSIP__CLUSTER_ID: gossip.cluster_id must be an integer from 0 to 4294967295, not "many"',
    );
    expect(complaint({ env: { PATINA__GOSIP__ADDR: "x" } })).toContain("did you mean gossip.addr?");
    expect(complaint({ set: ["log.level"] })).toBe(
      "--set log.level: must be KEY=VALUE, such as --set log.level=debug",
    );
  });

  test.each(["gossip.bootstrap", "gossip.merge_with"])(
    "a node with tokens and no certificates names peers in %s only if plaintext is allowed",
    (key) => {
      const tokens = `api.tokens=[{"name":"a","hash":"sha256:${"0".repeat(64)}"}]`;
      const set = ["gossip.addr=127.0.0.1:1", `${key}=127.0.0.1:2`, tokens];
      expect(complaint({ set })).toContain(`${key}: a node with API tokens needs certificates`);
      expect(() => load({ set: [...set, "gossip.plaintext=true"] })).not.toThrow();
      expect(() => load({ set: [...set, `${key}=127.0.0.1:1`] })).not.toThrow();
    },
  );

  test("plaintext off loopback must be forced", () => {
    const set = ["gossip.addr=10.0.0.1:1", "gossip.plaintext=force"];
    expect(load({ set }).config.gossip.plaintext).toBe("force");
    expect(complaint({ set: ["gossip.addr=10.0.0.1:1", "gossip.plaintext=true"] })).toContain(
      loopback,
    );
  });
});

test("docs/reference/configuration.md lists every setting with its default", () => {
  const text = readFileSync(
    new URL("../../../../../docs/reference/configuration.md", import.meta.url),
    "utf8",
  );
  const tables = text.split(/^## /m).find((section) => section.startsWith("All settings")) ?? "";
  const rows = new Map(
    [...tables.matchAll(/^\| `([a-z][a-z_.]*)` \| (.+?) \|/gm)].map(([, key, value]) => [
      key,
      value,
    ]),
  );
  expect([...rows.keys()]).toEqual(Object.keys(settings));
  for (const [key, { initial }] of Object.entries(settings)) {
    if (initial === undefined || key === "name" || (Array.isArray(initial) && initial.length === 0))
      continue;
    const one: unknown = Array.isArray(initial) ? initial[0] : initial;
    const shown = typeof one === "string" ? one : JSON.stringify(one);
    if (shown !== "") expect([key, rows.get(key)]).toEqual([key, `\`${shown}\``]);
  }
});
