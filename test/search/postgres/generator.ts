/** Generates rows and statements from a grammar, in which `<type>` stands for an expression of that type. */
import seedrandom from "seedrandom";
import type { TimeStyle } from "../../../runtime/base/sqlite/pg-values/text-forms.ts";
import type { Case } from "./twins.ts";

/** Values as text, for rows, literals and parameters. */
const samples = {
  int8: ["0", "1", "2", "3", "-1", "-7", "5", "12", "100", "3000000000"],
  int4: ["0", "1", "2", "3", "-1", "-2", "5", "31"],
  float8: ["0", "1", "0.5", "2.5", "-1.5", "3.5", "0.125", "100.25", "-7"],
  numeric: ["0", "1", "2.5", "-0.5", "0.1", "0.2", "30", "1234.5", "-2.75"],
  text: [
    "",
    "a",
    "A",
    "Ash",
    "ab",
    "a_b",
    "a%",
    "é",
    "Éa",
    "12",
    " 5 ",
    "x*y?",
    "[a]",
    "it's",
    'q"\\z',
    "日本😀",
    "a,b,c",
    "true",
  ],
  bool: ["t", "f", "true", "no"],
  timestamptz: [
    "2024-01-31 00:00:00",
    "2024-02-01T09:00:00Z",
    "2024-02-01 11:00:00+02",
    "2024-02-29 23:59:59.999999",
    "2023-12-31T23:30:00.5-01:00",
    "1969-07-20 20:17:40",
  ],
  date: ["2024-01-31", "2024-02-01", "2024-02-29", "2023-12-31", "1995-06-15"],
  interval: [
    "1 day",
    "1 month",
    "-2 hours",
    "90 minutes",
    "1 year 2 days",
    "24 hours",
    "1.5 seconds",
  ],
  jsonb: [
    '{"n": 5, "s": "x"}',
    '{"s":"x","n":5}',
    '{"n": "5", "o": {"n": true}}',
    "[1, null, [2]]",
    '"a"',
    "7",
    "null",
    "true",
    '{"$": 1, "n": null}',
  ],
  uuid: [
    "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
    "A0EEBC999C0B4EF8BB6D6BB9BD380A11",
    "00000000-0000-0000-0000-000000000012",
  ],
  bytea: ["\\x", "\\x00ff", "abc", "\\x5c277f"],
};
type Type = keyof typeof samples;

const columns: Record<"a" | "b" | "c", Partial<Record<Type, readonly string[]>>> = {
  a: {
    int8: ["id", "i"],
    float8: ["f"],
    numeric: ["n"],
    text: ["s"],
    bool: ["b"],
    timestamptz: ["t"],
    date: ["d"],
    jsonb: ["j"],
    uuid: ["u"],
    bytea: ["y"],
  },
  b: { int8: ["id", "a_id", "i", "twice"], text: ["s", "k"], timestamptz: ["t"] },
  c: {
    int8: ["id"],
    int4: ["small", "ns[1]"],
    float8: ["ratio"],
    numeric: ["cost", "gross"],
    text: ["code", "word", "tags[1]", "mood::text", "ip::text"],
    bool: ["yes"],
    timestamptz: ["at", "seen"],
    uuid: ["tag"],
    bytea: ["bytes"],
  },
};

/** Values for the table c, in spellings that clients of either API may write. */
const declared: Readonly<Record<string, readonly string[]>> = {
  small: samples.int4,
  ratio: samples.float8,
  code: ["", "a", "ab ", "Ash", "é", "12"],
  word: ["", "a", "ab ", "ab", "true"],
  at: ["2024-01-31 00:00:00", "2024-03-10T02:30:00"],
  ip: ["10.0.0.1", "10.0.0.1/32", "9.1.0.0/16", "9.0.0.1/8", "2001:DB8:0::1"],
  tags: ["{}", "{a,NULL}", '{"a b",A}'],
  ns: ["{}", "{1,2}", "{2, 1}"],
  yes: [...samples.bool, "1", "0", "TRUE", "Off", "on"],
  tag: samples.uuid,
  seen: samples.timestamptz,
  cost: [...samples.numeric, "19.99"],
  mood: ["sad", "ok", "happy"],
};

