/** Generated histories on a real Consul and a real node. For more and new ones: `npm run search:consul`. */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { expect, test, vi } from "vitest";
import { Draw } from "../../../sim/random-schema/draw.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { deep } from "../../depth.ts";
import { needs } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { type Answered, consulAt } from "../../support/small-consul.ts";
import { comparable } from "./comparable.ts";
import { drawHistory, shortTtlMs, type Step } from "./history.ts";
import { freeAddress, realConsul } from "./programs.ts";

type System = Awaited<ReturnType<typeof realConsul>>;
type Answers = ReadonlyMap<string, Answered>;
type Both = readonly [consul: Answers, patina: Answers];

const paths =
  `catalog/services health/state/any health/service/web health/service/db health/service/web?passing
  catalog/service/web?tag=v1 health/node/n0 catalog/node/n0 catalog/nodes
  kv/?keys kv/?recurse kv/a agent/services agent/checks`.split(/\s+/);
const ofInstances = /(service|catalog)\/(de)?register/;
/** Clients watch these paths to learn of these requests. Consul's indexes also move with unrelated rows. */
const watched: Readonly<Record<string, RegExp>> = {
  "catalog/services": ofInstances,
  "health/state/any": ofInstances,
  "kv/?keys": /kv/,
};

async function realNode(): Promise<System> {
  const address = await freeAddress();
  const settings = { "catalog.http_addr": address };
  const cluster = await plannedCluster({ nodes: 1, plaintext: true, settings });
  const start = async () => void (await cluster.start(0));
  await start();
  return {
    ...consulAt(address),
    start,
    stop: async (signal) => void (await cluster.node(0).end(signal)),
  };
}

/** Avoids two differences in what a restart keeps. */
async function prepareStop({ get, put }: System): Promise<void> {
  // Consul's agent would take outdated tags from its server, while that replays its log.
  const services = Object.values<Record<string, unknown>>((await get("agent/services")).json);
  for (const { Service: Name, EnableTagOverride, ...rest } of services)
    if (EnableTagOverride) await put("agent/service/register", { Name, ...rest });
  // Consul keeps only a heartbeat's status, and Patina also that of a registration.
  const checks = Object.entries<{ Status: string }>((await get("agent/checks")).json);
  for (const [id, { Status }] of checks) await put(`agent/check/update/${id}`, { Status });
}

/** @returns which requests succeeded, and the first status of a check that expired while the node was down */
async function take(system: System, { requests, signal, expires }: Step): Promise<unknown[]> {
  const seen: unknown[] = [];
  for (const [line, body] of requests)
    seen.push((await system.send(...(line.split(" ") as [string, string]), body)).status === 200);
  const status = async (): Promise<string> =>
    (await system.get("agent/checks")).json[`${expires}`]?.Status;
  if (signal !== undefined) {
    await prepareStop(system);
    await system.stop(signal);
    if (expires !== undefined) await sleep(shortTtlMs + 1000);
    await system.start();
    seen.push(await status());
  } else if (expires !== undefined) await expect.poll(status).toBe("critical");
  return seen;
}

async function readAll({ get }: System): Promise<Answers> {
  return new Map(await Promise.all(paths.map(async (path) => [path, await get(path)] as const)));
}

/** Both pass a check's output on later than its status, each at its own time. Consul's checks keep their instance's former tags and name. */
const bodies = (answers: Answers) =>
  Object.fromEntries(
    [...answers].map(([path, one]) => [
      path,
      comparable(one, "Output", "ServiceTags", "ServiceName"),
    ]),
  );

const moveOf = (path: string, before: Answers, now: Answers): number =>
  Math.sign(now.get(path)!.index - before.get(path)!.index);

/** How Patina's index may move: 1 is up, 0 is not at all. */
function allowedMoves(path: string, step: Step, before: Both, now: Both): number[] {
  if (now[1].get(path)!.text !== before[1].get(path)!.text) return [1];
  if (step.expires !== undefined) return [0, 1];
  // Consul writes a check again that is registered unchanged.
  if (isDeepStrictEqual(bodies(before[0]), bodies(now[0]))) return [0];
  const isWatched = step.requests.some(([line]) => watched[path]?.test(line));
  if (isWatched && moveOf(path, before[0], now[0]) === 1) return [1];
  // Lists of checks follow their instances here, and in Consul only if the request names the check.
  return /^health\/(state|node)/.test(path) ? [0, 1] : [0];
}

const { PATINA_TEST_SEED: given, PATINA_TEST_DEPTH: depth } = process.env;
const seeds = given
  ? [given]
  : Array.from({ length: deep(1) }, (_, i) => `${depth ? Date.now() : "h"}.${i}`);

test.for(seeds)(
  "Consul and Patina give the same answers and move the same indexes (PATINA_TEST_SEED=%s)",
  { ...needs("consul"), timeout: 600_000 },
  async (seed) => {
    const [consul, patina] = [await realConsul(), await realNode()];
    const readBoth = () => Promise.all([readAll(consul), readAll(patina)]);
    let now = await readBoth();
    let history = "";
    for (const step of drawHistory(new Draw(createRng(seed)), 100)) {
      history += `\n${JSON.stringify(step)}`;
      const taken = [take(consul, step), take(patina, step)];
      // A program that started after a failure would be left to the next test.
      await Promise.allSettled(taken);
      const [expected, seen] = await Promise.all(taken);
      expect(seen, history).toEqual(expected);
      const before = now;
      // Consul's agent passes its changes on to the catalog a little later.
      await vi.waitFor(
        async () => {
          now = await readBoth();
          expect(bodies(now[1]), history).toEqual(bodies(now[0]));
        },
        { timeout: 60_000, interval: 200 },
      );
      for (const path of paths.filter((one) => !one.startsWith("agent/"))) {
        const allowed = step.signal ? [1] : allowedMoves(path, step, before, now);
        expect(moveOf(path, before[1], now[1]), `${history}\nindex of ${path}`).toBeOneOf(allowed);
      }
    }
  },
);
