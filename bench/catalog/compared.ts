/** The parts that Patina and Consul both run. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { formatCount, median, percentile } from "../../runtime/cli/common/format.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { cpuOfTree, threadsOf } from "../common/process-use.ts";
import { type Fleet, serviceCount } from "./fleets.ts";

export type Figure = readonly [label: string, value: string, aim?: string];

export interface Plan {
  readonly seconds: number;
  /** A folder that is removed afterwards. */
  readonly dir: string;
}

export const ms = (value: number): string => `${value.toFixed(value < 100 ? 1 : 0)} ms`;

const run = promisify(execFile);
const names = Array.from({ length: serviceCount }, (_, s) => `s${s}`);

/** @param load runs for that many seconds, and returns the number of answers */
async function rate(
  what: string,
  fleet: Fleet,
  seconds: number,
  load: (seconds: number) => Promise<number>,
): Promise<Figure[]> {
  // A warm-up, for JIT compilation.
  await load(seconds);
  const { pid } = fleet.server(0);
  const before = cpuOfTree(pid);
  const answers = await load(seconds);
  const cpuUs = ((cpuOfTree(pid) - before) * 1e6) / answers;
  return [
    [`${what}: answers a second`, formatCount(Math.round(answers / seconds)), "3 × Consul"],
    [`${what}: CPU of each`, `${cpuUs.toFixed(0)} µs`],
  ];
}

export async function dns(fleet: Fleet, { seconds, dir }: Plan): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const type of ["A", "SRV"]) {
    const file = join(dir, "queries.txt");
    writeFileSync(file, names.map((name) => `${name}.service.consul ${type}\n`).join(""));
    const load = async (limit: number): Promise<number> => {
      const words = `-s 127.0.0.1 -p ${fleet.server(0).dnsPort} -e -q 32 -l ${limit} -d`;
      const { stdout } = await run("dnsperf", [...words.split(" "), file]);
      const [, answers] = /Response codes:\s+NOERROR (\d+) \(100/.exec(stdout) ?? [];
      if (answers === undefined) throw new Error(`some queries failed:\n${stdout}`);
      return Number(answers);
    };
    figures.push(...(await rate(`DNS, 10 ${type} records`, fleet, seconds, load)));
  }
  return figures;
}

export function health(fleet: Fleet, { seconds, dir }: Plan): Promise<Figure[]> {
  const file = join(dir, "health.lua");
  const path = `"/v1/health/service/s" .. math.random(0, ${serviceCount - 1}) .. "?passing"`;
  writeFileSync(file, `function request() return wrk.format("GET", ${path}) end`);
  return rate("health/service", fleet, seconds, async (limit) => {
    const url = `http://127.0.0.1:${fleet.server(0).httpPort}`;
    const { stdout } = await run("wrk", ["-t1", "-c32", `-d${limit}s`, "-s", file, url]);
    if (stdout.includes("Non-2xx")) throw new Error(`some requests failed:\n${stdout}`);
    return Number(/(\d+) requests in/.exec(stdout)?.[1]);
  });
}

/** From the start of a registration at one server to the answer of a blocking query at another. */
export async function watch(fleet: Fleet, { seconds }: Plan): Promise<Figure[]> {
  const [watcher, writer] = [fleet.server(0), fleet.server(1)];
  const times: number[] = [];
  const count = 40 * seconds;
  let before = cpuByKindOfThread(fleet);
  let { index } = await watcher.get("health/service/watched");
  for (let port = 1; port <= 2 * count; port++) {
    // The first half is a warm-up.
    if (port === count + 1) [before, times.length] = [cpuByKindOfThread(fleet), 0];
    const seen = (async () => {
      for (;;) {
        const reply = await watcher.get(`health/service/watched?index=${index}&wait=10s`);
        index = reply.index;
        if (reply.text.includes(`"Port":${port},`)) return performance.now();
      }
    })();
    await sleep(10);
    const beganMs = performance.now();
    const written = writer.put("agent/service/register", { Name: "watched", Port: port });
    times.push((await Promise.all([seen, written]))[0] - beganMs);
  }
  const now = cpuByKindOfThread(fleet);
  const each = (kind: keyof ThreadKinds) => ms((now[kind] - before[kind]) / times.length);
  const what = "a registration reaches a watcher elsewhere";
  return [
    [`${what}: median`, ms(median(times)), "half of Consul"],
    [`${what}: p90`, ms(percentile(times, 0.9))],
    [`${what}: CPU of all three`, each("all")],
    ["  in their main threads", each("main")],
    ["  in other threads of their main processes", each("other")],
    ["  in their child processes", each("children")],
  ];
}

type ThreadKinds = Record<"all" | "main" | "other" | "children", number>;

/** Milliseconds of CPU that the servers' living threads have used so far. */
function cpuByKindOfThread(fleet: Fleet): ThreadKinds {
  const used = { all: 0, main: 0, other: 0, children: 0 };
  for (const { pid } of fleet.servers) {
    for (const [path, { cpuMs }] of threadsOf([pid])) {
      used.all += cpuMs;
      if (path === `/proc/${pid}/task/${pid}`) used.main += cpuMs;
      else if (path.startsWith(`/proc/${pid}/`)) used.other += cpuMs;
      else used.children += cpuMs;
    }
  }
  return used;
}

export async function twoDown(fleet: Fleet): Promise<Figure[]> {
  await Promise.all([fleet.kill(1), fleet.kill(2)]);
  const last = fleet.server(0);
  const listed = async (path: string, text: string) => (await last.get(path)).text.includes(text);
  const tasks: Readonly<Record<string, () => Promise<unknown>>> = {
    "a registration is in DNS and health/service": async () => {
      await last.put("agent/service/register", { Name: "late" });
      await until("DNS", async () => (await last.addresses("late")).length > 0, {
        timeoutMs: 10_000,
      });
      await until("the API", () => listed("health/service/late", '"late"'), { timeoutMs: 10_000 });
    },
    "a failed check leaves the answers": async () => {
      await last.put("agent/check/fail/service:s0-0");
      await until("the API", () => listed("health/state/critical", '"s0-0"'), {
        timeoutMs: 10_000,
      });
    },
    "a key is written and read": async () => {
      await last.put("kv/late", "written");
      await until("the key", () => listed("kv/late?raw", "written"), { timeoutMs: 10_000 });
    },
  };
  const beganMs = performance.now();
  return await Promise.all(
    Object.entries(tasks).map(async ([what, task]): Promise<Figure> => {
      const done = task().then(
        () => ms(performance.now() - beganMs),
        () => "fails",
      );
      const late = sleep(10_000, "fails", { ref: false });
      return [`two of three down: ${what}`, await Promise.race([done, late]), "works"];
    }),
  );
}
