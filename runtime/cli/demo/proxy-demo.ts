/** `patina demo --proxy`: sends requests through proxies (`experiments/examples/proxy`) while instances, hosts and regions fail. */
import { basename, join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { programFolder } from "../../base/program-folder.ts";
import { until } from "../../lab/cluster/until.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatDuration } from "../common/format.ts";
import { padded } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { demoError, prepareFolder } from "./demo-folder.ts";
import { type Edge, ProxyRegions, regions, roundTripMs } from "./proxy-regions.ts";
import { programName } from "./program-name.ts";

interface Step {
  readonly title: string;
  readonly act: (world: ProxyRegions) => unknown;
  /** The routes that each proxy should come to have, nearest first. */
  readonly routes: readonly string[];
  /** Whether the witness should come to report a stalled member. If absent, it is not asked. */
  readonly isStalled?: boolean;
}

type Wait = (
  what: string,
  holds: () => boolean | Promise<boolean>,
  everyMs?: number,
) => Promise<void>;

/** The node that is asked whether it sees a stalled member (one that answers, but cannot write to its database). */
const witness = "oregon";

const firstRoutes = [
  "london-1 virginia-1 oregon-1",
  "virginia-1 oregon-1 london-1",
  "oregon-1 virginia-1 london-1",
];
const lastRoutes = ["london-2 oregon-1", "oregon-1 london-2", "oregon-1 london-2"];
const steps: readonly Step[] = [
  { title: "Every region has a healthy instance", act: () => {}, routes: firstRoutes },
  {
    title: "The instance london-1 dies",
    act: (world) => world.kill("london-1"),
    routes: ["virginia-1 oregon-1", "virginia-1 oregon-1", "oregon-1 virginia-1"],
  },
  {
    title: "Virginia is cut off from the other regions",
    act: (world) => world.cutOff("virginia"),
    routes: ["oregon-1", "virginia-1", "oregon-1"],
  },
  {
    title: "A new instance, london-2, is deployed while Virginia is cut off",
    act: (world) => world.deploy("london", "london-2"),
    routes: ["london-2 oregon-1", "virginia-1", "oregon-1 london-2"],
  },
  {
    title: "The cut is healed",
    act: (world) => world.cutOff(null),
    routes: firstRoutes.map((routes) => routes.replace("london-1", "london-2")),
  },
  {
    title: "The whole host of virginia-1 dies",
    act: (world) => world.killHost("virginia-b", "virginia-1"),
    routes: lastRoutes,
  },
  {
    title: "London's host can no longer store: another program locks its database",
    act: (world) => {
      world.lockDatabase("london");
      // A node notices only when it has something to store, and this cluster is otherwise idle.
      return world.register("virginia", { name: "worker" });
    },
    routes: lastRoutes,
    isStalled: true,
  },
  {
    title: "The instance london-2 dies while its host cannot store",
    act: (world) => world.kill("london-2"),
    routes: ["oregon-1", "oregon-1", "oregon-1"],
    isStalled: true,
  },
  {
    title: "The lock is released, and a new instance, london-3, is deployed",
    act: (world) => {
      world.unlockDatabase();
      return world.deploy("london", "london-3");
    },
    routes: lastRoutes.map((routes) => routes.replace("london-2", "london-3")),
    isStalled: false,
  },
];

const requestsPerSec = 20;
const postEvery = 10;
/** A step goes on for this many requests after the last proxy knows, to show the new routes in use. */
const lastRequests = 10;
/** The witness is polled less often than the routes, which are in memory, because each poll of it is an HTTP request. */
const askEveryMs = 100;

/** What one proxy did during one step. */
interface Tally {
  readonly proxy: string;
  /** From the event until the proxy's routes were right; null if they were right before. */
  knewMs: number | null;
  /** The number of requests that each instance answered. */
  readonly answered: Record<string, number>;
  sent: number;
  failed: number;
}

export async function proxyDemo(
  flags: { readonly dir: string; readonly once?: true; readonly json?: true },
  terminal: Terminal,
  interrupted: Promise<null>,
): Promise<ExitCode> {
  const dir = join(flags.dir, "proxy");
  prepareFolder(dir);
  const print = (text: string) => flags.json ?? terminal.print(text);
  const world = await ProxyRegions.create(dir);
  let isInterrupted = false;
  void interrupted.then(() => (isInterrupted = true));
  const wait: Wait = (what, holds, everyMs = 5) =>
    until(
      what,
      () => {
        if (isInterrupted || world.failure !== null)
          throw new CliError(exitCodes.failure, `${world.failure}; the logs are in ${dir}`);
        return holds();
      },
      { everyMs },
    );
  try {
    print(introduction);
    terminal.progress("starting four nodes…");
    await world.start();
    await Promise.all(
      regions.map((region) =>
        world.deploy(region === "virginia" ? "virginia-b" : region, `${region}-1`),
      ),
    );
    terminal.progress("measuring round trips…");
    const isRanked = ({ proxy }: Edge) => proxy.routes.every(({ rank }, i) => rank === i);
    await wait("the proxies' routes", () =>
      world.edges.every((edge, i) => isRanked(edge) && routesOf(edge) === firstRoutes[i]),
    );
    const results = [];
    for (const step of steps) {
      print(`\n${terminal.paint("bold", step.title)}`);
      terminal.progress("  sending requests…");
      const { proxies, stall } = await play(world, step, wait);
      print(terminal.paint("dim", line("proxy in", "knew after", "failed", "answered by")));
      for (const tally of proxies) print(tallyLine(tally));
      if (stall !== undefined) print(`  ${witness} reports: ${stall ?? "no member is stalled"}`);
      results.push({ title: step.title, proxies, stall });
    }
    if (flags.json) terminal.print(JSON.stringify({ steps: results }));
    print(summary(results.flatMap(({ proxies }) => proxies)));
    if (flags.once) return exitCodes.ok;
    const { url, api } = world.edges[0] as Edge;
    print(`  try   curl ${url}
  ask   ${programName} query --api-addr ${new URL(api).host} "SELECT * FROM catalog_distances"
  look  ${api}/ui/\n\nThe nodes and proxies run until you press Ctrl-C.`);
    await interrupted;
  } catch (error) {
    if (!isInterrupted) throw demoError(error, dir);
  } finally {
    terminal.clearProgress();
    await world.stop();
  }
  return exitCodes.ok;
}

const routesOf = ({ proxy }: Edge): string => proxy.routes.map(({ id }) => id).join(" ");

async function play(
  world: ProxyRegions,
  step: Step,
  wait: Wait,
): Promise<{ proxies: Tally[]; stall: string | null | undefined }> {
  const watched = world.edges.map((edge, i) => {
    const tally: Tally = { proxy: edge.region, knewMs: null, answered: {}, sent: 0, failed: 0 };
    return { url: edge.url, tally, knows: () => routesOf(edge) === step.routes[i] };
  });
  const requests: Promise<void>[] = [];
  const sendAll = () => requests.push(...watched.map(({ url, tally }) => send(url, tally)));
  const startMs = performance.now();
  const learning = watched.map(async ({ tally, knows }) => {
    if (knows()) return;
    await wait("the proxies' routes", knows);
    tally.knewMs = performance.now() - startMs;
  });
  const timer = setInterval(sendAll, 1000 / requestsPerSec);
  let stall: string | null | undefined;
  const isReported = async () => {
    stall = await world.stallSeenBy(witness);
    return (stall !== null) === step.isStalled;
  };
  try {
    await Promise.all([Promise.try(step.act, world), ...learning]);
    if (step.isStalled !== undefined)
      await wait(`the report of ${witness}`, isReported, askEveryMs);
  } finally {
    clearInterval(timer);
  }
  for (let i = 0; i < lastRequests; i++) await sleep(1000 / requestsPerSec).then(sendAll);
  await Promise.all(requests);
  return { proxies: watched.map(({ tally }) => tally), stall };
}

async function send(url: string, tally: Tally): Promise<void> {
  try {
    const answer = await fetch(url, { method: ++tally.sent % postEvery === 0 ? "POST" : "GET" });
    const id = (await answer.text()).trim();
    if (answer.ok) tally.answered[id] = (tally.answered[id] ?? 0) + 1;
    else tally.failed++;
  } catch {
    tally.failed++;
  }
}

const introduction = `Three regions on this machine, each with real nodes, a proxy and a web service:

  london ── ${roundTripMs(0, 1)} ms ── virginia ── ${roundTripMs(1, 2)} ms ── oregon      (round trips)

Each proxy follows one live query on its own node, and routes to the nearest
healthy instance. It gets ${requestsPerSec} requests a second, 1 in ${postEvery} a POST. Until it knows
of a failure, it tries the next instance; a POST that was already sent fails.
Health checks run every second. Failure detection has its default settings.`;

const line = (...cells: string[]): string =>
  `  ${padded(cells, [8, 10, 9], ["left", "right", "right"]).join("   ")}`;

function tallyLine({ proxy, knewMs, answered, sent, failed }: Tally): string {
  const instances = Object.entries(answered).map(([id, count]) => `${id} (${count})`);
  const knew = knewMs === null ? "no change" : formatDuration(knewMs);
  return line(proxy, knew, `${failed} of ${sent}`, instances.join(", "));
}

function summary(tallies: readonly Tally[]): string {
  const sum = (key: "sent" | "failed") => tallies.reduce((n, tally) => n + tally[key], 0);
  const root = join(programFolder, basename(programFolder) === "dist" ? ".." : ".");
  return `\n${sum("failed")} of ${sum("sent")} requests failed.\n
  read  ${relative(".", join(root, "experiments/examples/proxy/proxy.ts"))}`;
}