/** `{x¦y}` is one of its parts. `T` is the same type throughout a form. `<T?>` may be a bare literal or parameter. */
const generic = [
  "CASE WHEN <bool> THEN <T> {ELSE <T?>¦WHEN <bool> THEN <T?>¦} END",
  "CASE <int8> WHEN <int8?> THEN <T> ELSE <T?> END",
  "{coalesce¦nullif}(<T>, <T?>)",
  "(SELECT <T>{¦ WHERE <bool>})",
];
const compared = "{=¦<>¦<¦<=¦>¦>=}";
const forms: Record<Type, readonly string[]> = {
  int8: [
    "(<int8> {+¦-¦*} <int8?>)",
    "(<int8> {/¦%} {2¦-3¦nullif(<int8>, 0)})",
    "(<int4> + <int8>)",
    "(- <int8>)",
    "abs(<int8>)",
    "(<{float8¦numeric¦int4}>)::int8",
    "{greatest¦least}(<int8>, <int4>, <int8?>)",
    "(<int8> {&¦|¦#} <int4>)",
    "((<int8> {<<¦>>} <int4?>) % 1000)",
    "(SELECT {count(*)¦max(z.i)} FROM b z WHERE z.a_id = <int8>)",
  ],
  int4: [
    "{length¦octet_length}(<text>)",
    "position(<text> in <text>)",
    "(<int4> {+¦-} <int4?>)",
    "(<bool>)::int",
    "(((<int4>)::{int2¦int4} {<<¦>>} <int4?>) % 100)",
    "((<date> - <date>) % 40)",
    "length(<bytea>)",
    "cardinality(ARRAY[<int8>, <int8>])",
  ],
  float8: [
    "(<float8> {+¦-¦*} <{float8?¦int4}>)",
    "(<float8> / {2¦-4¦0.5})",
    "{floor¦ceil¦round¦trunc¦abs¦sign}(<float8>)",
    "(<{int8¦numeric}>)::float8",
    "{floor¦round}(<int8>)",
    "date_part('{dow¦hour¦year}', <timestamptz>)",
    "{greatest¦least}(<float8>, <int4>)",
  ],
  numeric: [
    "(<numeric> {+¦-} <{numeric?¦int4}>)",
    "(<numeric> * {2¦0.5¦-10})",
    "(<numeric> {/¦%} {2¦-4¦0.5})",
    "{round¦trunc}(<numeric>{¦, 1¦, -2})",
    "{floor¦ceil¦abs¦sign}(<numeric>)",
    "(<int4>)::numeric",
    "(<numeric>)::numeric(12, 1)",
    "extract({year¦quarter¦month¦week¦day¦dow¦isodow¦doy} from <{timestamptz¦date}>)",
    "extract({hour¦minute¦second} from <{timestamptz¦interval}>)",
    "floor(extract(epoch from <timestamptz>) / 300)",
  ],
  text: [
    "(<text> || <{text?¦int8¦bool¦date¦uuid}>)",
    "{upper¦lower¦trim¦ltrim¦md5}(<text>)",
    "{left¦right¦substr}(<text>, <int4>)",
    "substr(<text>, <int4>, abs(<int4>))",
    "replace(<text>, <text?>, <text?>)",
    "{btrim¦rtrim}(<text>, <text?>)",
    "split_part(<text>, <text?>, {1¦2¦-1})",
    "{lpad¦rpad}(<text>, <int4>{¦, <text?>})",
    "concat(<text>, <{int8¦bool¦date¦text}>)",
    "concat_ws(<text>, <text>, <int8>, <text>)",
    "(<{int8¦bool¦date¦uuid¦jsonb¦timestamptz¦interval¦bytea}>)::text",
    "(<jsonb> ->> {'n'¦'$'¦'o'¦0¦-1})",
    "(<jsonb> #>> {ARRAY['o', 'n']¦ARRAY['2', '0']})",
    "jsonb_typeof(<jsonb>)",
    "(<text>)::varchar(2)",
    "(ARRAY[<text>, <text?>])[<int4>]",
    "json_build_object('k', <J>, 'l', <J>)::text",
    "json_build_array(<J>, <J>)::text",
    "{greatest¦least}(<text>, <text?>)",
  ],
  bool: [
    `(<O> ${compared} <O?>)`,
    `(<O> ${compared} <O?>)`,
    `(<{int8¦numeric¦float8}> ${compared} <{int4¦numeric¦float8}>)`,
    `(<timestamptz> ${compared} <date>)`,
    "(<T> {=¦<>¦IS DISTINCT FROM¦IS NOT DISTINCT FROM} <T?>)",
    "(<bool> {AND¦OR} <bool>)",
    "(NOT <bool>)",
    "(<T> IS {NOT ¦}NULL)",
    "(<bool> IS {NOT ¦}{TRUE¦FALSE¦UNKNOWN})",
    "(<O> {NOT ¦}BETWEEN <O?> AND <O?>)",
    "(<T> {NOT ¦}IN (<T?>, <T?>, <T>))",
    "(<text> {NOT ¦}{LIKE¦ILIKE} {'a%'¦'_'¦'%\\_%'¦'%É%'¦'x*%'¦'[a]'¦'a!%' ESCAPE '!'¦<text?>})",
    "(<O> {= ANY¦<> ALL¦> ANY¦<= ALL} (ARRAY[<O>, <O>]))",
    "(<int8> {= ANY¦<> ALL¦< ALL} (<ints>))",
    "(<int8> {IN¦NOT IN¦> ALL¦< ANY} (SELECT z.a_id FROM b z WHERE z.id > <int4>))",
    "EXISTS (SELECT 1 FROM b z WHERE z.a_id = <int8>)",
    `((<int8>, <text>) ${compared} (<int8?>, <text?>))`,
    "((<int8>, <text>) IN ((<int8?>, <text?>), (<int8>, <text>)))",
    "starts_with(<text>, <text?>)",
    "(<text> {~<~¦~<=~¦~>~¦~>=~¦^@} <text?>)",
    "({'now'¦'today'¦'Tomorrow'¦'yesterday 10:00'}::{date¦timestamp¦timestamptz}::date - current_date = <int4>)",
  ],
  timestamptz: [
    "(<timestamptz> {+¦-} <interval>)",
    "date_trunc('{year¦month¦week¦day¦hour¦second}', <timestamptz>)",
    "(<date>)::timestamptz",
    "(<date> + <interval>)",
    "(<{timestamptz¦date}> {+¦-} time '23:00:01')",
    "'epoch'::timestamptz{¦(0)}",
    "to_timestamp(<int4> * 86400.5)",
    "{greatest¦least}(<timestamptz>, <timestamptz?>)",
    "(<timestamptz> AT TIME ZONE 'UTC')",
  ],
  date: ["(<date> {+¦-} <int4>)", "(<timestamptz>)::date", "date(<timestamptz>)"],
  interval: [
    "(<timestamptz> - <timestamptz>)",
    "(<interval> {+¦-} <interval>)",
    "(<interval> * {2¦-1})",
    "(- <interval>)",
    "(<interval>)::interval({0¦3})",
  ],
  jsonb: [
    "(<jsonb> -> {'n'¦'o'¦0¦2})",
    "to_jsonb(<J>)",
    "jsonb_build_object('bb', <J>, 'c', <J>)",
    "jsonb_build_array(<J>, <J>)",
  ],
  uuid: ["(<uuid>)::text::uuid"],
  bytea: ["(<bytea> || <bytea>)"],
};

