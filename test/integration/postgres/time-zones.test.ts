/** Sessions in other zones than UTC, on a real node and in PostgreSQL. */
import { PGlite, protocol } from "@electric-sql/pglite";
import { afterAll, expect, test } from "vitest";
import {
  bind,
  execute,
  message,
  parse,
  query,
  sync,
  WireClient,
} from "../../support/pg-wire-client.ts";
import { sharedCluster } from "./shared-cluster.ts";

const { cluster, ports } = await sharedCluster(1, false);
const open = (...parameters: string[]): Promise<WireClient> =>
  WireClient.open(`127.0.0.1:${ports.plain}`, ...parameters);
const postgres = await PGlite.create();
afterAll(() => postgres.close());

/** Sends the messages to a new session of each, and expects the same rows. */
async function expectSame(...requests: Buffer[][]): Promise<void> {
  const client = await open();
  await postgres.exec("RESET ALL; SET TIME ZONE 'UTC'");
  for (const request of requests) {
    const theirs: string[] = [];
    new protocol.Parser().parse(await postgres.execProtocolRaw(Buffer.concat(request)), (one) => {
      if (one instanceof protocol.messages.DatabaseError) throw one;
      if (one instanceof protocol.messages.DataRowMessage) theirs.push(`row ${one.fields.join()}`);
    });
    expect((await client.send(...request)).filter((line) => /^(row|ERROR)/.test(line))).toEqual(
      theirs,
    );
  }
}

test.each([
  [
    "America/New_York",
    "2024-03-10 07:00",
    "2024-11-03 06:00",
    "1883-11-18 17:00",
    "2100-03-14 07:00",
  ],
  ["Europe/London", "2023-03-26 01:00", "2023-10-29 01:00", "1968-02-18 02:00"],
  ["America/Sao_Paulo", "2017-10-15 03:00", "2018-02-18 02:00"],
  ["America/Havana", "2023-11-05 05:00"],
  ["Australia/Lord_Howe", "2024-04-06 15:00", "2024-10-05 15:30"],
  ["Pacific/Apia", "2011-12-30 10:00"],
  ["Asia/Kathmandu", "1985-12-31 18:30"],
  ["CET", "2024-03-31 01:00"],
  ["GMT+03:30", "2024-01-01 00:00"],
])("times around the changes of the clocks in %s are PostgreSQL's", async (zone, ...changes) => {
  const units = ["hour", "day", "week", "month"].map((unit) => `date_trunc('${unit}', t)`);
  const fields = ["hour", "dow", "epoch", "timezone", "timezone_hour", "timezone_minute"].map(
    (field) => `date_part('${field}', t)`,
  );
  const around = (change: string): string => `
    SELECT t, t::text, t::date, date(t), t::time, t::timestamp, l::timestamptz, l::text::timestamptz, l::date::timestamptz,
      t > l, t >= l::date, t - l, t + interval '1 day', t - interval '1 month 1 day 1 hour', t + interval '24 hours',
      l + interval '1 day', t AT TIME ZONE '${zone}', l AT TIME ZONE '${zone}', date_trunc('day', t, 'Asia/Tokyo'),
      to_char(t, 'YYYY-MM-DD DDD HH24:MI OF TZH TZM'), to_char(l, 'HH24 OF'), json_build_object(t, ARRAY[t]), ARRAY[t],
      ARRAY[l]::timestamptz[], ${[...units, ...fields].join()}
    FROM (SELECT timestamptz '${change}Z' + i AS t, timestamp '${change}' + i AS l FROM (
      SELECT n * interval '30 minutes' - m * interval '1 us' AS i FROM generate_series(-50, 50) n, generate_series(0, 1) m
    ) steps) times ORDER BY times.l;
    SELECT * FROM generate_series(timestamptz '${change}' - interval '50 hours', timestamptz '${change}' + interval '50 hours', '1 day')`;
  await expectSame(
    ...[`SET TIME ZONE '${zone}'`, ...changes.map(around)].map((sql) => [query(sql)]),
  );
});

const noon = "SELECT timestamptz '2024-07-01 12:00', current_setting('TimeZone')";

