/** The simulated clients that run a workload while faults are injected. Decides when they call, and which node they call. */
import type { Rng } from "../../core/base/rng.ts";
import type { Operation } from "../history/operation.ts";
import { randomOf } from "../protocol/random.ts";
import type { PlannedCall, Scenario } from "../scenario/scenario.ts";
import type { Session, Waits, Workload, WorkloadOptions } from "./workload.ts";

/** An operation, with the error and the redirect of its failure. */
export type Asked = Operation & { readonly error?: string; readonly redirect?: number };

/** What the clients need of a run. */
export interface Cluster extends Pick<Session, "ended" | "unique" | "sleep"> {
  nowMs(): number;
  call(call: Omit<PlannedCall, "atMs">): Waits<Asked>;
}

interface Habit {
  /** When the client turns to another node. */
  readonly moves: "never" | "on-failure" | "always";
  /** The share of its turns in which it reads. */
  readonly reads: number;
  readonly timeoutMs: number;
}

export const usualTimeoutMs = 1000;

/**
 * Clients that move find a new leader. The impatient ones go on while the others wait for a node that is cut off, and
 * the one that only reads is not held up by writes there. Those that stay go on using a deposed leader.
 */
const moving: readonly Habit[] = [
  { moves: "on-failure", reads: 0.3, timeoutMs: usualTimeoutMs },
  { moves: "always", reads: 0.4, timeoutMs: usualTimeoutMs },
  { moves: "on-failure", reads: 0.3, timeoutMs: 200 },
  { moves: "always", reads: 1, timeoutMs: 200 },
];
const staying: Habit = { moves: "never", reads: 0.5, timeoutMs: usualTimeoutMs };

/** Mean pauses, drawn anew every `tempoMs`. Short ones cause races; long ones keep later writes from hiding damage. */
const pausesMs = [40, 150, 150, 1500];
const tempoMs = 500;

/** The time from one burst of calls to the next in a stretched run (`stretchMs`), so that a longer run has no more calls. */
export function burstGapMs(stretchMs: number): number {
  return tempoMs * Math.max(1, Math.ceil(stretchMs / 8 / tempoMs));
}

/** Creates the clients, by name. Each is a generator that makes calls forever. */
export function clientsOf(
  workload: Workload,
  options: WorkloadOptions,
  cluster: Cluster,
  { nodes: { length: nodes }, stretchMs = 0 }: Scenario,
  root: Rng,
): Map<string, Waits> {
  const homes = randomOf(root.fork("homes")).sample([...Array(nodes).keys()], nodes);
  const tempo = randomOf(root.fork("tempo"));
  const means: number[] = [];
  const gapMs = burstGapMs(stretchMs);

  /** Waits between two calls. The rest of the wait is rescaled whenever the mean pause changes. */
  function* pause({ rng }: Session): Waits {
    for (let share = 2 * rng.unit(); share > 0; ) {
      const sinceBurstMs = cluster.nowMs() % gapMs;
      if (sinceBurstMs >= tempoMs) yield* cluster.sleep(gapMs - sinceBurstMs);
      const slot = Math.floor(cluster.nowMs() / tempoMs);
      const meanMs = options.pauseMs ?? (means[slot] ??= tempo.pick(pausesMs));
      const leftMs = (slot + 1) * tempoMs - cluster.nowMs();
      yield* cluster.sleep(Math.min(share * meanMs, leftMs));
      share -= leftMs / meanMs;
    }
  }

  /** Reads a write back at once where calls succeeded before. A deposed leader may serve reads for only a moment. */
  function* readBack({ ended, rng }: Session, client: string): Waits {
    const written = ended.at(-1);
    if (written?.outcome !== "ok" || rng.chance(0.3)) return;
    const request = workload.reads.find(({ key }) => key === written.key);
    const node = ended
      .slice(-50)
      .findLast((one) => one.outcome === "ok" && one.node !== written.node)?.node;
    if (request === undefined || typeof node !== "number") return;
    yield* cluster.call({ client, node, request, timeoutMs: options.timeoutMs ?? 200 });
  }

  function* run(client: string, index: number): Waits {
    const habit = moving[index % (moving.length + nodes)] ?? staying;
    const timeoutMs = options.timeoutMs ?? habit.timeoutMs;
    const rng = randomOf(root.fork(client));
    let preferred = homes[index % nodes] as number;
    const session: Session = {
      ...cluster,
      rng,
      // Occasionally sleeps longer than `stretchMs`, so that a lock is held for longer than the protocol's long timer.
      sleep: (ms) => cluster.sleep(stretchMs > 0 && rng.chance(0.03) ? ms + 1.5 * stretchMs : ms),
      *ask(request, node = preferred) {
        const asked = yield* cluster.call({ client, node, request, timeoutMs });
        if (habit.moves === "always" || (habit.moves === "on-failure" && asked.outcome !== "ok"))
          preferred = asked.redirect ?? rng.below(nodes);
        return asked;
      },
    };
    for (;;) {
      yield* pause(session);
      if (workload.reads.length > 0 && rng.chance(habit.reads))
        yield* session.ask(rng.pick(workload.reads));
      else {
        yield* workload.write(session);
        yield* readBack(session, client);
      }
    }
  }

  const length = options.clients ?? moving.length + Math.min(nodes, 5);
  return new Map(Array.from({ length }, (_, i) => [`c${i}`, run(`c${i}`, i)]));
}
