import asyncio
import datetime as dt
import uuid

import asyncpg

at = dt.datetime(2024, 2, 29, 12, 34, 56, 789012, dt.timezone.utc)
row = (True, 0.25, "é", b"\0\xff", at, at.date(), '{"a": [1]}', uuid.uuid4())
columns = "flag, ratio, note, data, at, day, doc, tag"


async def main():
    async with asyncpg.create_pool(min_size=1, max_size=2) as pool:
        insert = f"INSERT INTO samples ({columns}) VALUES ($1, $2, $3, $4, $5, $6, $7, $8) RETURNING id"
        key = await pool.fetchval(insert, *row)
        found = await pool.fetchrow(f"SELECT {columns} FROM samples WHERE id = ANY($1)", [key])
        assert tuple(found) == row, found
        await pool.executemany("INSERT INTO kv VALUES ($1, $2)", [(f"as{i}", None) for i in range(5)])
        await pool.copy_records_to_table("kv", records=[("as5", "copied")])
        async with pool.acquire() as conn, conn.transaction():
            async for (k,) in conn.cursor("SELECT k FROM kv WHERE k LIKE 'as%' ORDER BY k", prefetch=2):
                assert await conn.execute("UPDATE kv SET v = 'seen' WHERE k = $1", k) == "UPDATE 1"
            cursor = await conn.cursor("SELECT generate_series(1, 5)")
            assert await cursor.forward(3) == 3
            assert (await cursor.fetchrow())[0] == 4
        assert await pool.fetchval("SELECT count(*) FROM kv WHERE v = 'seen'") == 6
    print("ok")


asyncio.run(main())
