/** A client of the simulated workload `service` that takes a lock again and again, and reports each fencing token. */
import type { PatinaError } from "../../../../../client/patina-error.ts";
import { connect } from "../../../application/program.ts";
import { keepTrying, tell } from "./jobs.ts";

const client = connect();

await keepTrying("locks", 4000, async () => {
  try {
    const lock = await client.lock("leader", { ttl: 10, wait: 1 });
    tell({ type: "locked", token: lock.token });
    await lock.release();
  } catch (error) {
    // That another host holds the lock is an answer too.
    if ((error as PatinaError).code !== "timeout") throw error;
  }
});
