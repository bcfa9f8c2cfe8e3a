/** One run of the search: whole simulated nodes with default settings, whose hosts are replaced again and again. */
import {
  commonTables,
  firstItem,
  serviceTables,
} from "../../../runtime/lab/whole/application/schema.ts";
import type { WholeCluster } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { openSimulation, within } from "../../support/whole-cluster.ts";
import { Application, ordersTable } from "./application.ts";
import { Findings } from "./findings.ts";
import { Fleet } from "./fleet.ts";
import { checkLevel, measure, type Sample, type Sizes } from "./sizes.ts";

export interface ChurnOptions {
  readonly seed: string;
  /** How many hosts run at a time. */
  readonly hosts: number;
  readonly replacements: number;
  readonly releases: number;
  /** How often the sizes are measured after the start. */
  readonly samples: number;
  /** The time that is skipped after each replacement. */
  readonly hoursBetween: number;
  readonly tell?: (line: string) => void;
  readonly sampled?: (replaced: number, sizes: Sizes) => void;
}

export interface ChurnResult {
  readonly findings: readonly string[];
  readonly counts: Application["counts"];
}

const tables = [...commonTables, ...serviceTables].filter((sql) =>
  /TABLE (items|roles|schema_migrations) /.test(sql),
);
const schema = [...tables, ordersTable].map((sql) => `${sql};\n`).join("");

export async function churn(options: ChurnOptions): Promise<ChurnResult> {
  const { cluster, run, close } = openSimulation({ seed: options.seed, schema });
  const findings = new Findings(options.tell ?? (() => {}));
  const application = new Application(findings, () => cluster.nowMs);
  for (let i = 0; i < options.hosts; i++) cluster.addHost(`host-${i}`);
  const limitMs = (options.replacements + 1) * (options.hoursBetween + 1) * 3_600_000;
  try {
    await run(() => replaceHosts(cluster, application, findings, options), limitMs);
  } catch (error) {
    findings.add("hosts", (error as Error).message);
  } finally {
    await close();
  }
  return { findings: findings.lines, counts: application.counts };
}

async function replaceHosts(
  cluster: WholeCluster,
  application: Application,
  findings: Findings,
  { seed, replacements, hoursBetween, ...options }: ChurnOptions,
): Promise<void> {
  const fleet = new Fleet(cluster, application, createRng(seed).fork("fleet"));
  const samples: Sample[] = [];
  const sample = async (): Promise<void> => {
    const sizes = await application.rest(() => measure(fleet.issuer));
    samples.push({ replaced: findings.replaced, days: cluster.nowMs / 86_400_000, sizes });
    options.sampled?.(findings.replaced, sizes);
  };
  /** Whether the last replacement has ended one of so many equal parts of the run. */
  const endsPart = (parts: number): boolean =>
    Math.floor((findings.replaced * parts) / replacements) >
    Math.floor(((findings.replaced - 1) * parts) / replacements);

  await cluster.found();
  (await fleet.issuer.write([firstItem], "?wait=all")).required();
  await fleet.begin();
  await application.awaitInserts();
  await sample();
  while (findings.replaced < replacements) {
    await fleet.replaceOne();
    findings.replaced++;
    await application.awaitInserts();
    if (endsPart(options.releases)) {
      await fleet.switchOneOff();
      const outcome = await application.release();
      options.tell?.(outcome);
      await fleet.switchOn();
      await fleet.restartIssuer();
    }
    await application.awaitTools();
    if (endsPart(options.samples)) await sample();
    if (hoursBetween > 0) await application.rest(() => fleet.skip(hoursBetween * 3_600_000));
  }
  await application.rest(async () => {
    if (!(await within(60_000, () => haveEqualRows(fleet.running))))
      findings.add("rows", "the running nodes end with different rows");
    for (const host of fleet.running) await application.checkEffects(host);
  });
  const unjudged = checkLevel(samples, findings);
  if (unjudged.length > 0)
    options.tell?.(`too few days have passed to judge: ${unjudged.join(", ")}`);
}

async function haveEqualRows(hosts: readonly WholeHost[]): Promise<boolean> {
  const statuses = await Promise.all(hosts.map((host) => host.status()));
  return new Set(statuses.map(({ db }) => db.state_hash)).size === 1;
}
