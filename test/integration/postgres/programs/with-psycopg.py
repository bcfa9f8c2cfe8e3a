import datetime as dt
import uuid

import psycopg
from psycopg.types.json import Jsonb

at = dt.datetime(2024, 2, 29, 12, 34, 56, 789012, dt.timezone.utc)
row = (True, 0.25, "é", b"\0\xff", at, at.date(), {"a": [1]}, uuid.uuid4())
columns = "flag, ratio, note, data, at, day, doc, tag"

with psycopg.connect() as conn:
    insert = f"INSERT INTO samples ({columns}) VALUES (%s, %s, %s, %s, %s, %s, %s, %s) RETURNING id"
    (key,) = conn.execute(insert, (*row[:6], Jsonb(row[6]), row[7])).fetchone()
    conn.commit()
    # The statement is prepared after five runs.
    for binary in [False, True] * 4:
        found = conn.execute(f"SELECT {columns} FROM samples WHERE id = ANY(%s)", ([key, 1],), binary=binary).fetchall()
        assert found == [row], found
    conn.rollback()

    with conn.transaction(), conn.cursor() as cur:
        cur.executemany("INSERT INTO kv VALUES (%s, %s)", [(f"py{i}", None) for i in range(20)])
        try:
            with conn.transaction():
                cur.execute("INSERT INTO kv (k) VALUES ('py0')")
            raise AssertionError("a duplicate key was accepted")
        except psycopg.errors.UniqueViolation as error:
            assert error.diag.table_name == "kv"
        with cur.copy("COPY kv (k, v) FROM STDIN") as copy:
            copy.write_row(("py-copy", "a\tb"))
    assert conn.execute("SELECT count(*), max(v) FROM kv WHERE k LIKE %s", ("py%",)).fetchone() == (21, "a\tb")
    for binary in [False, True]:
        with conn.cursor("named", binary=binary, withhold=True) as cur:
            cur.execute("SELECT g FROM generate_series(1, %s) g", (250,))
            conn.commit()
            cur.scroll(10)
            assert [g for (g,) in cur] == list(range(11, 251))

with psycopg.connect(client_encoding="windows-1252", options="-c bytea_output=escape", autocommit=True) as db:
    for binary in (False, True):
        row = db.execute("""SELECT %t || %b || 'é' AS "€", octet_length('€'), %b""", ["€", "ß", b"\xff"], binary=binary)
        assert (row.description[0].name, row.fetchone()) == ("€", ("€ßé", 3, b"\xff"))
    assert db.execute(r"SELECT '\x41ff'::bytea::text, %s = now()", ["now"]).fetchone() == (r"A\377", True)
    with db.transaction(force_rollback=True):
        with db.cursor().copy("COPY kv FROM STDIN") as copy:
            copy.write(b"euro\t\x80\n")
        for option, expected in (("", b"\x80\n"), ("(ENCODING 'LATIN9')", b"\xa4\n"), ("(ENCODING 'UTF8')", "€\n".encode())):
            with db.cursor().copy(f"COPY (SELECT v FROM kv WHERE k = 'euro') TO STDOUT {option}") as copy:
                assert b"".join(copy) == expected
    for query, code in ((r"SELECT U&'\65E5'", "22P05"), (b"SELECT '\x81'", "22P05"), ("SELECT ARRAY['é']", "0A000")):
        try:
            db.execute(query, binary=True)
            assert False, query
        except psycopg.Error as error:
            assert error.sqlstate == code, error
print("ok")
