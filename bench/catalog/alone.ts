/** The parts that only Patina runs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { formatBytes, formatCount, median, percentile } from "../../runtime/cli/common/format.ts";
import { PatinaClient } from "../../runtime/client/client.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { cpuOf, cpuOfTree, memoryOf, useOf } from "../common/process-use.ts";
import { type Figure, ms, type Plan } from "./compared.ts";
import { PatinaFleet, serviceCount } from "./fleets.ts";

const watchers = 10_000;
const checkCount = 1000;

/** Wall and CPU time of some work. */
async function timed(cpu: () => number, work: () => Promise<unknown>): Promise<string> {
  const [beganMs, before] = [performance.now(), cpu()];
  await work();
  return `${ms(performance.now() - beganMs)}, CPU ${Math.round((cpu() - before) * 1000)} ms`;
}

export async function blocking(fleet: PatinaFleet): Promise<Figure[]> {
  const server = fleet.server(0);
  const cpu = () => cpuOfTree(server.pid);
  const paths: string[] = [];
  for (let s = 0; s < serviceCount; s++) {
    const path = `health/service/s${s}?passing`;
    paths.push(`${path}&wait=10m&index=${(await server.get(path)).index}`);
  }
  const bytesBefore = memoryOf(server.pid).pssBytes;
  const answers: Promise<void>[] = [];
  let woken = 0;
  const open = (path: string) =>
    new Promise<void>((sent, failed) => {
      const answer = server.get(path, sent).then(({ status, text }) => {
        if (status !== 200) throw new Error(`status ${status}: ${text}`);
        woken++;
      });
      answer.catch(failed);
      answers.push(answer);
    });
  const opening = await timed(cpu, async () => {
    while (answers.length < watchers) {
      await Promise.all(paths.map(open));
      // Waits for the node, so that its backlog of connections does not overflow.
      await server.get("status/leader");
    }
  });
  const bytes = memoryOf(server.pid).pssBytes - bytesBefore;
  const one = await timed(cpu, async () => {
    await server.put("agent/check/fail/service:s0-0");
    await Promise.all(answers.filter((_, i) => i % serviceCount === 0));
  });
  await sleep(200);
  const wokenByOne = woken;
  const all = await timed(cpu, async () => {
    await server.put("agent/maintenance?enable=true");
    await Promise.all(answers);
  });
  await server.put("agent/maintenance?enable=false");
  await server.put("agent/check/pass/service:s0-0");
  server.hangUp();
  const what = `${formatCount(watchers)} blocking queries`;
  return [
    [`${what}: opening them`, opening],
    [`${what}: memory of each`, formatBytes(Math.round(bytes / watchers))],
    [`${what}: one service changes, ${wokenByOne} wake`, one],
    [`${what}: all services change`, all],
  ];
}

export async function checks(fleet: PatinaFleet, { seconds }: Plan): Promise<Figure[]> {
  const server = fleet.server(0);
  const client = new PatinaClient({ address: fleet.cluster.node(0).api });
  const queries = {
    DNS: () => server.addresses("s1"),
    SQL: () => client.query("SELECT * FROM catalog_instances WHERE service = 's1'").all(),
  };
  const latencies = async (when: string): Promise<Figure[]> => {
    const figures: Figure[] = [];
    const [beganMs, before] = [performance.now(), cpuOfTree(server.pid)];
    for (const [name, query] of Object.entries(queries)) {
      const times: number[] = [];
      for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; ) {
        const sentMs = performance.now();
        await query();
        times.push(performance.now() - sentMs);
        await sleep(5);
      }
      const value = `${ms(median(times))}, ${ms(percentile(times, 0.99))}`;
      figures.push([`${when}: ${name} query, median and p99`, value]);
    }
    const part = ((cpuOfTree(server.pid) - before) * 1000) / (performance.now() - beganMs);
    return [...figures, [`${when}: CPU of the node`, `${Math.round(part * 100)} % of a core`]];
  };
  const script = fileURLToPath(new URL("../common/bare-server.ts", import.meta.url));
  const target = spawn(process.execPath, [script], { stdio: ["pipe", "pipe", "inherit"] });
  try {
    const port = Number(String((await once(target.stdout, "data"))[0]));
    for (let i = 0; i < 200; i++) await Promise.all([queries.DNS(), queries.SQL()]);
    const without = await latencies("no checks");
    const check = { HTTP: `http://127.0.0.1:${port}/`, Interval: "1s", Status: "passing" };
    const Checks = Array.from({ length: checkCount / 10 }, () => check);
    const names = Array.from({ length: 10 }, (_, i) => `checked${i}`);
    for (const Name of names) await server.put("agent/service/register", { Name, Checks });
    await sleep(2000);
    const busy = await latencies(`${formatCount(checkCount)} HTTP checks a second`);
    for (const name of names) await server.put(`agent/service/deregister/${name}`);
    return [...without, ...busy];
  } finally {
    target.kill();
    client.close();
  }
}

