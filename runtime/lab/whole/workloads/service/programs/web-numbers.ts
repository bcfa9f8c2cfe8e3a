/** A client of the simulated workload `service` that inserts into a table with a SERIAL key. Its argument names the table. */
import pg from "pg";
import { argument, postgres } from "../../../application/program.ts";
import { insert, keepTrying } from "./jobs.ts";

const table = argument as string;
const pool = new pg.Pool({ ...postgres, max: 1 });
pool.on("error", () => {});

await keepTrying("serial-writes", 4000, () =>
  insert(table, (id) => pool.query(`INSERT INTO ${table} (id) VALUES ($1)`, [id])),
);
