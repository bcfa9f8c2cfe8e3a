/** What clients send to each listener. A form is a valid message with a hole, which the search fills with a long text. */
import { encode } from "dns-packet";
import { framed } from "../../support/admin-client.ts";
import {
  bind,
  execute,
  message,
  parse,
  query,
  run,
  startup,
  sync,
} from "../../support/pg-wire-client.ts";

export const listeners = [
  "http",
  "postgres",
  "sqlite",
  "consul",
  "dns",
  "udp",
  "metrics",
  "admin",
] as const;
export type ListenerName = (typeof listeners)[number];

export interface Form {
  readonly listener: ListenerName;
  readonly name: string;
  /** The stated limit on the text; Infinity for `api.body_limit_bytes`. */
  readonly maxBytes: number;
  /** See `textOf`. */
  readonly shapes: readonly string[];
  readonly message: (text: string) => Buffer;
  /** Sent once, before the messages. */
  readonly opening?: Buffer;
}

/** Repeats the parts of a shape that are in ‹›, each equally often. A # in them counts up. */
export function textOf(shape: string, bytes: number): string {
  const repeated = /‹(.*?)›/gs;
  const unit = Array.from(shape.matchAll(repeated), ([, part]) => part).join("");
  const length = Math.floor(bytes / Buffer.byteLength(unit.replaceAll("#", "9999999")));
  return shape.replace(repeated, (_, part: string) =>
    part.includes("#")
      ? Array.from({ length }, (__, i) => part.replaceAll("#", String(i))).join("")
      : part.repeat(length),
  );
}

export const schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT, doc JSONB);";

const words = ["‹a›", "‹9›", "‹ ›x", "‹é%›", "‹a.›", "‹a/›"];
const json = [
  "[‹{},›0]",
  "[‹[1,2],›0]",
  "‹[›‹]›",
  '{‹"k#":1,›"k":1}',
  '{"‹k›":1}',
  '"‹\\n›"',
  "[‹1e9999,›0]",
];
const arrays = ["{‹1,›1}", "{‹1e9999,›1}", '{"‹\\\\›"}', "‹{›‹}›"];
const sql = [
  "SELECT 1 IN (‹1,›1)",
  "SELECT 1 IN (‹$1,›1)",
  "SELECT ‹(›1‹)›",
  "SELECT ‹1+›1",
  "SELECT ‹(SELECT ›id‹ ORDER BY 1)› FROM t",
  `SELECT ${"(SELECT ".repeat(5)}id${" ORDER BY ‹1,›1)".repeat(5)} FROM t`,
  `${"SELECT ‹id+›id AS id FROM (".repeat(5)}t)))))`,
  "SELECT ‹nullif(›id‹,1)› FROM t",
  "SELECT ‹(›true‹ BETWEEN true AND true)›",
  "SELECT 1 FROM ‹t t#,› t",
  "WITH ‹c# AS (SELECT 1),› c AS (SELECT 1) SELECT 1",
  "SELECT '[‹{},›0]'::jsonb",
  "SELECT ‹/**/›1",
  "‹SELECT 1;›",
  "BEGIN;‹SET a.b='#';SAVEPOINT s;›",
  "INSERT INTO t (id) VALUES ‹(1),›(1)",
];
const filters = [
  '‹(›Name == "a"‹)›',
  '‹Name == "#" or ›Name == "a"',
  'Notes matches "[ab]*a[ab]{900}[cd]"‹ ›',
  'Notes matches "‹(a*)›c"',
];

const times = (count: number, text: string): string => Array(count).fill(text).join();

export function request(line: string, body = "", headers = ""): Buffer {
  const type = `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`;
  return Buffer.from(`${line} HTTP/1.1\r\nHost: 127.0.0.1\r\n${headers}${body && type}\r\n${body}`);
}

const post = (route: string, body: unknown): Buffer =>
  request(`POST /v1/${route}`, JSON.stringify(body));
const synced = (...messages: Buffer[]): Buffer => Buffer.concat([...messages, sync]);
const question = (name: string, type: "A" | "SRV" = "SRV"): Buffer =>
  encode({ type: "query", questions: [{ type, name }] });
const sized = (bytes: Buffer): Buffer =>
  Buffer.concat([Buffer.of(bytes.length >> 8, bytes.length), bytes]);