export async function killed(fleet: PatinaFleet): Promise<Figure[]> {
  const server = fleet.server(0);
  const isListed = async () => (await server.addresses("s1")).includes("127.1.1.3");
  await until("the third node's instance", isListed);
  const client = new PatinaClient({ address: fleet.cluster.node(0).api });
  let killedMs = 0;
  try {
    for await (const member of client.watchMembers()) {
      if (member === "ready") {
        await fleet.kill(2);
        killedMs = performance.now();
      } else if (member.name === "n2" && member.state === "down") break;
    }
    const downMs = performance.now();
    let stale = 0;
    // An empty answer is a failed query: the other nodes' instances remain.
    for (;;) {
      const addresses = await server.addresses("s1");
      if (addresses.length > 0 && !addresses.includes("127.1.1.3")) break;
      if (++stale > 10_000) throw new Error("the killed node's instance stays in DNS");
    }
    const outMs = performance.now() - downMs;
    return [
      ["killed node: until it is declared down", ms(downMs - killedMs)],
      ["killed node: from declared down to out of DNS", ms(outMs), "100 ms"],
      ["killed node: answers with its instances in that time", String(stale)],
    ];
  } finally {
    client.close();
  }
}

/** A thousand instances from number ?1 on, each with a check: a hundred on each machine, and ten of each service. */
const thousand = [
  "INSERT INTO catalog_nodes (name, address) SELECT 'm' || (i / 100), '127.2.0.1' FROM n WHERE i % 100 = 0",
  `INSERT INTO catalog_instances (node, id, service, tags, address, port)
   SELECT 'm' || (i / 100), 'i' || i, 's' || (i / 1000 * 100 + i % 100), '["v1"]', '127.3.0.' || (i / 100 % 10 + 1), 80 FROM n`,
  `INSERT INTO catalog_checks (node, id, instance, name, type, status)
   SELECT 'm' || (i / 100), 'service:i' || i, 'i' || i, 'check', 'http', 'passing' FROM n`,
].map(
  (sql) =>
    `WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1 + 999) ${sql}`,
);

/** One node of its own. The rows are written with SQL, since they stand for the registrations of a thousand machines. */
export async function scale({ dir }: Plan): Promise<Figure[]> {
  const fleet = await PatinaFleet.make(dir, 1);
  const server = fleet.server(0);
  const cpu = () => fleet.cpu();
  const figures: Figure[] = [];
  let count = 0;
  try {
    await fleet.start();
    for (const size of [0, 10_000, 100_000]) {
      const what = `${formatCount(size)} instances`;
      const hasAll = async () =>
        size === 0 || (await server.addresses(`s${size / 10 - 1}`)).length === 10;
      const more = formatCount(size - count);
      const writing = await timed(cpu, async () => {
        for (; count < size; count += 1000) {
          const { results } = await fleet.cluster
            .node(0)
            .transact(thousand.map((sql) => [sql, [count]]));
          const failed = results.find(({ error }) => error !== undefined);
          if (failed !== undefined) throw new Error(failed.error);
        }
        await until(what, hasAll, { everyMs: 20 });
      });
      if (size > 0) figures.push([`${what}: writing the last ${more}`, writing]);
      server.hangUp();
      await fleet.cluster.stop(0);
      const beganMs = performance.now();
      await fleet.start();
      await until(what, hasAll, { everyMs: 20 });
      const start = `${ms(performance.now() - beganMs)}, CPU ${Math.round(cpuOf(server.pid) * 1000)} ms`;
      const memory = [memoryOf(server.pid), useOf(server.pid)].map((use) =>
        formatBytes(use.pssBytes),
      );
      // As Prometheus and Traefik do after every change.
      const change = async (Port: number): Promise<void> => {
        await server.put("agent/service/register", { Name: "changing", Port });
        await server.get("catalog/services");
        await server.get("health/service/changing");
      };
      await change(0);
      const changes = await timed(cpu, async () => {
        for (let port = 1; port <= 50; port++) await change(port);
      });
      figures.push(
        [`${what}: restart (CPU of the main process)`, start],
        [`${what}: memory of the main process, and of all (PSS)`, memory.join(", ")],
        [`${what}: 50 changes, each with catalog/services`, changes],
      );
    }
    return figures;
  } finally {
    await fleet.dispose();
  }
}
