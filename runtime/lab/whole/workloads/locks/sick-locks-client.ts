/** A further client of the simulated workload `locks`, on a sick host. It does what the usual client does too seldom. */
import { repeat, sleep } from "../../application/program.ts";
import { askForFreeLock } from "./consul-locks.ts";
import { jobWithFailover, outlastRival, writeAtPeer } from "./own-locks.ts";

/** Nobody else takes this lock. A request that finds a lock held succeeds, and would hide that all other requests fail. */
const freeLock = "free";

/** The first holder writes at a peer, and the second reads here. With a lock of their own, they need not wait for others. */
async function failOver(): Promise<void> {
  await jobWithFailover("failover", false);
  await jobWithFailover("failover", true);
}

async function keepAsking(): Promise<void> {
  while (
    !(await writeAtPeer(freeLock).then(
      () => true,
      () => false,
    ))
  )
    await sleep(1000);
  await repeat(1000, () => askForFreeLock(freeLock));
}

await Promise.all([repeat(1500, failOver), keepAsking(), repeat(4000, outlastRival)]);
