/** A further client of the simulated workload `locks`, on a sick host. It asks for locks whose last holder's writes its node lacks. */
import { repeat, sleep } from "../../application/program.ts";
import { askForFreeLock } from "./consul-locks.ts";
import { jobWithFailover, writeAtPeer } from "./own-locks.ts";

/** Nobody else takes this lock. A request that finds a lock held succeeds, and would hide that all other requests fail. */
const freeLock = "free";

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

await Promise.all([repeat(1500, () => jobWithFailover(true)), keepAsking()]);
