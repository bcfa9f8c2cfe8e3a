import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { deep } from "../../depth.ts";
import { Generator } from "../../search/postgres/generator.ts";
import { search } from "../../search/postgres/search.ts";
import { difference, Twins } from "../../search/postgres/twins.ts";

let twins: Twins;
beforeAll(async () => {
  twins = await Twins.start();
  const inserts = [
    ...new Generator("examples").inserts(),
    `INSERT INTO c (id, small, ratio, code, word, at, clock, ip, tags, ns, mood) VALUES
      (101, 32767, 1.1, 'ab  ', 'ab ', '1999-01-01 10:00:00.5', '10:00:00.25', '10.0.0.1', '{a,NULL}', '{1,2}', 'happy'),
      (102, -1, 2, 'é', 'é', '2024-12-31 23:59:59.5', '23:59:59.99', '9.0.0.1/8', '{}', '{2}', 'sad')`,
    "INSERT INTO c (id, ip, mood) VALUES (103, '2001:0DB8:0::1', 'ok'), (104, '::ffff:1.2.3.4', NULL)",
  ];
  await twins.load(inserts);
});
afterAll(() => twins.close());

/** One statement on each line, with its parameters after `<-`. */
const cases = (lines: string): [sql: string, parameters: (string | null)[]][] =>
  lines
    .trim()
    .split("\n")
    .map((line) => {
      const [sql = "", parameters = "[]"] = line.trim().split(" <- ");
      return [sql, JSON.parse(parameters) as (string | null)[]];
    });