/** Applied to columns in a query without conditions, where both must evaluate them for every row. */
const failing = [
  "<int8> {/¦%} <int8>",
  "<{float8¦numeric}> / <{int8¦float8¦numeric}>",
  "<int8> * <int8> * <int8>",
  "(<{int8¦text}>)::{int2¦int4¦bool¦float8¦numeric}",
  "(<text>)::{date¦uuid¦jsonb¦timestamptz}",
  "{sqrt¦ln¦log}(<{float8¦numeric¦int8}>)",
  "substr(<text>, 1, (<int8> % 9)::int)",
  "(<jsonb>)::{int8¦bool¦numeric}",
  "jsonb_array_length(<jsonb>)",
  "(SELECT z.i FROM b z WHERE z.a_id = <int8>)",
  "(<numeric>)::numeric(3, 1)",
];
const mistyped = [
  "<any> {+¦-¦*¦/¦%¦=¦<¦LIKE¦AND} <any>",
  "{abs¦lower¦length¦round¦sum¦max¦bool_or}(<any>)",
  "coalesce(<any>, <any>)",
  "(<any>)::{int8¦date¦bool¦uuid¦jsonb}",
];

const aggregates = [
  "count({*¦<T>¦DISTINCT <T>})",
  "{sum¦avg}(<{int8¦int4¦numeric¦float8}>)",
  "{min¦max}(<{int8¦text¦timestamptz¦numeric¦date}>)",
  "count(*) FILTER (WHERE <bool>)",
  "{bool_and¦bool_or}(<bool>)",
  "string_agg(<text>, {','¦'; '} ORDER BY x.id{¦ DESC})",
  "string_agg(DISTINCT <text>, ',')",
  "{json_agg¦jsonb_agg¦array_agg}(<J> ORDER BY x.id)",
  "array_agg(DISTINCT <{int8¦text}>)",
];
const sort = "{¦ DESC¦ USING <¦ USING >}{¦¦ NULLS FIRST¦ NULLS LAST}";
const where = "{¦ WHERE <bool>}";

