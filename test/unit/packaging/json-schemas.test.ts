/** The JSON Schemas in docs/schemas are current, and agree with the parsers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Ajv } from "ajv";
import { parse } from "smol-toml";
import { describe, expect, test } from "vitest";
import { answerSchemas, answerSchemasPath } from "../../../packaging/json-schemas/answers.ts";
import { configSchema } from "../../../packaging/json-schemas/config.ts";
import { scenarioSchema } from "../../../packaging/json-schemas/scenario.ts";
import { configSchemaLine, jsonSchemaPath } from "../../../runtime/cli/config/json-schemas.ts";
import { loadConfig } from "../../../runtime/engine/config/load-config.ts";
import { settings } from "../../../runtime/engine/config/settings.ts";
import { drawScenario } from "../../../sim/random-schema/scenario.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";
import { buildScenario, builtIns } from "../../../sim/built-in/built-in.ts";
import { examplesOf, pages } from "../../integration/manual/examples.ts";
import { suiteFolder } from "../../support/folders.ts";

const examples = pages.flatMap(examplesOf);
const ajv = new Ajv({ strictTypes: false, validateFormats: false });

/** Compiling also checks the schema against that of JSON Schema. */
function errorsBy(schema: object): (value: unknown) => unknown[] {
  const validate = ajv.compile(schema);
  return (value) => (validate(value) ? [] : (validate.errors ?? []));
}

test.each([
  ["config", configSchema],
  ["scenario", scenarioSchema],
])("docs/schemas/%s.json is current; if not, run npm run docs:schemas", (name, schema) => {
  expect(JSON.parse(readFileSync(jsonSchemaPath(name), "utf8"))).toEqual(schema);
});

test("the schemas of the API's answers are current; if not, run npm run docs:schemas", () => {
  expect(JSON.parse(readFileSync(answerSchemasPath, "utf8"))).toEqual(answerSchemas());
});

describe("configuration", () => {
  const errorsOf = errorsBy(configSchema);
  const folder = suiteFolder();
  const hash = `sha256:${"0f".repeat(32)}`;
  writeFileSync(join(folder, "hash"), hash);

  function load(text: string): void {
    writeFileSync(join(folder, "node.toml"), text);
    loadConfig({ file: "node.toml", set: [], env: {}, cwd: folder, usualFiles: [] });
  }

  test("accepts every example of the manual, and every default", () => {
    const texts = examples.filter(({ language }) => language === "toml").map(({ text }) => text);
    expect(texts.length).toBeGreaterThan(2);
    for (const [key, { initial }] of Object.entries(settings))
      if (initial !== undefined) texts.push(`${key} = ${JSON.stringify(initial)}`);
    for (const text of texts)
      expect(errorsOf(parse(text.replace("sha256:…", hash))), text).toEqual([]);
  });

  test.each([
    configSchemaLine(),
    'api.addr = ["127.0.0.1:1", "[::1]:1"]',
    'limits.memory = "2 GiB"',
    'api.tokens = [{ name = "a", hash_file = "hash" }]',
    'catalog = { datacenter = "DC-1", dns_domain = "Example.org.", node_meta = { rack = "r1" } }',
  ])("accepts, like the loader: %#", (text) => {
    load(text);
    expect(errorsOf(parse(text))).toEqual([]);
  });

  test.each([
    'db.pth = "a"',
    "db = 1",
    'gossip.tls.ca = "a"',
    'gossip.addr = "no-port"',
    'gossip.bootstrap = "127.0.0.1:1"',
    "api.addr = []",
    "api.workers = 257",
    'api.open = "yes"',
    'api.tokens = [{ name = "a" }]',
    `api.tokens = [{ name = "a", hash = "${hash}", reed = [] }]`,
    'log.level = "loud"',
    'limits.memory = "much"',
    "db.scrub_hours = 1.5",
  ])("refuses, like the loader: %s", (text) => {
    expect(() => load(text)).toThrow("node.toml");
    expect(errorsOf(parse(text))).not.toEqual([]);
  });
});

describe("scenario", () => {
  const errorsOf = errorsBy(scenarioSchema);
  const base = { nodes: 3, durationMs: 5000 };
  const fault = (more: object) => ({ faults: [{ atMs: 1, ...more }] });
  const inManual = examples
    .filter(({ language, text }) => language === "json" && text.includes('"durationMs"'))
    .map(({ text }) => JSON.parse(text) as unknown);

  test("accepts every example of the manual and every built-in scenario, as written and as parsed", () => {
    expect(inManual.length).toBeGreaterThan(2);
    const written = builtIns.map((one) => ({ nodes: one.nodes, ...one.build(one.nodes) }));
    const parsed = [...builtIns.map((one) => buildScenario(one)), drawScenario("1", 3)];
    for (const scenario of [...inManual, ...written, ...parsed])
      expect(errorsOf(JSON.parse(JSON.stringify(scenario)))).toEqual([]);
  });

  test.each([
    { node: 3 },
    { nodes: 0 },
    { durationMs: undefined },
    { $schema: 1 },
    { profile: "slow" },
    { network: { loss: 2 } },
    { network: { latencyMs: { min: 1 } } },
    { settings: { gossip: { rings: 9 } } },
    { workload: [{ kind: "random" }] },
    { workload: [{ kind: "ops", atMs: 1, node: 0, ops: [["delete", "kv"]] }] },
    fault({ kind: "explode" }),
    fault({ kind: "crash" }),
    fault({ kind: "crash", node: 0, disk: "gone" }),
    fault({ kind: "heal", node: 0 }),
    fault({ kind: "move", node: 0 }),
    fault({ kind: "partition", groups: [[0, 1]] }),
  ])("refuses, like the parser: %j", (mistake) => {
    expect(parseScenario({ ...base, ...mistake }, "a.json").ok).toBe(false);
    expect(errorsOf({ ...base, ...mistake })).not.toEqual([]);
  });

  test("$schema does not change the parsed scenario", () => {
    const parsed = parseScenario({ $schema: "./scenario.schema.json", ...base }, "a.json");
    expect(parsed.ok).toBe(true);
    expect(JSON.stringify(parsed)).toBe(JSON.stringify(parseScenario(base, "a.json")));
  });
});
