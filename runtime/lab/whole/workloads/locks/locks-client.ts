/** The client of the simulated workload `locks`. It does jobs under the voters' locks, through each interface that has them. */
import { connect, pick, repeat } from "../../application/program.ts";
import { jobWithConsul, jobWithSemaphore, watchSession } from "./consul-locks.ts";
import {
  jobOverHttp,
  jobWithClient,
  jobWithFailover,
  leaseOverHttp,
  leaseWithClient,
} from "./own-locks.ts";

const client = connect({ retries: 0 });
const withConsul = (): Promise<void> => jobWithConsul(client);
const jobs = [jobWithClient, jobWithFailover, jobOverHttp, withConsul, withConsul];

await Promise.all([
  repeat(1200, () => pick(jobs)()),
  repeat(1000, () => pick([leaseOverHttp, leaseOverHttp, leaseWithClient])()),
  repeat(4000, () => jobWithSemaphore(client)),
  repeat(300, watchSession),
]);
