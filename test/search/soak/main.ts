/** `npm run soak`: four searches on real nodes: all features together (`../nemesis`), faults under load, replaced hosts and a careless operator (`../hosts`). */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeMarks } from "../../../runtime/base/process/marks.ts";
import { whyNoNamespaces } from "../../support/chaos/namespaces.ts";
import { runCluster } from "../nemesis/nemesis.ts";
import type { OrderCheck } from "../order/order-check.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { runSoak, type SoakNetwork } from "./soak.ts";
import { runCareless } from "../hosts/careless.ts";
import { replaceHosts } from "../hosts/replace-hosts.ts";
import { lastRelease } from "../../../bench/common/releases.ts";

const usage =
  "usage: npm run soak -- [--minutes M] [--seed S] [--only features|faults|hosts|careless] [--from RELEASE] [--nodes N] [--sick] [--network none|proxies|namespaces] [--pause SECONDS] [--write-every MS]";
const { values } = scriptOptions(usage, {
  options: {
    minutes: { type: "string", default: "5" },
    seed: { type: "string", default: String(Date.now()) },
    from: { type: "string" },
    only: { type: "string" },
    nodes: { type: "string", default: "5" },
    sick: { type: "boolean", default: false },
    network: { type: "string", default: "proxies" },
    pause: { type: "string", default: "60" },
    "write-every": { type: "string", default: "5" },
  },
});
const [minutes, nodes, pause, writeEvery] = [
  Number(values.minutes),
  Number(values.nodes),
  Number(values.pause),
  Number(values["write-every"]),
];
const { network, only, seed, sick } = values;
if (![undefined, "features", "faults", "hosts", "careless"].includes(only))
  wrongUse("--only takes features, faults, hosts or careless", usage);
if (sick && (only ?? "faults") !== "faults") wrongUse("--sick applies only to faults", usage);
if (values.from !== undefined && (only ?? "hosts") !== "hosts")
  wrongUse("--from applies only to hosts", usage);
const from = values.from === undefined ? undefined : lastRelease;
if (from !== values.from) wrongUse(`--from takes ${lastRelease}`, usage);
if (!(minutes > 0) || !(nodes >= 2) || !(pause >= 0) || !(writeEvery >= 0) || !isNetwork(network)) {
  wrongUse("one of these is out of range, or no network", usage);
}
const why = network === "namespaces" ? whyNoNamespaces() : null;
if (why !== null) {
  process.stderr.write(`no namespaces: ${why}; take --network proxies\n`);
  process.exit(1);
}
const shareMs = (minutes * 60_000) / (only === undefined ? 4 : 1);
const dir = mkdtempSync(join(tmpdir(), "patina-soak-"));
const tell = (line: string): void => void process.stderr.write(`  ${line}\n`);
const say = (line: string): void => void process.stdout.write(`${line}\n`);

let isSound = true;
for (const [name, search] of Object.entries({
  features,
  faults: () => faults(network),
  hosts,
  careless,
}))
  if ((only ?? name) === name) isSound &&= await search();
if (isSound) rmSync(dir, { recursive: true });
else process.exitCode = 1;

/** One cluster after the other, until the time is over. */
async function features(): Promise<boolean> {
  say(`all features together for ${shareMs / 60_000} min, seed ${seed}`);
  const untilMs = performance.now() + shareMs;
  const marks = join(dir, "marks");
  writeFileSync(marks, "");
  const episodes: string[] = [];
  let acknowledged = 0;
  for (let i = 0; performance.now() < untilMs; i++) {
    const own = i === 0 ? seed : `${seed}.${i}`;
    const result = await runCluster({
      seed: own,
      dir: join(dir, `cluster-${i}`),
      untilMs,
      marks,
      tell,
    });
    if (result.wrong !== null) {
      say(
        `✗ ${result.wrong}\n  the same cluster again: npm run soak -- --only features --minutes 15 --seed ${own}`,
      );
      return false;
    }
    tell(orderText(result.order));
    episodes.push(...result.episodes);
    acknowledged += result.acknowledged;
  }
  const counts = [...Map.groupBy(episodes, String)].map(([name, all]) => `${all.length} × ${name}`);
  say(`${acknowledged} transactions acknowledged; ${counts.join(", ")}`);
  const reached = readFileSync(marks, "utf8").split("\n");
  const missed = nodeMarks.filter((mark) => !reached.includes(mark));
  say(`rare paths that no node took: ${missed.join("; ") || "none"}`);
  say("✓ After each episode every node showed the rows, the schema and the services of the model.");
  return true;
}

