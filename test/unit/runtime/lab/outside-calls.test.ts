/** The clocks and random numbers that libraries use, answered from the run. */
import nodeCrypto from "node:crypto";
import { expect, test } from "vitest";
import {
  allowAwait,
  defineScenario,
  type FullProtocolNode,
  runScenario,
} from "../../../../packaging/exports/sim.ts";

// As libraries do when they are loaded.
const { now } = Date;
const getRandomValues = crypto.getRandomValues.bind(crypto);

const scenario = defineScenario({
  nodes: 2,
  durationMs: 1000,
  clocks: { skewMsMax: 5000, driftPpmMax: 0 },
  faults: [
    { kind: "crash", atMs: 100, node: 0, disk: "kept" },
    { kind: "restart", atMs: 200, node: 0 },
  ],
});

/** What `read` gives in each of three processes, after an `await`. */
async function seen(read: (node: FullProtocolNode) => unknown, seed = 1): Promise<unknown[]> {
  const values: unknown[] = [];
  const protocol = (node: FullProtocolNode) => ({
    start: () => node.sleep(10).then(() => values.push(read(node))),
  });
  await allowAwait(() => runScenario(scenario, { seed, use: { protocol } }));
  return values;
}

test.each<[string, () => unknown, RegExp]>([
  ["Math.random", () => Math.random(), /^0\.\d+$/],
  ["getRandomValues", () => getRandomValues(new Uint32Array(2)).join(), /^\d+,\d+$/],
  [
    "getRandomValues of node:crypto",
    () => nodeCrypto.getRandomValues(new Uint32Array(2)).join(),
    /^\d+,\d+$/,
  ],
  ["randomUUID", () => crypto.randomUUID(), /^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$/],
  ["randomBytes", () => nodeCrypto.randomBytes(8).toString("hex"), /^\w{16}$/],
  ["randomInt", () => nodeCrypto.randomInt(1e12, 2e12), /^1\d{12}$/],
  [
    "randomFillSync",
    () => nodeCrypto.randomFillSync(new Uint32Array(4), 1, 2).join(),
    /^0,\d+,\d+,0$/,
  ],
])(
  "%s repeats with the seed, and differs between processes, seeds and outside a run",
  async (_, draw, form) => {
    const first = await seen(draw);
    const others = [draw(), ...(await seen(draw, 2))];
    expect(await seen(draw)).toEqual(first);
    expect(new Set([...first, ...others, draw()]).size).toBe(8);
    expect(String(first[0])).toMatch(form);
  },
);

test("Date follows the node's clock, and the monotonic clocks virtual time", async () => {
  const offsets = await seen(({ wallMs }) =>
    [now(), new Date().getTime()].map((ms) => ms - Math.floor(wallMs)),
  );
  expect(offsets.flat()).toEqual([0, 0, 0, 0, 0, 0]);
  const [first] = await seen(() => [performance.now(), process.hrtime.bigint(), process.hrtime()]);
  expect(first).toEqual([10, 10_000_000n, [0, 10_000_000]]);
  expect(new Date(5).constructor).toBe(Date);
});