describe("the same answer as PostgreSQL", () => {
  test.each(
    cases(String.raw`
    SELECT 'Ash' LIKE 'a%', 'a_b' LIKE 'a\_b', 'axb' LIKE 'a\_b', 'a*' LIKE 'a*', upper('é'), 'É' ILIKE 'é'
    SELECT 7 / 2, CAST(30 AS numeric) / 4, 5.5 % 2, -7 % 3, 2 ^ 10, 0.1 + 0.2 = 0.3, 9007199254740993 - 1
    SELECT CAST(2.7 AS integer), 2.5::int, 2.5::float8::int, CAST('2024-01-15' AS date), 'yes'::boolean, true::text
    SELECT count(*) > '1', count(*), max(i + 1) > '5' AS Foo, 1 AS "Bar", date '2024-01-31' + interval '1 month' FROM a
    SELECT 'n' || 1 + 2, substr('hello', -1, 4), round(1234.5, -2), random() BETWEEN 0 AND 1, (ARRAY[4, 5])[1]
    SELECT s ~ p, s !~* p, s, p FROM unnest(ARRAY['', 'Ab', E'a\nb', 'a-]', 'aab 12', '{\.', NULL]) s, unnest(ARRAY['', '^b', 'a$', 'a.b', '^(a|B)+$', 'a{2}b', 'a{1,}?b\Z', '[]-]', '[^a-z]', '\d\d', '[\s.]', '\W', '\b', '\B', '\yb', '{', '\.', '[[:upper:]]', '(?i)AB', '\x41', '(?:)*|x']) p
    SELECT 'É' ~* 'é', 'é' ~ '^\w$', '😀' ~ '^.$', U&'\212A' ~* 'k', repeat('a', 5000) ~ '^(a+)+b', 'a'::char(2) ~ 'a$'
    SELECT stddev(id)::text, stddev_pop(price)::text, variance(price)::text, var_pop(id + 9007199254740993)::text, stddev(1)::text, stddev(id) FILTER (WHERE id = 1), var_pop(id) FILTER (WHERE false) FROM b
    SELECT id, (stddev_samp(id * id) OVER (ORDER BY id ROWS 2 PRECEDING))::text FROM a
    SELECT x, x >= '1.0', rank() OVER (ORDER BY x) FROM jsonb_array_elements('[[], null, "", "a", "ab", -1.5, -1, 0, 1, 1.0, 9, 10, true, false, [null], [[]], [9], [1, 2], {}, {"b": 1}, {"aa": 0}, {"aa": 1, "c": 1}, {"b": 1, "d": 1}]') x
    SELECT jsonb_path_query_first(x, '$."a"'), jsonb_path_query_first(x, '$[0].a[1]'), jsonb_path_query_first(x, '$[*].a'), jsonb_path_query_first('{"a": 2}', '$.a')::int FROM jsonb_array_elements('[1, {"a": null}, [{}, {"a": 1}], [[{"a": 2}]], {"a": [3, {"b": 4}]}]') x
    SELECT quarter, third, quarter > 2 FROM c WHERE id > 100
    SELECT x::text[], x::text[] < '{a,b}', min(x::text[]) OVER (), max(x::text[]) OVER () FROM unnest(ARRAY['{}', '{a}', '{a,b}', '{"a b"}', '{a,NULL}', '{""}', '{ {a}, {"b"} }', '{{a,b}}', '[0:1]={a,b}', '[1:1]={z}', '{{"}",NULL},{é,"\\"}}', NULL]) x ORDER BY 1
    SELECT x::float8[] FROM unnest(ARRAY['{10}', '{9,1}', '{-1.5}', '{-1}', '{0}', '{1e30}', '{Infinity}', '{{9},{0}}']) x ORDER BY 1
    SELECT min(ip), max(ip), min(ns), max(tags), cardinality('{1.55}'::numeric(2, 1)[]) FROM c
    UPDATE c SET tags = '{{a,b},{c,d}}', ns = '[0:0]={1}' RETURNING tags, ns
    SELECT x, x::timetz(0), x::time, x = '07:30+00', max(x) OVER () FROM unnest('{09:30+02,07:30Z,08:00:00.5,00:00+15,23:00-03:30}'::timetz[]) x ORDER BY 1
    SELECT timestamptz '2024-01-01 10:00+02'::timetz, time '10:00'::timetz
    SELECT extract(epoch FROM x), code FROM (SELECT DISTINCT x, code, tags FROM c, unnest('{1 day,24:00:00,-2 days,-1 hour,9:00,100:00,1 mon,NULL}'::interval[]) x) d
    SELECT (x ->> 0)::float8 FROM (SELECT DISTINCT x FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x) d
    SELECT count(DISTINCT x), cardinality(array_agg(DISTINCT x)), array_agg(DISTINCT x) FILTER (WHERE x > '[2]'), array_agg(DISTINCT x) FILTER (WHERE false) FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x
    SELECT count(*) FROM (SELECT x FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x UNION SELECT '[10.00]') d
    SELECT x FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x EXCEPT SELECT '[1.00]' EXCEPT VALUES ('[1.500]'::jsonb), (NULL), ('[2]')
    SELECT (x ->> 0)::float8 FROM (SELECT x, 1 FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x INTERSECT VALUES ('[10.0]'::jsonb, 1), (NULL, 1), ('[1]', 2)) d
    SELECT interval '1 day' EXCEPT SELECT '24:00' UNION ALL (SELECT interval '2 days' INTERSECT SELECT '48:00')
    SELECT count(DISTINCT ARRAY[x]), count(*) FILTER (WHERE ARRAY[x] = '{[1.000]}'), count(*) FILTER (WHERE ARRAY[x] < '{[2]}') FROM unnest('{[1],[1.0],[1.50],[1.5],[10],NULL,NULL}'::jsonb[]) x
    SELECT count(DISTINCT x) FROM unnest('{1 day,24:00,1:00}'::interval[]) x
    SELECT count(*), min(x), max(x), max(x) FILTER (WHERE x < '0:00') FROM (SELECT x FROM unnest('{1 day,24:00:00,-2 days,-1 hour,9:00,100:00,1 mon,NULL}'::interval[]) x UNION SELECT '48:00' UNION SELECT '2 days' UNION ALL SELECT '1 day') d
    SELECT clock - time '12:00', clock + interval '1 mon 15:00', interval '1:00' + clock, clock - interval '35:00', date '2024-02-28' + clock FROM c
    SELECT small # 5, ~small, ~id # 9007199254740993 FROM c
    SELECT sin(id)::float4, cos(id)::float4, tan(id)::float4, asin(1), acos(-1), atan(1), atan2(1, 0), sin(NULL), radians(id), degrees(id) FROM a
    SELECT sqrt(x::numeric)::text FROM unnest(ARRAY['0', '4', '9.50', '0.5', '0.00002', '9999', '10000', '2e40', '2.00000000000000000001']) x
    SELECT stddev(x), var_pop(x), variance(x) FILTER (WHERE x < 0), stddev_pop(x) FILTER (WHERE x < 0), stddev(x) FILTER (WHERE false) FROM unnest('{0.1,NULL,-7.3,1e6,3}'::float8[]) x
    SELECT string_agg(DISTINCT s, $1), string_agg(DISTINCT s, NULL ORDER BY s DESC), string_agg(DISTINCT s, '-') FILTER (WHERE s IS NULL) FROM a <- [", "]
    SELECT array_position(tags, NULL), array_position(tags, 'a'), array_position(ARRAY[102, 101]::bigint[], id), array_to_string(tags, ', '), array_to_string(ns, '') FROM c
    SELECT array_agg(id::numeric(6, 2) ORDER BY id), array_agg(DISTINCT id::numeric(6, 1)), array_agg(id::numeric(6, 2)) @> '{1}' FROM a
    SELECT x, x[1] = 1, 2 = ANY(x) FROM (SELECT array_agg(id::numeric(6, 2) ORDER BY id) x FROM a) d
    SELECT nth_value(s, 2) OVER (ORDER BY id), jsonb_extract_path_text(j, 's'), json_extract_path('{"a": [1, "b"]}', 'a', '1') FROM a
    SELECT JSON_OBJECT('s' VALUE s, 'j': j RETURNING jsonb), JSON_OBJECT('i': i), JSON_OBJECT(), JSON_ARRAY(i, b NULL ON NULL RETURNING jsonb), JSON_ARRAY(s, 1 NULL ON NULL) FROM a
    SELECT JSON_OBJECT('j': j, 'a': 1)::text, JSON_ARRAY(j NULL ON NULL) FROM a
    SELECT nullif(ratio, 0.1::float8), nullif(ratio, 0.1::float4), nullif(ratio, 1) FROM c
    SELECT ratio IN ($1, ratio, floor(ratio)), ratio IN (1.1, 0.2), ratio IN (1.1), ratio IN (1.1, floor(ratio)), ratio NOT IN (1.1, 2, floor(ratio)), 1.1 IN (1.1::real, 2::real) FROM c <- ["1.1"]
    SELECT word NOT IN ($1, code, tags[1]), (code || ' ')::varchar IN ('x'::text, code) FROM c <- ["a"]
    SELECT (SELECT y.t IN ($1, '2024-02-01T09:00:00Z', x.t)) FROM a x, b y <- ["2024-02-29"]
    SELECT 3::int8 << n, -5 >> n, 3 << n, 3::int2 << n, '1' << n FROM unnest(ARRAY[0, 15, 31, 32, 63, 64, -1, NULL]) n
    SELECT code ~<=~ 'ab', code ~>=~ word, word ~>~ $1, word ^@ 'a', ip << '10.0.0.0/8', ip >>= '9.1.1.1', ip && '::/0' FROM c <- ["ab"]
    SELECT array_agg(DISTINCT s ORDER BY s USING ~>~), array_agg(id ORDER BY id USING OPERATOR(pg_catalog.>)) FROM a
    SELECT s FROM a UNION SELECT k FROM b ORDER BY 1 USING ~>~
    SELECT DISTINCT ON (s) s, id FROM a ORDER BY s USING ~<~, id USING >
    SELECT 'now' = now(), ' NOW '::timestamp(0) = localtimestamp(0), 'now'::text::date = 'today', 'now'::time(1) = localtime(1), 'now' = current_time, 'now()'::timestamptz(2) = current_timestamp(2)
    SELECT 'tomorrow 10:00'::timestamp - 'yesterday', 'epoch'::date, '-1.5 s'::interval(0), interval(1) '1 day 0.25 s', 'allballs'::time, 'allballs'::timetz, timestamp '2000-01-01' + time '0:00:01', time '1:00' + date '2000-01-01'
    INSERT INTO b (id, k) VALUES (30, 'a'), (31, 'new') ON CONFLICT ON CONSTRAINT b_k_key DO UPDATE SET i = 9 RETURNING id
    INSERT INTO b (id, i) VALUES (1, 1), (1, 2), (1, 7), (30, 1) ON CONFLICT (id) DO UPDATE SET i = excluded.i WHERE excluded.i > $1 RETURNING id, i <- ["5"]
    INSERT INTO b (id) VALUES (1), (1) ON CONFLICT (id) DO UPDATE SET i = 5 WHERE excluded.s = b.s AND b.id < 0 RETURNING id
    WITH w AS (SELECT id, i FROM a ORDER BY i, id LIMIT 2 FOR UPDATE) UPDATE a SET i = 999, id = -a.id FROM w WHERE w.id = a.id RETURNING w.*, a.i
    UPDATE a SET i = old.id + 1 FROM a old LEFT JOIN b z ON z.id = old.i WHERE old.id = a.id + 1 RETURNING old.i, a.i, to_json(z), k
    UPDATE a SET i = n.n % 2 FROM unnest(ARRAY[1, 3, 5]) n RETURNING id, n.n % 2
    DELETE FROM a USING a other, c WHERE other.id = a.id - 1 AND c.id = 101 RETURNING other.s, c.*, cost::text
    SELECT 1 UNION SELECT 2 INTERSECT SELECT 3
    (SELECT id FROM a ORDER BY id LIMIT 2) UNION ALL (SELECT 2.5) UNION ALL SELECT NULL ORDER BY id DESC
    SELECT -2147483648, 2147483648, 0x1F, 1_000, 1e3, 0.12345678901234567::float8, E'a\n', $$?$$, ':a'
    SELECT id FROM a WHERE j = '{"s":"x","n":5}' OR j ->> 'n' = '5' OR b = 't' OR t > '2024-02-01T10:00:00+01:00'
    SELECT public.a.id, A.I FROM public.a ORDER BY a.i, 1 OFFSET 3
    SELECT id FROM a ORDER BY id FETCH FIRST 2 ROWS ONLY FOR UPDATE
    SELECT id FROM a ORDER BY id LIMIT $1 OFFSET ($2 - 1) * 2 <- ["2", "2"]
    SELECT id FROM a WHERE ($1::text IS NULL OR s = $1) AND id = ANY($2) AND s NOT LIKE $3 || '%' <- [null, "{1,2,3}", "A"]
    SELECT CASE WHEN $1 = '' THEN NULL ELSE $1::int END <- [""]
    SELECT * FROM totals WHERE n > 0 ORDER BY n, latest, a_id
    SELECT * FROM a NATURAL JOIN (SELECT id, k FROM b) c
    SELECT a.id, c.id, d.id FROM a, b c RIGHT JOIN b d ON c.a_id = d.id WHERE a.id < 3
    SELECT a.id, c.id, d.id FROM a LEFT JOIN (b c JOIN b d ON c.a_id = d.id) ON a.id = c.id CROSS JOIN (VALUES (1)) v
    SELECT "X".id, x.id FROM a "X" JOIN a x ON x.id = "X".id + 1
    SELECT a.id, json_agg(b ORDER BY b.id), json_agg(b.id ORDER BY b.id) FILTER (WHERE b.id IS NOT NULL) FROM a LEFT JOIN b ON b.a_id = a.id GROUP BY a.id
    SELECT (SELECT to_json(obj) FROM (SELECT b.t, b.k FROM b WHERE b.id = a.id) AS obj) AS one, row_to_json(a.*) -> 'b' FROM a
    SELECT json_object_agg(id, b ORDER BY id), jsonb_object_agg(id, d) FROM a
    SELECT "a"."id", "a_b"."data" AS "bs" FROM "a" "a" LEFT JOIN LATERAL (SELECT coalesce(json_agg(json_build_array("a_b"."id", "a_b_a"."data") ORDER BY "a_b"."id" DESC), '[]'::json) AS "data" FROM (SELECT *, row_number() OVER (ORDER BY "a_b"."id" DESC) FROM "b" "a_b" WHERE "a_b"."a_id" = "a"."id" ORDER BY "a_b"."id" DESC LIMIT $1) "a_b" LEFT JOIN LATERAL (SELECT json_build_array("a_b_a"."t", "a_b_a"."b") AS "data" FROM (SELECT * FROM "a" "a_b_a" WHERE "a_b_a"."id" = "a_b"."a_id" LIMIT $2) "a_b_a") "a_b_a" ON true) "a_b" ON true <- ["5", "1"]
    SELECT a.id, l.n FROM a, LATERAL (SELECT count(*) AS n FROM b WHERE a_id = a.id) l
    SELECT * FROM unnest($1::int8[], $2::text[]) AS t(x, y) <- ["{1,9007199254740993,NULL}", "{a,\"b c\"}"]
    SELECT unnest($1::int[]) AS n, unnest(ARRAY['x', 'y']), 3 <- ["{1,2}"]
    SELECT quote_ident(unnest($1::text[])) <- ["{public,schema_migrations,Up,user,between,abort,1a,a$,é,\"a b\",\"a\\\"b\",\"\",NULL}"]
    SELECT quote_literal(unnest(ARRAY['a', 'it''s', 'a\b', '', NULL])), unnest(ARRAY[1, 2]) + 1, unnest(ARRAY[3])::text ORDER BY 1
    SELECT 2 * generate_series(1, 3) AS n, (SELECT upper(unnest(ARRAY['a']))) ORDER BY n DESC LIMIT 2
    SELECT id FROM a WHERE id IN (SELECT abs(unnest($1::int[]))) <- ["{-1,2}"]
    SELECT id, e FROM a, unnest(ARRAY[f, 1]) e
    SELECT g, ARRAY(SELECT id FROM b WHERE id < g ORDER BY id DESC), ARRAY[]::text[] FROM generate_series(5, 1, -2) g
    SELECT ARRAY[0.1::float8 + 0.2, 1e300], array_agg(j ORDER BY id), array_agg(t ORDER BY id) FROM a
    WITH RECURSIVE r(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r WHERE n < 5), a AS (SELECT sum(n) FROM r) SELECT * FROM a
    SELECT floor(extract(epoch from t) / 300) * 300 AS "time", avg(f) FROM a WHERE t BETWEEN '2023-01-01T00:00:00Z' AND '2025-01-01T00:00:00.5Z' GROUP BY 1 ORDER BY 1
    SELECT DISTINCT a.s, i + 1 FROM a ORDER BY i + 1 DESC, a.s
    SELECT id, sum(i) OVER w, rank() OVER (w) FROM a WINDOW w AS (ORDER BY b DESC)
    SELECT sum(count(*)) OVER (), 1 FROM a GROUP BY b, 2
    SELECT count(*), count(b), count(b.*) FROM a LEFT JOIN b ON a.id = b.a_id
    SELECT now() > '2020-01-01', current_date IS NULL, current_schema(), length(gen_random_uuid()::text)
    SELECT DISTINCT ON (a_id) a_id, id, id FROM b ORDER BY a_id, t DESC, id
    SELECT DISTINCT ON (2, lower(s)) id, b, count(*) OVER () FROM a ORDER BY lower(s) DESC, b, i + 1, id LIMIT 5 OFFSET 1
    SELECT DISTINCT ON (b) b AS c, max(id) FROM a GROUP BY b, i ORDER BY c, max(id) DESC
    SELECT id, ntile(3) OVER (ORDER BY id), t::time FROM a
    SELECT to_char(t, 'YYYY-MM-DD"T"HH24:MI:SS.US MS, HH12 am PM'), to_char(d, 'Day FMDay DY, FMDD Mon month FMMONTH yy Q D ID DDD IYYY-IW'), to_char(t, '') FROM a
    SELECT * FROM generate_series('2024-01-31'::date, '2024-04-30', '1 month') WITH ORDINALITY
    SELECT sum(v), avg(v), avg(v) FILTER (WHERE false), reverse('aé😀') FROM unnest('{1 month,-3 days 1 us,NULL,100 hours}'::interval[]) v
    SELECT avg(g * interval '1 day') OVER (ORDER BY g ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) FROM generate_series(1, 4) g ORDER BY 1
    SELECT g FROM generate_series($1::timestamp, $2, interval '-12 hours') g <- ["2024-03-01 00:00:00.5", "2024-02-28"]
    SELECT x, y, x @> y, x <@ y, x || y FROM unnest($1::jsonb[]) x, unnest($1::jsonb[]) y <- ["{1,1.0,null,\"null\",[],\"{}\",\"[1,[2,3]]\",[[2]],[2],\"{\\\"a\\\":[1,2],\\\"b\\\":1}\",\"{\\\"a\\\":[2]}\",\"{\\\"a\\\":2}\"}"]
    SELECT id, j ? 'n', j ?| ARRAY['s', NULL], j ?& $1, j ? NULL, j @> '{"n":5}', '["a"]'::jsonb ? 'a', '"a"'::jsonb ? 'a' FROM a <- ["{n,s}"]
    SELECT x - 'a', x - ARRAY['a', 'b'], y - 'a', y - 0, y - -1, y - 9 FROM (SELECT '{"a":1,"b":2}'::jsonb x, '["a",1,"a"]'::jsonb y) v
    SELECT p, c, jsonb_set('{"a":[1,{"b":2}]}', p::text[], '"x"', c), jsonb_set('[]', '{0}', '1') FROM unnest(ARRAY['{}', '{a}', '{z}', '{z,y}', '{a,0}', '{a,0,y}', '{a,-1,b}', '{a,5}', '{a,-5}']) p, unnest(ARRAY[true, false]) c
    SELECT e, t.value, u.* FROM jsonb_array_elements('[1,"a",null,{"b":1}]') e, jsonb_array_elements_text('[1.0,"a",null]') t, json_array_elements($1) u <- ["[{\"a\" :1}]"]
    SELECT id, e FROM a, jsonb_array_elements_text(jsonb_build_array(s, i)) e
    SELECT p::text, (p * 1.5)::text, (p + 1)::text, (-p)::text, round(p, 3)::text, (sum(p) OVER ())::text, 1.50 || '' FROM (SELECT id::numeric(9, 2) AS p FROM a) c
    UPDATE b SET price = id * 1.005 RETURNING price::text
    INSERT INTO b (id, price) SELECT id + 100, id / 3.0 FROM a RETURNING price::text
    SELECT FROM a
    INSERT INTO c (id) SELECT 200 RETURNING yes = true, tag = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', cost::text, gross::text, length(bytes)
    SELECT '[1.0, 10, 2.50]'::jsonb = '[1, 10.00, 2.5]', '"\"1.0"'::jsonb = '"\"1"'
    SELECT (25000000 + 0.00000004)::text, (1e30 + 0.5)::text, (10 / 4.0)::text, (1 / 3.0 * 3)::text, 1e30 + 1 > 1e30, ($1::numeric * 2)::text <- ["1.50"]
    SELECT sum(v)::text, avg(v)::text, coalesce(sum(v * v), 0)::text FROM (VALUES (60000000000.0001), (60000000000.0002)) t(v)
    SELECT avg(id)::text, json_build_array(1.50, greatest(2.50, NULL, 1)), (CASE WHEN true THEN 1.10 ELSE 0 END)::text, (SELECT 2 / 3.0)::text FROM a
    SELECT v::text FROM (SELECT id * 0.1 - 1e25 AS v FROM a) t WHERE v > 0.2 - 1e25 ORDER BY t.v DESC
    SELECT extract(epoch from t)::text, extract(second from t)::text, to_timestamp(extract(epoch from t)) = t FROM a
    UPDATE b SET price = $1 WHERE id < $2::numeric RETURNING price::text, round($1, 20)::text <- ["23.788099999999999999999999996", "23.788099999999996"]
    UPDATE a SET n = $1 RETURNING n::text, n = $1 <- ["0.30000000000000004"]
    SELECT *, id + 1, small / 2, ratio * 2, row_to_json(c) FROM c
    SELECT sum(id), sum(small), max(small), avg(ratio), min(code), max(word), min(mood), max(mood) FROM c
    SELECT code = 'ab ', code = word, code = word::text, code || '|', concat(code, ip), length(code), octet_length(code), code LIKE 'ab', 'abc'::char(2), word::char(5) FROM c
    SELECT DISTINCT code, tags, mood FROM c WHERE code = ANY($1) OR code IN ($2, 'é') <- ["{ab}", "x "]
    SELECT code FROM c UNION SELECT 'zz'
    SELECT gross::text FROM taxed
    SELECT mood, mood > 'ok', mood::text < 'ok', mood = ANY($2) FROM c WHERE mood <> CAST($1::text AS "Mood") ORDER BY mood DESC <- ["ok", "{sad}"]
    SELECT array_agg(DISTINCT mood ORDER BY mood), string_agg(code, ',' ORDER BY id), '{ok}'::text[]::"Mood"[] FROM c
    SELECT ip, ip::text, host(ip), ip = '10.0.0.1/32' FROM c ORDER BY c.ip
    SELECT tags @> ARRAY['a']::varchar(255)[], ns <@ $1, ns && '{1}', ns = ARRAY[1, 2], tags[2], 'b' = ANY(tags), cardinality(tags) FROM c <- ["{2,3}"]
    UPDATE c SET ns = 0 || ns || ARRAY[9], tags = array_append(array_remove(tags, NULL), 'z') RETURNING array_cat(ns, NULL)
    SELECT '2024-01-01 00:00:00.1235'::timestamptz(3), '10:00:00.5'::time(0)
    SELECT count(*), 'a' IS NULL, 'a' IS NOT NULL FROM a GROUP BY 2, 3
    SELECT s, id FROM a ORDER BY 'a' IS NOT NULL, b AND false, pg_is_in_recovery(), id
    SELECT 'Infinity'::float8, '-Infinity'::float8, (SELECT * FROM (SELECT 1 AS z) q)
    SELECT a.*, count(b.id) FROM a LEFT JOIN b ON b.a_id = a.id GROUP BY a.id
    SELECT coalesce(s LIKE 'a%', true), (a.i + 1) * 2 FROM a GROUP BY s LIKE 'a%', i + 1 HAVING i + 1 > 0
    SELECT bool_and(r = r AND u = u) FROM (SELECT random() AS r, gen_random_uuid() AS u FROM a) c
    UPDATE a SET i = (SELECT sum(c.i) FROM a c WHERE c.id <= a.id) RETURNING id, i
    SELECT 1 WHERE EXISTS (SELECT FROM a) AND NULL IS NULL
    INSERT INTO b (id, i, s, twice) VALUES (30, DEFAULT, 'x', DEFAULT), (31, 3.7, DEFAULT, DEFAULT) RETURNING b.*
    INSERT INTO b AS t (id, s) SELECT p0::BIGINT, p1::VARCHAR FROM (VALUES ($1::BIGINT, $2::VARCHAR, 1), ($3::BIGINT, $4::VARCHAR, 0)) AS imp_sen(p0, p1, n) ORDER BY n RETURNING t.id, t.id AS id__1 <- ["40", "x", "41", "y"]
    INSERT INTO b (id, k) SELECT id, s FROM a WHERE id = 1 ON CONFLICT ON CONSTRAINT b_pkey DO UPDATE SET (i, s) = (9, DEFAULT)
    WITH w AS (SELECT 1 AS id) UPDATE b u SET i = i + 10 FROM w WHERE w.id = u.id RETURNING u.id, (SELECT count(*) FROM a WHERE a.id = u.a_id)
    UPDATE b SET s = v.s FROM (VALUES (1, 'p'), (2, 'q')) v(id, s) WHERE b.id = v.id
    DELETE FROM b WHERE id IN (SELECT id FROM b ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING id`),
  )("%s", async (sql, parameters) => {
    const { ours, theirs } = await twins.run({ sql, parameters });
    expect(difference(sql, ours, theirs)).toBeNull();
    expect(ours.error).toBeNull();
  });
});

