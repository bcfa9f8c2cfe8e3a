import { writeFileSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DefinitionError } from "../../../../../../runtime/engine/catalog/definitions/fields.ts";
import { readDefinitions } from "../../../../../../runtime/engine/catalog/definitions/files.ts";
import { parseHcl } from "../../../../../../runtime/engine/catalog/definitions/hcl.ts";
import {
  parseCheck,
  parseService,
} from "../../../../../../runtime/engine/catalog/definitions/parse.ts";
import { deep } from "../../../../../depth.ts";
import { testFolder } from "../../../../../support/folders.ts";

function read(files: Record<string, string | Buffer>, scriptChecks = false) {
  const dir = testFolder();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  return readDefinitions({ definitionPaths: [dir], scriptChecks });
}

const hcl = `datacenter = "dc1" # the agent's own
server = false
service {
  name = "web" // and /* other comments */
  id   = "web-1"
  port = 8080
  tags = ["v1", "blue",]
  meta = { version = "1" }
  checks = [
    {
      id     = "web-http"
      http   = "http://127.0.0.1:8080/health"
      header = { Authorization = ["Basic eA=="] }
      body = <<EOT
hello
EOT
      interval = "1m30s"
      failures_before_critical = 3
      deregister_critical_service_after = "1s"
    },
    { ttl = "30s", status = "passing" },
  ]
}
services { name = "a" }
services { name = "b" }
`;

describe("files", () => {
  test("HCL and JSON give instances and checks with Consul's ids and defaults", () => {
    const json =
      '{"checks": [{"id": "disk", "name": "Disk", "args": ["check-disk"], "interval": "30s"}]}';
    const { instances, checks } = read({ "a.hcl": hcl, "b.json": json, "c.txt": "?" }, true);
    expect(instances).toMatchObject([
      { id: "web-1", service: "web", port: 8080, tags: ["v1", "blue"], meta: { version: "1" } },
      { id: "a" },
      { id: "b" },
    ]);
    expect(checks).toMatchObject([
      {
        id: "web-http",
        status: "critical",
        failuresBeforeWarning: 3,
        removeAfterMs: 60_000,
        probe: { intervalMs: 90_000, timeoutMs: 10_000, body: "hello\n" },
      },
      {
        id: "service:web-1:2",
        name: "Service 'web' check",
        status: "passing",
        probe: { type: "ttl", ttlMs: 30_000 },
      },
      { id: "disk", instance: "", probe: { type: "script", timeoutMs: 30_000 } },
    ]);
  });

  test("rare spellings give the values that Consul gives", () => {
    const text = String.raw`service {
      name = "a", port = 0100, meta = [{ a = "1" }], weights { passing = 0x50 }
      tags = ["\x41\101\xc3\xa9\U0001F600", "${"$"}{f("a\n")}\t"]
      connect { native = false }
      check { ttl = "720h", service_id = "other" }
    }`;
    expect(read({ "a.hcl": text })).toMatchObject({
      instances: [
        {
          port: 64,
          meta: { a: "1" },
          weights: { passing: 80, warning: 1 },
          tags: ["AAé😀", '${f("a\\n")}\t'],
        },
      ],
      checks: [{ instance: "a", probe: { ttlMs: 720 * 3.6e6 } }],
    });
    const body = {
      Name: "b",
      Kind: "typical",
      Tags: [null],
      Meta: { a: null },
      Weights: { Passing: 5 },
    };
    expect(parseService(body).instances).toMatchObject([
      { tags: [""], meta: { a: "" }, weights: { warning: 0 } },
    ]);
    const indent = " ".repeat(60_000);
    expect(parseHcl(`a = <<-E\n${indent}x\n${indent} y\nE\n`)).toEqual({ a: "x\n y\n" });
  });

  test("a byte order mark, UTF-16 and CRLF change nothing", () => {
    const text = hcl.replace(/ *body = <<EOT[^]*?EOT\n/, "");
    const windows = `\ufeff${text.replaceAll("\n", "\r\n")}`;
    for (const saved of [windows, Buffer.from(windows, "utf16le")])
      expect(read({ "a.HCL": saved })).toEqual(read({ "a.hcl": text }));
  });

  test.each([
    [
      'service {\n name = "a"\n prot = 1\n}',
      ':3: service: unknown field "prot"; did you mean port?',
    ],
    [
      'service {\n name = "a"\n port = "80"\n}',
      ":3: service: port must be an integer from 0 to 65535; remove the quotes",
    ],
    [
      '{"service": {"name": "a", "enable_tag_override": "true"}}',
      ":1: service: enable_tag_override must be true or false; remove the quotes",
    ],
    [
      "service {\n name = web\n}",
      ':2: syntax error at "web": expected a value; strings need double quotes',
    ],
    ['{"service": {"name": "a"}', ':1: syntax error at the end of the file: expected a key or "}"'],
    ['\nservice "web" { port = 1 }', ":2: service: name is required"],
    ['{"Name": "a"}', ':1: file: a definition must be inside "service" or "check"'],
    ['\nservise { name = "a" }', ':2: file: unknown section "servise"; did you mean service?'],
    [
      'service { name = "a" }\nservice { name = "a" }',
      ':2: service: service id "a" is already defined',
    ],
    [
      'check {\n name = "a"\n tcp = "h:1"\n interval = 10\n}',
      ":4: check: interval must be a duration",
    ],
    [
      'check {\n name = "a"\n args = ["x"]\n interval = "1s"\n}',
      ":3: check: script checks are off",
    ],
    [`a = ${"[".repeat(100_000)}`, ":1: nested more than 32 levels deep"],
  ])("a mistake is named with its file and line (%#)", (text, message) => {
    expect(() => read({ "a.hcl": text })).toThrow(`a.hcl${message}`);
  });

  test("any JSON object reads as JSON.parse reads it, and a damaged file gives a DefinitionError", () => {
    fc.assert(
      fc.property(
        fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 4 })),
        fc.nat(hcl.length),
        fc.string({ maxLength: 3 }),
        (value, at, put) => {
          expect(parseHcl(JSON.stringify(value, null, 1))).toEqual(
            JSON.parse(JSON.stringify(value)),
          );
          try {
            parseService(parseHcl(hcl.slice(0, at) + put + hcl.slice(at + 1))["service"]);
          } catch (error) {
            expect(error).toBeInstanceOf(DefinitionError);
          }
        },
      ),
      { numRuns: deep(350) },
    );
  });
});