/** Each begins with the tables that its expressions can use. */
const statements: readonly (readonly [tables: string, form: string])[] = [
  ["x:a", "SELECT <any>, <any> FROM a x"],
  ["x:a", "SELECT <any>, <any> FROM a x"],
  ["x:a", "SELECT x.id FROM a x WHERE <bool>"],
  [
    "x:a",
    `SELECT x.id, <O> AS v FROM a x${where} ORDER BY {2¦v}${sort}, id${sort}{¦ LIMIT 3¦ OFFSET 2¦ LIMIT <count> OFFSET <count>}`,
  ],
  ["x:a", "SELECT <any>, count(*) FROM a x GROUP BY {x.id¦x.i, x.s, x.t, x.b¦1}"],
  [
    "x:a y:b",
    `SELECT <any> FROM a x, (SELECT * FROM b ORDER BY id LIMIT 3) y WHERE <bool> AND <bool>`,
  ],
  ["x:a", `SELECT DISTINCT <T> FROM a x${where}`],
  ["x:a", `SELECT <aggregate>, <aggregate> FROM a x${where}`],
  [
    "x:a",
    `SELECT <{int8¦text¦bool¦date¦jsonb}> AS g, <aggregate> FROM a x${where} GROUP BY {1¦g}{¦ HAVING count(*) > 1}`,
  ],
  [
    "x:a y:b",
    `SELECT x.id, y.id AS other, <any> FROM a x {¦LEFT ¦RIGHT }JOIN b y ON y.a_id = x.id{¦ AND <bool>}${where} ORDER BY 1${sort}, 2${sort}`,
  ],
  [
    "x:a y:b",
    `SELECT {id¦*}, <any> FROM a x {¦LEFT ¦RIGHT ¦FULL }JOIN b y USING (id{¦, i})${where}`,
  ],
  [
    "x:a",
    `SELECT <T> FROM a x {UNION¦UNION ALL¦EXCEPT¦INTERSECT} SELECT <T> FROM a x${where}{¦ {UNION¦INTERSECT¦EXCEPT} SELECT <T> FROM a x}`,
  ],
  [
    "x:a",
    `WITH w AS (SELECT * FROM a x${where}) SELECT <any> FROM {w x¦(SELECT * FROM w ORDER BY id LIMIT 4) x}${where}`,
  ],
  [
    "x:a",
    `SELECT id, {row_number()¦rank()¦sum(<int8>)¦lag(<T>)¦lead(<T>, 2, <T>)¦first_value(<T>)¦count(<T>)} OVER ({¦PARTITION BY <bool> }ORDER BY <O>${sort}, id{¦ ROWS BETWEEN 1 PRECEDING AND CURRENT ROW}) FROM a x`,
  ],
  [
    "x:a y:b",
    "SELECT x.id, l.v FROM a x LEFT JOIN LATERAL (SELECT {json_agg(json_build_array(y.id, <J>) ORDER BY y.id) AS v FROM b y WHERE y.a_id = x.id¦<any> AS v FROM b y WHERE y.a_id = x.id ORDER BY y.id LIMIT 1}) l ON true",
  ],
  [
    "x:a y:b",
    "SELECT x.id, (SELECT coalesce(json_agg(r), '[]') FROM (SELECT y.id, <J> AS v FROM b y WHERE y.a_id = x.id ORDER BY y.id) r) FROM a x",
  ],
  [
    "",
    "SELECT * FROM (VALUES (<T>, 1), (<T?>, 2.5)) v(p, q), unnest(<ints>::int8[]) WITH ORDINALITY u",
  ],
  [
    "",
    "INSERT INTO b (id, i, s, t, k) VALUES ({1¦20}, {DEFAULT¦<int4?>}, <{text?¦int8¦bool}>, <{timestamptz?¦date}>, <text?>), (21, {DEFAULT¦<numeric>}, DEFAULT, NULL, NULL){¦ ON CONFLICT DO NOTHING¦ ON CONFLICT ON CONSTRAINT b_k_key DO {NOTHING¦UPDATE SET i = 9}¦ ON CONFLICT {(id)¦ON CONSTRAINT b_pkey} DO UPDATE SET s = excluded.s || b.s}{¦ RETURNING *}",
  ],
  [
    "x:a",
    `INSERT INTO b (id, a_id, s) SELECT x.id + {0¦50}, <{int4¦float8}>, <text?> FROM a x${where}{¦ ON CONFLICT (id) DO UPDATE SET a_id = excluded.a_id WHERE b.i > 1}`,
  ],
  [
    "x:a",
    `UPDATE a x SET {i = <{int8?¦numeric¦float8}>¦f = <{float8?¦int8}>¦n = <numeric?>¦s = <{text?¦date¦jsonb}>¦b = <bool?>¦t = <{timestamptz?¦date}>¦d = <{date?¦timestamptz}>¦j = <jsonb?>¦(u, y) = (<uuid?>, <bytea?>)}${where}{¦ RETURNING x.id, <any>}`,
  ],
  [
    "x:a y:b",
    "UPDATE a x SET s = <text>, {i = DEFAULT¦id = x.id + 50} FROM b y WHERE y.id = x.i AND <bool>{¦ RETURNING *¦ RETURNING <any>, <any>}",
  ],
  [
    "x:a y:c",
    "{UPDATE a x SET s = <text> FROM¦DELETE FROM a x USING} {c y¦(SELECT * FROM c) y¦b RIGHT JOIN c y ON b.id = y.small} WHERE y.id = x.id AND <bool> RETURNING y.<column>, <any>",
  ],
  ["x:c", "SELECT id, <text> FROM c x ORDER BY 2 USING {~<~¦~>~}{¦ NULLS FIRST}, 1"],
  ["", "SELECT x.ip {<<¦<<=¦>>¦>>=¦&&} y.ip, x.id, y.id FROM c x, c y"],
  ["x:c", `SELECT <any>, <any> FROM c x${where}`],
  ["x:c", `SELECT <aggregate>, <aggregate> FROM c x${where}`],
  ["x:c", `SELECT id, <column> AS v FROM {c¦(SELECT * FROM c)} x ORDER BY v${sort}, id`],
  [
    "x:c",
    "SELECT {DISTINCT <column>¦count(DISTINCT <column>)¦{min¦max¦to_json¦concat}(<column>)¦<column>::text¦coalesce(<column>, <value>)} FROM c x",
  ],
  [
    "x:c",
    `SELECT <column>, count(*) FROM c x WHERE <column> {${compared} <value>¦{¦NOT }IN (<value>, <value>)} GROUP BY 1`,
  ],
  [
    "x:c",
    "SELECT (<exact> {+¦-¦*¦/¦%} <exact> {+¦*¦/} <exact>)::text, <exact> * 3 > <exact> / 7 FROM c x",
  ],
  ["x:c", "SELECT {¦round¦floor¦ceil¦trunc¦abs}({sum¦avg}(<exact> {*¦/} <exact>))::text FROM c x"],
  [
    "x:c",
    `UPDATE c x SET {<column> = {<value>¦DEFAULT}¦{small¦ratio¦cost} = <{numeric¦float8}>¦{code¦word} = <text>¦at = <timestamptz>}${where} RETURNING *`,
  ],
  [
    "",
    "INSERT INTO c (id, <column>) VALUES ({1¦20}, <value>), ({20¦21}, DEFAULT) ON CONFLICT (id) DO UPDATE SET <column> = excluded.<column>",
  ],
  ["x:a", "DELETE FROM a x WHERE <bool>{¦ RETURNING *}"],
  ["x:a y:b", "DELETE FROM a x USING b y WHERE y.a_id = x.id AND <bool>"],
];