describe("the same SQLSTATE as PostgreSQL", () => {
  test.each(
    cases(`
    SELECT id / 0 FROM a
    SELECT sqrt(-1)
    SELECT 1 << 1::int8
    SELECT id ~<~ 1 FROM a
    SELECT id FROM a ORDER BY id USING <=
    INSERT INTO b (id) VALUES (1) ON CONFLICT ON CONSTRAINT a_pkey DO NOTHING
    INSERT INTO b (id) VALUES (1) ON CONFLICT ON CONSTRAINT b_i_check DO NOTHING
    INSERT INTO b (id, k) VALUES (30, 'z'), (31, 'z') ON CONFLICT ON CONSTRAINT b_k_key DO UPDATE SET i = 9
    SELECT 'a' ~ '(a'
    SELECT 'a' ~ 'a**'
    SELECT 'a' ~ '[b-a]'
    SELECT 'a' ~ 'a{256}'
    SELECT 1 ~ 'a'
    SELECT * FROM max(1)
    SELECT 9223372036854775807 + id FROM a
    SELECT CAST('12abc' AS integer)
    SELECT 1 LIMIT $1 <- ["-1"]
    SELECT (SELECT id FROM a)
    SELECT nope FROM a
    SELECT 1 FROM nope
    SELECT a.id FROM a x
    SELECT id FROM a, b
    SELECT 1 FROM a, a
    SELECT 1 FROM a, (SELECT a.id) c
    SELECT 1 FROM a WHERE count(*) > 0
    SELECT 1 FROM a WHERE i
    SELECT 1 FROM a WHERE s = 1
    SELECT i + 1 AS m FROM a WHERE m > 1
    SELECT * FROM a GROUP BY i
    SELECT i + 2, (SELECT s) FROM a GROUP BY i + 2
    SELECT s, count(*) FROM a
    SELECT s FROM a GROUP BY i
    SELECT i FROM a GROUP BY i ORDER BY s
    SELECT DISTINCT s FROM a ORDER BY i
    SELECT $2::int <- ["1", "2"]
    SELECT 1 UNION SELECT 1, 2
    SELECT DISTINCT ON (s) id FROM a ORDER BY i, s
    SELECT '1'::jsonb - 'a'
    SELECT jsonb_set('[1]', '{a}', '1')
    SELECT * FROM jsonb_array_elements('{}')
    UPDATE b SET price = 999.995
    SELEC 1
    INSERT INTO b (id) VALUES (1), (1) ON CONFLICT (id) DO UPDATE SET i = 5
    INSERT INTO b (id, i) VALUES (1, 7), (1, 1) ON CONFLICT (id) DO UPDATE SET i = excluded.i WHERE excluded.i > 5
    INSERT INTO b (id) VALUES (30), (30) ON CONFLICT (id) DO UPDATE SET i = 5 WHERE b.id < 0
    INSERT INTO b (id) VALUES (30), (30) ON CONFLICT (id) WHERE i IS NOT NULL DO UPDATE SET i = 5
    SELECT sum(1e308::float8) FROM a
    UPDATE c SET small = small + 1
    INSERT INTO c (id) VALUES ($1) <- ["2147483648"]
    SELECT acos(id) FROM a
    SELECT nth_value(id, 0) OVER () FROM a
    UPDATE c SET ratio = 1e39
    UPDATE c SET code = 'abcde'
    UPDATE c SET tags = '{long}'
    UPDATE c SET ip = '10.0.0.256'
    UPDATE c SET mood = word
    SELECT word::"Mood" FROM c
    SELECT 1 FROM c WHERE mood = $1 <- ["angry"]
    UPDATE a SET i = 'old'
    UPDATE a SET i = s
    UPDATE b SET twice = 1
    INSERT INTO b (id, id) VALUES (1, 2)
    INSERT INTO b (id) VALUES (1)
    INSERT INTO b (id, i) VALUES (50, NULL)
    INSERT INTO b DEFAULT VALUES
    INSERT INTO b (id) VALUES (1) ON CONFLICT (s) DO NOTHING
    INSERT INTO b (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET i = i + 1`),
  )("%s", async (sql, parameters) => {
    const { ours, theirs } = await twins.run({ sql, parameters });
    expect(theirs.error).not.toBeNull();
    expect(ours.error, ours.message).toBe(theirs.error);
  });
});