/** Thousands of questions, whose names may point at each other. */
const packet = (text: string): Buffer => Buffer.from(`\0\0\0\0\x20\0\0\0\0\0\0\0${text}`, "latin1");
const packets = ["‹\x01a›\0\0\x01\0\x01", "\x01a\0\0\x01\0\x01‹\xc0\x0c\0\x01\0\x01›"];

type Row = [
  name: string,
  maxBytes: number,
  shapes: readonly string[],
  message: Form["message"],
  opening?: Buffer,
];
/** A short message with a long answer. */
const fixed = (name: string, bytes: Buffer): Row => [name, 0, [""], () => bytes];
const get = (path: string): Row => fixed(path, request(`GET ${path}`));
const parameter = (statement: string, shapes: readonly string[]): Row => [
  statement.slice(0, 30),
  Infinity,
  shapes,
  (text) => synced(run(statement, text)),
];
const head = (path: string): Row[] => [
  ["URL", 4000, [...words, "?‹p#&›", "?‹p›"], (text) => request(`GET ${path}${encodeURI(text)}`)],
  [
    "headers",
    15_000,
    ["‹h#: a\r\n›", "Authorization: Bearer‹ ›,\r\n"],
    (text) => request(`GET ${path}`, "", text),
  ],
];
const put = (route: string, shapes: readonly string[]): Row => [
  route,
  500_000,
  shapes,
  (text) => request(`PUT /v1/${route}`, text),
];
const definitions = [
  '{"Name":"a","TTL":"1m","‹k›":1}',
  '{"Name":"a","TTL":"‹1s›"}',
  '{"Name":"a","Tags":[‹"#",›""]}',
  '{"Name":"a","Checks":[‹{"TTL":"1h"},›{}]}',
  ...json,
];
const execution = Buffer.concat([bind(), execute()]);
let made = 0;

