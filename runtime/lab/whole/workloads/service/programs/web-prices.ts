/** A client of the simulated workload `service` that writes a price during migrations, and looks for one that they have missed. */
import { connect, repeat } from "../../../application/program.ts";
import { insertItem } from "../../../application/schema.ts";
import { insert, insertOptions, tell } from "./jobs.ts";

/** Less than the delay on the links of `drawReleases`. */
const everyMs = 80;
const firstPrice = "(SELECT price FROM items WHERE id = 'first')";
/** An item may cost more than the first: it can arrive before the migration whose price it has copied. */
const cheapItem = `SELECT id FROM items WHERE ifnull(price, 0) < ${firstPrice} LIMIT 1`;

const client = connect();
let own: string | null = null;

/** Inserts only once. A migration would notice further rows when it counts its rows again, and fail instead of missing them. */
async function write(): Promise<void> {
  if (own !== null)
    await client.execute(`UPDATE items SET price = ${firstPrice} WHERE id = ?`, [own]);
  else
    await insert("items", async (id) => {
      await client.execute(insertItem(id), [], insertOptions);
      own = id;
    });
}

async function look(): Promise<void> {
  const [id] = (await client.query(cheapItem).all()).flat() as string[];
  if (id !== undefined) tell({ type: "cheap-item", id });
}

await Promise.all([repeat(everyMs, write), repeat(everyMs, look)]);