test.each([
  ["UPDATE a SET n = 2500000000000 + id * 0.00000004", "22003"],
  [
    "INSERT INTO b (id) VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET i = (SELECT sum(i) FROM b)",
    "0A000",
  ],
  ["SELECT JSON_ARRAY(1, NULL)", "0A000"],
  ["SELECT array_agg(DISTINCT x) FROM unnest('{1 day,24:00}'::interval[]) x", "0A000"],
  ["SELECT 2.0 ^ 64", "0A000"],
  ["SELECT 'a' = ANY(ARRAY[['a', 'b'], ['c', 'd']]::text[])", "0A000"],
])("%s is refused, since its answer would differ", async (sql, code) => {
  const { ours, theirs } = await twins.run({ sql });
  expect([ours.error, theirs.error]).toEqual([code, null]);
});

test("what a row written over HTTP shows is what WHERE finds", async () => {
  await twins.writeAsIs("INSERT INTO c (id, cost, code) VALUES (300, 0.1 + 0.2, 'a ')");
  const sql = `SELECT yes, cost FROM c WHERE id = 300 AND yes AND cost = 0.3 AND code = 'a'
    AND tag = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'`;
  expect((await twins.run({ sql })).ours.rows).toEqual([["t", "0.30"]]);
});

test("generated statements over generated rows have PostgreSQL's answers", async () => {
  const count = deep(1500);
  const { differences, same } = await search(twins, count, "suite");
  expect(differences).toEqual([]);
  expect(same).toBeGreaterThan(count * 0.8);
});