const rows: Readonly<Record<ListenerName, readonly Row[]>> = {
  http: [
    ...head("/v1/tables"),
    ...["/metrics", "/v1/openapi.json", "/v1/history"].map(get),
    ...[
      "queries",
      "transactions",
      "table_stats",
      "origins",
      "parameters",
      "streams",
      "services/register",
    ].map((route): Row => [route, Infinity, json, (text) => request(`POST /v1/${route}`, text)]),
    ["query", Infinity, sql, (text) => post("queries", text)],
    ["write", Infinity, sql, (text) => post("transactions", [text])],
    ...[900, 1500].map(
      (uses): Row => [
        `${uses} uses`,
        Infinity,
        ["‹a›"],
        (text) => post("queries", [`SELECT ${times(uses, ":a")}`, [text]]),
      ],
    ),
    fixed("long row", post("queries", "SELECT s FROM t WHERE id = 1")),
    fixed("wide row", post("queries", `SELECT ${times(900, "s")} FROM t WHERE id = 1`)),
  ],
  postgres: [
    ["query", 1e6, sql, query],
    ["prepared", 60_000, sql, (text) => synced(parse(text, `s${made++}`))],
    [
      "portals",
      0,
      [""],
      () => Buffer.concat([bind([], "", `p${++made}`), execute(`p${made}`, 1)]),
      parse("SELECT s FROM t WHERE id IN (0, 1)"),
    ],
    [
      "executions",
      0,
      [""],
      () => synced(Buffer.alloc(20_000 * execution.length, execution)),
      parse(`DELETE FROM t WHERE s = '${"x".repeat(50_000)}'`),
    ],
    [
      "notifications",
      7900,
      ["‹a›"],
      (text) => synced(run(`SELECT ${times(900, "pg_notify('c', $1)")}`, text)),
      query("BEGIN"),
    ],
    parameter(`SELECT ${times(150, "'a' LIKE $1")}`, words),
    parameter(`SELECT ${times(900, "$1")}`, ["‹a›"]),
    parameter(`SELECT ${"upper(lower(".repeat(40)}$1${"))".repeat(40)}`, words),
    ...["json", "jsonb", "text::jsonb"].map((type) => parameter(`SELECT $1::${type}`, json)),
    ...["int8[]", "text[]", "jsonb[]"].map((type) => parameter(`SELECT $1::${type}`, arrays)),
    ...["numeric", "float8", "interval", "timestamptz", "bytea"].map((type) =>
      parameter(`SELECT $1::${type}`, [...words, "‹1 day ›", "‹\\\\›"]),
    ),
    [
      "COPY",
      Infinity,
      [...json, "‹1\n1\t›1"],
      (text) =>
        Buffer.concat([
          query("COPY t (id, doc) FROM STDIN"),
          message("d", Buffer.from(`1\t${text}\n`)),
          message("c"),
        ]),
    ],
    fixed("long row", query("SELECT s, doc FROM t WHERE id = 1")),
    fixed("wide row", query(`SELECT ${times(900, "s")} FROM t WHERE id = 1`)),
    fixed("long COPY", query("COPY (SELECT repeat(E'\\n', 5000000)) TO STDOUT")),
  ],
  sqlite: [["query", Infinity, sql, query]],
  consul: [
    ...head("/v1/kv/"),
    ...["/v1/agent/services", "/v1/agent/services?pretty", "/v1/health/service/web"].map(get),
    ...["agent/service/register", "agent/check/register", "catalog/register"].map((route) =>
      put(route, definitions),
    ),
    ...[
      "health/service/tagged",
      "health/checks/tagged",
      "agent/checks",
      "agent/health/service/name/tagged",
    ].flatMap((path) => [get(`/v1/${path}`), get(`/v1/${path}?pretty`)]),
    put("kv/key", ["‹a›"]),
    put("kv/agreed/key", ["‹a›"]),
    put("session/create", [
      '{"Name":"‹a›"}',
      '{"Checks":[‹"serfHealth",›"serfHealth"]}',
      ...definitions,
    ]),
    put("txn", [
      '[{"KV":{"Verb":"set","Key":"agreed/key","Value":"‹AAAA›"}}]',
      '[{"KV":{‹"Flags":#,›"Index"‹ ›:‹9›}}]',
      '[{"KV":{‹"k#":1,›"Verb":"get","Key":"‹/›"}}]',
      ...json,
    ]),
    fixed(
      "txn of lists",
      request("PUT /v1/txn", `[${times(3, '{"KV":{"Verb":"get-tree","Key":"agreed/"}}')}]`),
    ),
    ...[
      "kv/agreed/0",
      "kv/agreed/?recurse",
      "kv/agreed/?recurse&index=1",
      "kv/?keys",
      "session/list",
    ].map((path) => get(`/v1/${path}`)),
    [
      "filter",
      4000,
      filters,
      (text) =>
        request(
          `GET /v1/health/state/any?index=${2 ** 52}&filter=${encodeURIComponent(`${text} or Name == "${made++}"`)}`,
        ),
    ],
  ],
  dns: [
    ["packet", 65_000, packets, (text) => sized(packet(text))],
    fixed("service", sized(question("web.service.consul"))),
  ],
  udp: [["packet", 65_000, packets, packet], fixed("service", question("web.service.consul"))],
  metrics: [...head("/metrics"), get("/metrics")],
  admin: [
    ["command", 16_000, json, framed],
    fixed("ping", framed('"Ping"')),
    fixed("members", framed('{"Cluster":"Members"}')),
  ],
};

export const forms: readonly Form[] = listeners.flatMap((listener) =>
  rows[listener].map(([name, maxBytes, shapes, make, more = Buffer.alloc(0)]) => ({
    listener,
    name,
    maxBytes,
    shapes,
    message: make,
    ...((listener === "postgres" || listener === "sqlite") && {
      opening: Buffer.concat([startup(), more]),
    }),
  })),
);

/** What another client asks meanwhile, and a part of the answer that it must get. */
export const ordinary: readonly (readonly [ListenerName, Buffer, string])[] = [
  ["http", request("GET /livez"), "200 OK"],
  ["postgres", Buffer.concat([startup(), query("SELECT 1")]), "SELECT 1"],
  ["consul", request("GET /v1/catalog/datacenters"), "200 OK"],
  ["dns", sized(question("n.node.consul", "A")), "\x7f\0\0\x01"],
  ["metrics", request("GET /metrics"), "200 OK"],
  ["admin", framed('"Ping"'), "Success"],
];