/** Numbers whose results are compared digit by digit. */
const exact = [
  "cost",
  "gross",
  "id",
  "3.0",
  "(-0.00000004)",
  "25000000.50",
  "1e20",
  "9999.9999",
  "0.30000000000000004",
];
const all = Object.keys(samples) as Type[];
const ordered: readonly Type[] = [
  "int8",
  "float8",
  "numeric",
  "text",
  "bool",
  "timestamptz",
  "date",
  "uuid",
];
/** Without numeric, whose scale would show in the text. */
const inJson: readonly Type[] = ["int8", "text", "bool", "timestamptz", "date", "jsonb", "uuid"];
const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

export class Generator {
  readonly #random: () => number;
  #tables: (readonly string[])[] = [];
  #parameters: (string | null)[] = [];

  constructor(seed: string) {
    this.#random = seedrandom(seed);
  }

  inserts(): string[] {
    const value = (type: Type): string =>
      this.#random() < 0.2 ? "NULL" : quoted(this.#pick(samples[type]));
    const rows = (row: (id: number) => string[]): string =>
      Array.from({ length: 8 }, (_, i) => `(${i + 1}, ${row(i + 1).join(", ")})`).join(", ");
    const a = rows(() => (Object.keys(columns.a) as Type[]).map(value));
    const b = rows((id) => [
      value("int4"),
      this.#pick(["1", "2", "5"]),
      value("text"),
      value("timestamptz"),
      id < 4 ? quoted(samples.text[id] as string) : "NULL",
    ]);
    return [
      `INSERT INTO a VALUES ${a}`,
      `INSERT INTO b VALUES ${b}`,
      this.#insertDeclared(1, "DEFAULT"),
    ];
  }

