/** Unchanged programs under faults. They mostly wait for their TTLs, so all go through one trial together. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { testFolder } from "../../support/folders.ts";
import { needs, skipFor } from "../../support/needs.ts";
import { postgresPrograms } from "../postgres/frameworks/scratch-postgres.ts";
import { asUser, commands, type Contest, patroni, terraform } from "./contenders.ts";

const go = { cwd: join(import.meta.dirname, "go"), env: { ...process.env, GOPROXY: "off" } };
const succeeds = (program: string, ...args: string[]) => spawnSync(program, args, go).status === 0;
const needsGo = succeeds("go", "list", "-deps", ".")
  ? needs("flock")
  : skipFor("needs go, and the modules of locks/go/go.mod");
const hasPatroni =
  postgresPrograms !== null &&
  succeeds(...asUser, "python3", "-c", "import patroni, consul, psycopg");
const needsPatroni = skipFor(
  hasPatroni
    ? null
    : "needs PostgreSQL, python3 with patroni[consul] and psycopg, and as root unshare",
);

const consulLock = (n: number) =>
  commands(n, (address) =>
    `consul lock -http-addr ${address} -shell=false -n ${n} locks/cli${n}`.split(" "),
  );

function goClient(n: number): Contest {
  const program = join(testFolder(), "hold");
  execFileSync("go", ["build", "-buildvcs=false", "-o", program], go);
  return commands(n, (address) => [program, address, `locks/go${n}`, String(n)]);
}

const programs = [
  ["consul lock has one holder", needs("consul", "flock"), () => consulLock(1)],
  ["consul lock -n 2 has two holders", needs("consul", "flock"), () => consulLock(2)],
  ["the Go client's Lock has one holder", needsGo, () => goClient(1)],
  ["the Go client's Semaphore of 2 has two holders", needsGo, () => goClient(2)],
  ["Terraform's state has one writer", needs("terraform"), terraform],
  ["Patroni has one primary", needsPatroni, patroni],
] as const;

/** @returns for each program, what showed too many holders */
async function runTrial(): Promise<Map<string, string>> {
  const contests = programs.flatMap(([name, { skip }, make]) => (skip ? [] : { name, ...make() }));
  const network = await UdpNetwork.open(3, "locks");
  const { cluster, consul, leader } = await agreementCluster({ network });
  const address = (node: number) => new URL(consul(node)).host;
  const all = async (what: string, is: (contest: Contest) => boolean): Promise<void> => {
    const late = () =>
      contests.filter((one) => !is(one)).map(({ name, printed }) => `${name}: ${printed()}`);
    await expect.poll(late, { message: what, timeout: 150_000 }).toEqual([]);
  };
  const pause = async (node: number): Promise<void> => {
    cluster.node(node).poke("SIGSTOP");
    await sleep(2000);
    cluster.node(node).poke("SIGCONT");
    // Confirming a blocking read takes a second without faults.
    await sleep(2500);
  };
  const third = await leader();
  const [first, second] = [(third + 1) % 3, (third + 2) % 3];
  const cutOff = async (holder: number, successor: number): Promise<void> => {
    network.cut([[holder], [successor, third]]);
    await all("a successor", (one) => one.holds(address(successor)));
    network.heal();
  };

  await Promise.all(contests.map((one) => one.join(address(first))));
  await all("a holder", (one) => one.holds(address(first)));
  await Promise.all(contests.map((one) => one.join(address(second))));
  await all("a standby", (one) => one.isReady?.() ?? true);

  const killed = await leader();
  await cluster.stop(killed, "SIGKILL");
  await leader();
  await cluster.start(killed);
  for (const node of [first, second, third]) await pause(node);
  // The hardest cut is that of a leader, which could go on answering its holders by itself.
  for (let tries = 0; tries < 6 && (await leader()) !== first; tries++) await pause(await leader());
  const early = contests.filter((one) => one.neverStops && one.holds(address(second)));
  expect(early.map(({ name }) => name)).toEqual([]);
  await cutOff(first, second);
  await all("a standby", (one) => one.isReady?.() ?? true);
  await cutOff(second, first);
  await leader(second);

  expect(cluster.unexpectedExit).toBeNull();
  const found = new Map<string, string>();
  for (const { name, overlaps, printed } of contests) {
    const text = await overlaps();
    found.set(name, text && `${text}\n${printed()}`);
  }
  return found;
}

let trial: ReturnType<typeof runTrial> | undefined;

for (const [name, skip] of programs) {
  test(`${name} at a time, with the leader killed, voters paused and holders cut off`, {
    ...skip,
    timeout: 600_000,
  }, async () => {
    expect((await (trial ??= runTrial())).get(name)).toBe("");
  });
}
