/** Runs an activity of whole nodes again and again, and cuts a host's power at its first sync, at its second, and so on. */
import type { WholeCluster } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, type ScriptOptions, sleep } from "../../support/whole-cluster.ts";

export interface Attempt {
  readonly hosts: readonly [WholeHost, WholeHost, WholeHost];
  readonly cluster: WholeCluster;
  /** Differs from one attempt to the next. */
  readonly n: number;
  /**
   * Cuts the host's power during the work, or at its end if it has too few syncs. The host is then on, with no process.
   * @returns the work's result; undefined if it was interrupted
   */
  readonly interrupt: <T>(host: WholeHost, work: () => Promise<T>) => Promise<T | undefined>;
}

export interface Activity extends ScriptOptions {
  /** Whether all attempts can be made on one cluster. */
  readonly isRepeatable?: boolean;
  /** Calls `interrupt` once. @throws if what it then finds is wrong */
  attempt(attempt: Attempt): Promise<void>;
}

export interface Instants {
  readonly seed: string;
  /** The numbers of the syncs, from 1; Infinity for the activity's end. By default each of its syncs, and then its end a few times. */
  readonly syncs?: readonly number[];
}

/** A power loss takes all that was not synced only every other time. */
const attemptsAtEnd = 4;

/** @returns the number of attempts @throws the first failure, with its instant */
export async function interruptAll(activity: Activity, { seed, syncs }: Instants): Promise<number> {
  let [n, ends] = [0, 0];
  const isOver = (): boolean => (syncs === undefined ? ends >= attemptsAtEnd : n >= syncs.length);
  const next = async (hosts: WholeHost[], cluster: WholeCluster): Promise<void> => {
    const sync = syncs?.[n] ?? (ends > 0 ? Infinity : n + 1);
    let instant = "before the power loss";
    const interrupt = async <T>(
      host: WholeHost,
      work: () => Promise<T>,
    ): Promise<T | undefined> => {
      const { result, isComplete } = await cutDuring(host, sync, work);
      if (isComplete) ends++;
      instant = isComplete ? "after a power loss at the end" : `after a power loss at sync ${sync}`;
      return result;
    };
    try {
      await activity.attempt({
        hosts: hosts as [WholeHost, WholeHost, WholeHost],
        cluster,
        n: n++,
        interrupt,
      });
    } catch (cause) {
      throw new Error(`${instant}: ${(cause as Error).message}`, { cause });
    }
  };
  while (!isOver()) {
    await onWholeNodes(
      { ...activity, seed: `${seed}/${n}`, limitMs: 36_000_000 },
      async (hosts, cluster) => {
        do await next(hosts, cluster);
        while (activity.isRepeatable === true && !isOver());
      },
    );
  }
  return n;
}

async function cutDuring<T>(
  { machine }: WholeHost,
  sync: number,
  work: () => Promise<T>,
): Promise<{ result: T | undefined; isComplete: boolean }> {
  let seen = 0;
  machine.disk.beforeSync = () => {
    if (++seen === sync) machine.powerOff();
  };
  const whenOff = async (): Promise<undefined> => {
    while (machine.isOn) await sleep(100);
  };
  const done = work().catch((error: unknown) => {
    if (machine.isOn) throw error;
    return undefined;
  });
  const result = await Promise.race([done, whenOff()]);
  const isComplete = machine.isOn;
  machine.disk.beforeSync = null;
  machine.powerOff();
  await sleep(1000);
  machine.powerOn();
  return { result, isComplete };
}
