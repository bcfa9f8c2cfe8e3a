/** The simulator runs a module's files as Node.js would, once for each process, and its properties stay sighted. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { detectionWarnings } from "../../../../runtime/cli/sim/detection-text.ts";
import { ModuleTally } from "../../../../runtime/cli/sim/module-tally.ts";
import { testFolder } from "../../../support/folders.ts";
import { atMostOne, blindModules, electing } from "./blind-modules.ts";
import type { Requests } from "./driver.ts";
import { type Files, hardFiles } from "./hard-files.ts";

const driver = fork(join(import.meta.dirname, "driver.ts"), {
  execArgv: ["--expose-gc"],
  serialization: "advanced",
});
afterAll(() => void driver.kill());

async function ask<Name extends keyof Requests>(
  name: Name,
  ...given: Parameters<Requests[Name]>
): Promise<Awaited<ReturnType<Requests[Name]>>> {
  driver.send([name, ...given]);
  const [{ value, error }] = await once(driver, "message");
  if (error) throw error;
  return value;
}

/** @returns the path of the first file */
function write(files: Files): string {
  const folder = realpathSync(testFolder());
  mkdirSync(join(folder, "node_modules"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return join(folder, Object.keys(files)[0] as string);
}

describe("copies", () => {
  test.each(Object.entries(hardFiles))("each behaves as under Node.js: %s", async (_, files) => {
    const { native, copies } = await ask("compare", write(files));
    expect(native).toBeDefined();
    expect(copies).toEqual([native, native, native, native]);
  });

  test("a debugger stops at the user's line, and knows variables and imports by their names", async () => {
    const text = `import { sep } from "node:path";
      let n: number = 1;
      export default () => {
        n++;
        n++;
      };`;
    expect(await ask("debug", write({ "a.ts": text }), 5, "sep + n")).toEqual(["/2"]);
  });

  test("they are freed after their run", async () => {
    const top = "class Leader {} process.copies.push(new WeakRef(Leader));";
    const path = write(electing(top, "role = new Leader()", atMostOne("role instanceof Leader")));
    const { made, alive } = await ask("survivors", path, 25);
    expect(made).toBeGreaterThan(200);
    // Node.js keeps its own, and V8's caches a few more.
    expect(alive).toBeLessThan(made / 4);
  });

  test("a restarted node and a second run begin with new variables", async () => {
    const text = `let starts = 0, runs = 0;
      export default { protocol: () => ({ start() { starts++; }, state: () => starts }),
        always: { first: (_sim, { state }) => state === 1 }, metrics: { runs: () => ++runs } };`;
    const faults = [
      { kind: "crash", atMs: 100, node: 1 },
      { kind: "restart", atMs: 200, node: 1 },
    ];
    const result = await ask("simulate", write({ "a.mjs": text }), { faults });
    expect(result).toMatchObject({ violations: [], doublecheck: { equal: true } });
  });
});

describe("properties", () => {
  const found = [{ check: "always:one" }];

  test.each(Object.entries(blindModules))(
    "they find the violation, and warn on real nodes: %s",
    async (_, files) => {
      const path = write(files);
      expect((await ask("simulate", path)).violations).toMatchObject(found);
      expect(await ask("warnOfReal", path)).not.toEqual([]);
    },
  );

  test.each([
    ["a class", "class Leader {}", "new Leader()", "role instanceof Leader"],
    ["a symbol", "const leader = Symbol();", "leader", "role === leader"],
    ["a table", "const names = ['leader'];", "names[0]", "role === names[0]"],
    [
      "a factory",
      "const make = (n) => () => ++n, a = make(0), b = make(0);",
      "a()",
      "b() && role === 1",
    ],
  ])(
    "nodes keep their own variables beside %s that a property uses",
    async (_, top, role, isLeader) => {
      const files = electing(
        `${top} let n = 0;`,
        `if (++n === 1) role = ${role}`,
        atMostOne(isLeader),
      );
      const { violations, warnings } = await ask("simulate", write(files));
      expect(violations).toMatchObject(found);
      expect(warnings).toBeUndefined();
    },
  );

  test("only the file of a monitor is shared", async () => {
    const top = 'import { seen } from "./b.mjs"; let n = 0;';
    const files = electing(top, "if (++n === 1) seen.push(1)", "() => seen.length <= 1");
    expect(
      await ask("simulate", write({ ...files, "b.mjs": "export const seen = [];" })),
    ).toMatchObject({
      violations: found,
      warnings: [expect.stringContaining("variables of b.mjs, also")],
    });
  });

  test("an object that may be compared is only warned of if sharing would change the nodes", async () => {
    const files = electing(
      "const leader = {}; let n = 0;",
      "if (++n === 1) role = leader",
      atMostOne("role === leader"),
    );
    const { warnings } = await ask("simulate", write(files));
    expect(warnings).toEqual([expect.stringContaining("its own copy of leader")]);
  });

  test("a run does not pass if sharing a monitor's file has changed what the nodes do", async () => {
    const files = electing(
      "const seen = []; let n = 0;",
      "if (++n === 1) role = seen.push(1)",
      "() => seen.length <= 1",
    );
    const path = write(files);
    expect(await ask("simulate", path)).toMatchObject({
      violations: [],
      untested: { "shared-variables": expect.stringContaining("share n; move seen") },
    });
    const allowing = { expect: { allow: ["shared-variables"] } };
    expect((await ask("simulate", path, allowing)).untested).toBeUndefined();
  });

  test.each([
    ["is changed", "seen.push(1)"],
    ["stays empty", "if (leaders.size > 9) seen.push(1)"],
  ])("a correct module passes with a monitor that %s", async (_, lead) => {
    const files = electing(
      "const leaders = new Set(), seen = [];",
      `leaders.add(node.n); ${lead}`,
      "() => seen.length <= 3",
    );
    const { violations, untested } = await ask("simulate", write(files));
    expect([violations, untested]).toEqual([[], undefined]);
  });

  test("a check of each node's own variables raises no false alarm", async () => {
    const files = electing(
      "let n = 0; const faults = [];",
      "role = ++n; if (n > 1) faults.push(n)",
      "() => faults.length === 0",
    );
    expect(await ask("simulate", write(files))).toMatchObject({
      violations: [],
      warnings: [expect.stringContaining("its own copy of faults")],
    });
  });

  test("a CommonJS module may require patina/sim", async () => {
    const text = `const { defineModule } = require("patina/sim");
      module.exports = defineModule({ protocol: () => ({}), always: { one: () => false } });`;
    expect((await ask("simulate", write({ "a.cjs": text }))).violations).toMatchObject(found);
  });

  test("sharing does not hide what a workload finds", async () => {
    const text = `let last = 0; export default { workload: "unique-ids", metrics: { last: () => last },
      protocol: () => ({ request: (_data, reply) => reply(++last) }) };`;
    const { violations } = await ask("simulate", write({ "a.mjs": text }));
    expect(violations).toMatchObject([{ kind: "duplicate" }]);
  });

  test("real nodes warn of a flag that the simulated run never sets, but not of a constant", async () => {
    const files = electing(
      "let isBad = false; const limits = [9];",
      "if (node.n > limits[0]) isBad = true",
      "() => !isBad && limits[0] > 0",
    );
    expect(await ask("warnOfReal", write(files))).toEqual([expect.stringContaining("isBad")]);
  });
});

describe("detectors", () => {
  const outage = { durationMs: 15_000, faults: [{ kind: "crash", atMs: 1000, node: 2 }] };
  const heartbeat = {
    "a.mjs": `const heardMs = new Map();
      export default { detector: (node) => ({
        tickMs: 200,
        tick() {
          for (const peer of node.peers) {
            node.ping(peer);
            if (node.monotonicMs - heardMs.get(peer) > 2000) { node.suspect(peer); heardMs.delete(peer); }
          }
        },
        heard: (from) => void heardMs.set(from, node.monotonicMs),
        suspicionMs: () => 1000,
      }) };`,
  };

  test("the times to detection are the detector's timeouts", async () => {
    const { detection } = await ask("simulate", write(heartbeat), outage);
    expect(detection).toMatchObject({
      crashes: 1,
      missed: 0,
      falseDeaths: 0,
      knownToAll: { count: 1 },
    });
    expect(detection?.suspected.meanMs).toBeCloseTo(2000, -3);
    expect(detection?.declared.meanMs).toBeCloseTo(3000, -3);
  });

  test("deaths across a partition are not false", async () => {
    const faults = [
      {
        kind: "partition",
        atMs: 1000,
        groups: [
          [0, 1],
          [2, 3],
        ],
      },
    ];
    const { detection } = await ask("simulate", write(heartbeat), {
      nodes: 4,
      durationMs: 8000,
      faults,
    });
    expect(detection).toMatchObject({ crashes: 0, falseDeaths: 0, unreachableDeaths: 4 });
  });

  test("an idle detector misses what the built-in one finds, and a sweep adds that up", async () => {
    const path = write({ "a.mjs": "export default { detector: () => ({ tick() {} }) };" });
    const result = await ask("simulate", path, outage);
    const tally = new ModuleTally();
    tally.add(result);
    tally.add(result);
    const totals = tally.totals(false, 2);
    expect(totals.detection).toMatchObject({ missed: 2, longestMissedMs: 14_000 });
    expect(totals.builtInDetection?.declared.meanMs).toBe(result.builtInDetection?.declared.maxMs);
    expect(detectionWarnings(totals)).toEqual([expect.stringContaining("2 against 0")]);
  });

  test("suspicions that the members refute are counted", async () => {
    const text = `export default { detector: (node) => ({ suspicionMs: () => 0,
      tick() { for (const peer of node.peers) node.suspect(peer); } }) };`;
    const result = await ask("simulate", write({ "a.mjs": text }), { durationMs: 5000 });
    expect(result.detection?.falseSuspicions).toBeGreaterThan(5);
    expect(result.builtInDetection?.falseSuspicions).toBe(0);
  });

  test("a false death counts once, however many nodes believe it", async () => {
    const text = `let ticks = 0; export default { settings: { swim: { lastWordMs: 0 } }, detector: (node) => ({ suspicionMs: () => 0,
      tick() { if (++ticks === 2 && node.peers.every((peer) => peer > node.address)) node.suspect(node.peers[0]); } }) };`;
    expect(await ask("simulate", write({ "a.mjs": text }), { durationMs: 5000 })).toMatchObject({
      detection: { falseDeaths: 1 },
      builtInDetection: { falseDeaths: 0 },
    });
  });
});
