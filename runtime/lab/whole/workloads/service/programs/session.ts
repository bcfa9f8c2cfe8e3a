/** Opens a PostgreSQL session with the host's node, for the client programs of the simulated workload `service`. */
import pg from "pg";
import { postgres } from "../../../application/program.ts";

export async function withSession<T>(
  work: (session: pg.Client) => Promise<T>,
  user: string = postgres.user,
): Promise<T> {
  const session = new pg.Client({ ...postgres, user });
  // The query that is running, or the next one, fails too.
  session.on("error", () => {});
  try {
    await session.connect();
    return await work(session);
  } finally {
    await session.end();
  }
}