async function faults(network: SoakNetwork): Promise<boolean> {
  const where = `${nodes} nodes${sick ? " and a sick host" : ""}`;
  say(`faults on ${where} for ${shareMs / 60_000} min, network ${network}, seed ${seed}`);
  const result = await runSoak({
    seed,
    nodes,
    hasSickHost: sick,
    ms: shareMs,
    dir: join(dir, "faults"),
    network,
    writePauseMs: writeEvery,
    ...(pause === 0 ? {} : { longPauseMs: pause * 1000 }),
    tell,
  });
  const counts = Object.entries(result.faults).map(([kind, count]) => `${count} × ${kind}`);
  say(
    `${result.random.done} transactions of random SQL, ${result.random.refused} refused; ${result.acknowledged} writes acknowledged, ${result.retried} of them at a second try, ${result.refused} refused; ${result.agreed.answered} agreed requests answered, ${result.agreed.unknown} with unknown outcome; ${counts.join(", ")}`,
  );
  say(orderText(result.order));
  const again = `npm run soak -- --only faults --minutes ${shareMs / 60_000} --seed ${seed} --nodes ${nodes} --network ${network} --pause ${pause} --write-every ${writeEvery}${sick ? " --sick" : ""}`;
  say(
    result.wrong === null
      ? "✓ No node ended, every acknowledged write is on every node, all show equal tables and the living services, every row is sound, and the agreed keys are linearizable."
      : `✗ ${result.wrong}\n  the same faults again: ${again}`,
  );
  return result.wrong === null;
}

async function hosts(): Promise<boolean> {
  say(`hosts are replaced for ${shareMs / 60_000} min, seed ${seed}`);
  const result = await replaceHosts({ seed, ms: shareMs, dir: join(dir, "hosts"), from, tell });
  say(
    `${result.replaced} hosts replaced; ${result.acknowledged} writes acknowledged, ${result.refused} refused, ${result.unknown} with unknown outcome; ${result.locks} locks; ${result.purges} purges`,
  );
  say(orderText(result.order));
  const again = `npm run soak -- --only hosts --minutes ${shareMs / 60_000} --seed ${seed}${from ? ` --from ${from}` : ""}`;
  say(
    result.wrong === null
      ? "✓ No acknowledged write was lost, no deleted row came back, and fencing tokens rose."
      : `✗ ${result.wrong}\n  the same episodes again: ${again}`,
  );
  return result.wrong === null;
}

async function careless(): Promise<boolean> {
  say(`a careless operator for ${shareMs / 60_000} min, seed ${seed}`);
  const result = await runCareless({ seed, ms: shareMs, dir: join(dir, "careless"), tell });
  say(
    `${result.episodes} episodes; ${result.acknowledged} inserts acknowledged, ${result.wiped} of them wiped with their last disk, ${result.refused} refused; ${result.explained} times a host in trouble listed a problem`,
  );
  const again = `npm run soak -- --only careless --minutes ${shareMs / 60_000} --seed ${seed}`;
  say(
    result.wrong === null
      ? "✓ No row of a surviving disk was lost, hosts in trouble listed a problem, and healthy ones none."
      : `✗ ${result.wrong}\n  the same episodes again: ${again}`,
  );
  return result.wrong === null;
}

function orderText(counts: OrderCheck["counts"]): string {
  const { writes, queries, files, live, waits, minVersions, migrated } = counts;
  return `the order of ${writes} writes was judged by ${queries} queries, ${files} reads of files, ${live} live results, ${waits} waits and ${minVersions} reads of a version; migrations by ${migrated} reads`;
}

function isNetwork(text: string): text is SoakNetwork {
  return text === "none" || text === "proxies" || text === "namespaces";
}