  /** It is also SQLite's SQL. */
  untranslatedInsert(): string {
    return this.#insertDeclared(6, "NULL");
  }

  #insertDeclared(firstId: number, absent: string): string {
    const value = (texts: readonly string[]): string =>
      this.#random() < 0.2 ? absent : quoted(this.#pick(texts));
    const rows = Array.from(
      { length: 5 },
      (_, i) => `(${firstId + i}, ${absent}, ${Object.values(declared).map(value).join(", ")})`,
    );
    return `INSERT INTO c (id, bytes, ${Object.keys(declared).join(", ")}) VALUES ${rows.join(", ")}`;
  }

  style(): TimeStyle {
    return {
      zone: this.#pick(["UTC", "UTC", "America/New_York", "Asia/Kolkata"]),
      intervals: this.#pick(["postgres", "iso_8601"]),
      bytea: this.#pick(["hex", "escape"]),
    };
  }

  /** `strict`: no order of evaluation can avoid an error in it. */
  next(): Case & { readonly strict: boolean } {
    const strict = this.#random() < 0.1;
    const [tables, form] = strict
      ? ["x:a", `SELECT ${this.#pick(this.#random() < 0.5 ? failing : mistyped)} FROM a x`]
      : this.#pick(statements);
    this.#tables = tables
      .split(" ")
      .filter(Boolean)
      .map((table) => table.split(":"));
    this.#parameters = [];
    return { sql: this.#expand(form, strict ? -1 : 3), parameters: this.#parameters, strict };
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)] as T;
  }

  #expand(form: string, depth: number, T = this.#pick(all)): string {
    let text = form;
    while (text.includes("¦"))
      text = text.replace(/\{([^{}]*)\}/g, (_, parts: string) => this.#pick(parts.split("¦")));
    const O = this.#pick(ordered);
    const [column, values] = this.#pick(Object.entries(declared));
    return text.replace(/<(\w+)(\??)>/g, (_, name: string, mayBeOpen: string) => {
      if (name === "aggregate") return this.#expand(this.#pick(aggregates), depth - 1);
      if (name === "column") return column;
      if (name === "value") return this.#open(this.#pick(values));
      if (name === "exact") return this.#pick(exact);
      if (name === "ints")
        return this.#open(this.#pick(["{}", "{1,2}", "{3,NULL}", "{-7,100,5}", null]));
      if (name === "count") return this.#open(this.#pick(["0", "2", "5", null]));
      const type = { T, O, J: this.#pick(inJson), any: this.#pick(all) }[name] ?? (name as Type);
      const isOpen = mayBeOpen !== "" && this.#random() < 0.5;
      return isOpen
        ? this.#open(this.#random() < 0.1 ? null : this.#pick(samples[type]))
        : this.#expression(type, depth);
    });
  }

  /** A literal or parameter that takes its type from its surroundings. */
  #open(text: string | null): string {
    if (this.#random() < 0.4) return `$${this.#parameters.push(text)}`;
    return text === null ? "NULL" : quoted(text);
  }

  /** @param depth negative for a column, if there is one of this type */
  #expression(type: Type, depth: number): string {
    if (depth > 0 && this.#random() < 0.6) {
      return this.#random() < 0.2
        ? this.#expand(this.#pick(generic), depth - 1, type)
        : this.#expand(this.#pick(forms[type]), depth - 1);
    }
    const names = this.#tables.flatMap(([alias, table]) =>
      (columns[table as "a"][type] ?? []).map((name) => `${alias}.${name}`),
    );
    if (names.length > 0 && (depth < 0 || this.#random() < 0.7)) return this.#pick(names);
    const text = this.#pick(samples[type]);
    return type === "int4" ? `(${text})` : `${this.#open(text)}::${type}`;
  }
}
