/** What live queries at one host cost, and how late they are, while checks change at another. */
import { setTimeout as sleep } from "node:timers/promises";
import { median, percentile } from "../../../runtime/cli/common/format.ts";
import { until } from "../../../runtime/lab/cluster/until.ts";
import { withBusyCores } from "../../common/busy-cores.ts";
import { cpuOfTreeAndEnded } from "../../common/process-use.ts";
import type { Churn, Delays } from "./churn.ts";
import { allRoutes, allRoutesByJoins } from "./fleet-catalog.ts";
import { Follower } from "./follower.ts";
import type { Plan } from "./plan.ts";
import type { Figure } from "./table.ts";

export type Figures = AsyncGenerator<Figure, void>;

export interface Host {
  readonly api: string;
  readonly pid: number;
}

export type LiveMeasure = (host: Host, churn: Churn, plan: Plan) => Figures;

/** An idle node uses a few hundredths of a core. */
const idleCores = 0.1;
const maxSettlingSeconds = 20;
/** The first changes run code that has not been compiled yet. */
const warmUpPart = 0.2;

/** Waits for the rows, and for the work that follows a start, which would count against the first measure. */
export async function settle(host: Host, { catalog }: Plan): Promise<void> {
  await until("the host to have all rows", () => catalog.isAt(host.api), {
    everyMs: 500,
    timeoutMs: 600_000,
  });
  for (let i = 0; i < maxSettlingSeconds; i++) {
    const { cores } = await coresDuring(host, () => sleep(1000));
    if (cores < idleCores) return;
  }
  process.stderr.write(`  the host is still busy after ${maxSettlingSeconds} s without writes\n`);
}

export async function* smallServices(host: Host, churn: Churn, plan: Plan): Figures {
  const { catalog, seconds, patienceSeconds } = plan;
  await churn.run(seconds * warmUpPart);
  const base = await coresDuring(host, () => churn.run(seconds));
  yield { row: "baseCores", value: base.cores };
  using follower = new Follower(catalog.smallServices);
  await follow(follower, host, churn, plan);
  const { cores, result } = await coresDuring(host, () =>
    churn.run(seconds, follower, patienceSeconds),
  );
  yield { row: "smallCores", value: cores - base.cores };
  // Few changes affect these services, and in a short run perhaps none.
  if (result.ms.length > 0) yield medianOf("smallMedian", result);
}

export async function* routesByView(host: Host, churn: Churn, plan: Plan): Figures {
  using follower = new Follower(allRoutes);
  await follow(follower, host, churn, plan);
  const time = (): Promise<Delays> => churn.run(plan.seconds, follower, plan.patienceSeconds);
  if (plan.measures.has("delay")) {
    const delays = await time();
    yield* [medianOf("routesMedian", delays), worstOf("routesWorst", delays)];
  }
  if (plan.measures.has("busy")) {
    const delays = await withBusyCores(time);
    yield* [medianOf("busyMedian", delays), worstOf("busyWorst", delays)];
  }
}

export async function* routesByJoins(host: Host, churn: Churn, plan: Plan): Figures {
  using follower = new Follower(allRoutesByJoins);
  await follow(follower, host, churn, plan);
  const delays = await churn.run(plan.seconds, follower, plan.patienceSeconds);
  yield* [medianOf("joinsMedian", delays), worstOf("joinsWorst", delays)];
}

async function follow(follower: Follower, host: Host, churn: Churn, plan: Plan): Promise<void> {
  await follower.subscribe(host.api);
  await churn.run(plan.seconds * warmUpPart, follower);
}

async function coresDuring<T>(
  { pid }: Host,
  work: () => Promise<T>,
): Promise<{ cores: number; result: T }> {
  const [beganMs, before] = [performance.now(), cpuOfTreeAndEnded(pid)];
  const result = await work();
  const cpuMs = (cpuOfTreeAndEnded(pid) - before) * 1000;
  return { cores: cpuMs / (performance.now() - beganMs), result };
}

function medianOf(row: Figure["row"], { ms, unheardMs }: Delays): Figure {
  const value = median(ms);
  // A longer wait could raise the median only through a change that is not yet above it.
  return { row, value, isLowerBound: unheardMs.some((waitedMs) => waitedMs <= value) };
}

function worstOf(row: Figure["row"], { ms, unheardMs }: Delays): Figure {
  return { row, value: percentile(ms, 1), isLowerBound: unheardMs.length > 0 };
}
