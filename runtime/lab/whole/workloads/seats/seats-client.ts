/**
 * The client of the workload `seats`. It inserts, updates, replaces, deletes and reads the same few rows as the other hosts. Each
 * transaction also adds a row to a journal, with the journal's entries and the seat that it has read.
 */
import pg from "pg";
import { below, connect, host, pick, postgres, repeat, report } from "../../application/program.ts";
import { kinds, type Report, seatIds, selectSight, sightOf, type Write } from "./writes.ts";

const mix = [
  ...(["upsert", "upsert", "upsert", "upsert", "replace"] as const),
  ...(["raise", "reset", "remove", "remove", "remove"] as const),
];

const client = connect();
const pool = new pg.Pool({ ...postgres, max: 1 });
pool.on("error", () => {});

async function writeSeat(): Promise<void> {
  const id = `${host.name}-${below(2 ** 32).toString(36)}`;
  const write: Write = { id, seat: pick(seatIds), kind: pick(mix), n: 2 + below(100) };
  const journal = `INSERT INTO seat_writes SELECT '${id}', * FROM (${selectSight(write.seat)}) RETURNING seat, seen, found`;
  report<Report>({ type: "sent", write });
  try {
    const statements = [journal, kinds[write.kind].sql(write)];
    const { actor_id: actor, results } = await client.transaction(statements);
    report<Report>({ type: "committed", id, actor, sight: sightOf(results[0]?.rows?.[0] ?? []) });
  } catch {
    report<Report>({ type: "failed" });
  }
}

async function readSeat(): Promise<void> {
  const [text, via] = [selectSight(pick(seatIds)), pick(["HTTP", "PostgreSQL"])];
  const [row = []] =
    via === "HTTP"
      ? await client.query(text).all()
      : (await pool.query({ text, rowMode: "array" })).rows;
  report<Report>({ type: "read", via, sight: sightOf(row) });
}

await Promise.all([repeat(1500, writeSeat), repeat(2500, readSeat)]);
