/** A client of the simulated workload `locks` on a sick host. It takes a lock at another node, and fails over to its own. */
import { repeat } from "../../application/program.ts";
import { jobWithFailover } from "./own-locks.ts";

await repeat(1500, () => jobWithFailover(true));