describe("request bodies", () => {
  test("keys match in any case, empty fields mean nothing, and a number is nanoseconds", () => {
    const body = {
      name: "a",
      Kind: "",
      Connect: null,
      Checks: null,
      Check: { TTL: 2e9, UDP: "", DeregisterCriticalServiceAfter: "2m" },
    };
    expect(parseService(body).checks).toMatchObject([
      { id: "service:a", probe: { ttlMs: 2000 }, removeAfterMs: 120_000 },
    ]);
    expect(parseService({ Name: "a", Check: {} }).checks).toEqual([]);
    expect(
      parseCheck({ Name: "c", ServiceID: "a", TCP: "[::1]:1", Interval: "1ms" }).checks,
    ).toMatchObject([{ id: "c", instance: "a", probe: { intervalMs: 1000 } }]);
  });

  test.each([
    [{ Name: "" }, "name is required"],
    [{ Address: "0.0.0.0" }, "clients cannot reach"],
    [{ Weights: { Passing: 0 } }, "Passing must be an integer from 1"],
    [{ Meta: { "a.b": "c" } }, 'meta key "a.b"'],
    [{ Connect: { SidecarService: {} } }, "no service mesh"],
    [{ Proxy: { Expose: { Checks: true } } }, "no service mesh"],
    [{ Check: { HTTP: "http://h" } }, "interval is required"],
    [{ Check: { HTTP: "file:///etc/hosts", Interval: "1s" } }, "must be a URL"],
    [
      { Check: { HTTP: "http://h", Interval: "1s", Header: { A: ["b\r\nC: d"] } } },
      "valid headers",
    ],
    [{ Check: { TTL: "1s", Interval: "1s" } }, "has no interval"],
    [{ Check: { TTL: "1" } }, "must be a duration"],
    [{ Check: { TTL: "1s", Status: "ok" } }, "status must be"],
    [{ Check: { ScriptArgs: ["id"], Interval: "1s" } }, "only in the files"],
  ])("%j is refused", (more, message) => {
    expect(() => parseService({ Name: "a", ...more })).toThrow(message);
  });
});