test.each([
  ...[
    "'europe/paris'",
    "'Asia/Kolkata'",
    "'Etc/GMT+5'",
    "'EST5EDT'",
    "utc",
    "-8",
    "5.5",
    "'+03'",
    "'+03:00'",
    "'UTC-3'",
    "INTERVAL '+00:00' HOUR TO MINUTE",
    "INTERVAL '-08:30' HOUR TO MINUTE",
    "INTERVAL '2' HOUR",
    "INTERVAL '90 minutes'",
  ].map((zone) => `SET TIME ZONE ${zone}; ${noon}`),
  `BEGIN; SET LOCAL TIME ZONE 9; ${noon}; SAVEPOINT s; SET TIME ZONE 2; ${noon}; ROLLBACK TO s; ${noon}; COMMIT; ${noon}`,
  `BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT set_config('TimeZone', 'Asia/Tokyo', true); ${noon}; COMMIT`,
  "SELECT timestamp '2024-07-01' AT TIME ZONE z FROM unnest(ARRAY['PST', 'bst', 'CET', 'NZDT', '+03', 'UTC+3']) z",
  "SELECT timestamptz '2024-07-01 12:00 America/New_York' AT TIME ZONE INTERVAL '-8:00', timestamptz '2024-07-01 1:00 pm EST'",
  "SET TIME ZONE 'America/New_York'; SELECT '0001-01-01Z'::timestamptz::text::timestamptz",
  "SET TIME ZONE 'Asia/Tokyo'; SELECT '9999-12-31 23:59:59Z'::timestamptz::text::timestamptz",
  `SET intervalstyle = iso_8601; SELECT i, i::text, i::text::interval, to_json(i), ARRAY[i]
   FROM unnest('{0,1 day,-14 months 3 days -4:05:06.7,1 us,100 hours}'::interval[]) i`,
])("%s", (sql) => expectSame([query(sql)]));

test.each([
  ["short", ""],
  ["long", " ".repeat(100_000)],
])("a %s prepared statement follows the zone, except in its literals", async (name, padding) => {
  const sql = `SELECT ${padding} $1::timestamptz, timestamptz '2024-07-01', timestamptz '2024-07-01Z'::date`;
  const again = [bind([`2024-01-01 12:00${padding}`], name), execute(), sync];
  await expectSame(
    [query("SET TIME ZONE 9")],
    [parse(sql, name), ...again],
    [query("SET TIME ZONE -5")],
    again,
  );
});

test("the zone given on connecting applies to writes and COPY, and UTC is stored", async () => {
  const client = await open("TimeZone", "America/New_York");
  await client.ask(
    "SET TIME ZONE 3; SET TIME ZONE LOCAL; INSERT INTO samples (id, at) VALUES (1, '2024-03-01 21:00')",
  );
  await client.send(
    query("COPY samples (id, at) FROM STDIN"),
    message("d", Buffer.from("2\t2024-07-01 21:00\n")),
    message("c"),
  );
  expect(await cluster.node(0).rows("SELECT at FROM samples ORDER BY id")).toEqual([
    ["2024-03-02 02:00:00"],
    ["2024-07-02 01:00:00"],
  ]);
  expect(await client.ask("COPY samples (at) TO STDOUT")).toContain("2024-07-01 21:00:00-04");
});

test("an unknown zone is refused", async () => {
  const client = await open();
  for (const zone of ["'Mars/Base'", "'BST'", "''", "99", "'UTC+20'", "INTERVAL '1 month'"])
    expect(await client.ask(`SET TIME ZONE ${zone}`), zone).toMatch(/^ERROR (22023|0A000)/);
  expect(await client.ask("SELECT now() AT TIME ZONE 'IST'")).toContain("ERROR 22023");
});

test("statement_timestamp() advances within a transaction", async () => {
  const client = await open();
  expect(await client.ask("SELECT statement_timestamp() = now(); BEGIN")).toContain("row t");
  await expect.poll(() => client.ask("SELECT statement_timestamp() > now()")).toContain("row t");
});
