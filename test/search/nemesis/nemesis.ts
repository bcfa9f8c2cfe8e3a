/**
 * A nemesis that draws from all features together, on five real nodes in two regions. Each cluster lives for some
 * episodes: signed or not, with the usual thresholds or small ones, and new or upgraded from a release. After each
 * episode every node must show exactly what the model has, and list the living service instances. The history of
 * locks and agreed keys must be linearizable, and no node may show another's writes out of order.
 */
import { readFileSync, rmSync } from "node:fs";
import { marksVariable } from "../../../runtime/base/process/marks.ts";
import {
  drawThresholds,
  thresholdsVariable,
  usualThresholds,
} from "../../../runtime/base/process/thresholds.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { lastRelease, type Release, unpackRelease } from "../../../bench/common/releases.ts";
import type { OrderCheck } from "../order/order-check.ts";
import { AgreedLoad, agreedPrefix } from "../soak/agreed-load.ts";
import { Application } from "./application.ts";
import { type Episode, episodes, type Stage } from "./episodes.ts";
import { Fleet } from "./fleet.ts";
import { Services } from "./services.ts";
import { schemaFile } from "./tables.ts";

export interface ClusterRun {
  readonly seed: string;
  /** Is made, and removed when all went well. */
  readonly dir: string;
  /** No episode begins after this time, by `performance.now()`. */
  readonly untilMs: number;
  /** The file in which nodes list the rare paths that they took. */
  readonly marks?: string;
  /** Drawn from the seed if left out. */
  readonly episodes?: readonly Episode[];
  readonly tell: (line: string) => void;
}

export interface ClusterResult {
  readonly acknowledged: number;
  readonly episodes: readonly string[];
  readonly order: OrderCheck["counts"];
  /** Null when all is well. */
  readonly wrong: string | null;
}

const regions = ["east", "east", "east", "west", "west"];
const episodesOfCluster = 16;
const weights: Record<Episode, number> = {
  writes: 1,
  crash: 2,
  collection: 3,
  "schema change": 6,
  undo: 4,
  downtime: 3,
  partition: 2,
  "left behind": 2,
  backup: 3,
  restore: 3,
  reseed: 1,
};

export async function runCluster(run: ClusterRun): Promise<ClusterResult> {
  const { seed, dir, tell } = run;
  const draw = new Draw(createRng(seed));
  const [signed, small] = [draw.chance(50), draw.chance(60)];
  const release = draw.chance(50) ? null : lastRelease;
  const traits = [signed ? "signed" : "unsigned", `${small ? "small" : "usual"} thresholds`];
  tell(`cluster ${seed}: ${traits.join(", ")}, ${release === null ? "new" : `from ${release}`}`);
  const rng = createRng(`${seed} thresholds`);
  // Nodes whose windows differ pause after each, and a release has the usual one.
  const { snapshotWindowBytes } = release === null ? drawThresholds(rng) : usualThresholds;
  const env = (): NodeJS.ProcessEnv => ({
    [marksVariable]: run.marks,
    [thresholdsVariable]: JSON.stringify(
      small ? { ...drawThresholds(rng), snapshotWindowBytes } : {},
    ),
  });
  const fleet = await Fleet.create({ dir, seed, regions, signed, env });
  const app = new Application(fleet, draw, regions, tell);
  app.services = new Services(fleet, seed, tell);
  const stage: Stage = { fleet, app, draw, regions, backups: [], reseedId: null, tell };
  const lots = Object.entries(weights).flatMap(([name, n]) =>
    Array<Episode>(n).fill(name as Episode),
  );
  const planned = run.episodes ?? Array.from({ length: episodesOfCluster }, () => draw.one(lots));
  const done: string[] = [];
  let wrong: string | null = null;
  try {
    if (await begin(stage, release)) done.push(`upgrade from ${release}`);
    let agreed: AgreedLoad | null = await beginAgreement(fleet, seed);
    for (const episode of planned) {
      if (performance.now() > run.untilMs) break;
      tell(episode);
      // A reseed makes the group void.
      if (episode === "reseed") agreed = null;
      // Seldom, because nodes meet only when the mirror is at rest.
      agreed?.start(1000);
      await episodes[episode](stage).finally(() => agreed?.stop());
      const violation = await agreed?.verdict();
      if (violation) throw new Error(violation);
      await app.check();
      done.push(episode);
    }
    // Only now, because the episodes would drop its tables, or undo it.
    await fleet.order.migrate(0);
    await fleet.order.settle();
    await examine(stage);
  } catch (error) {
    wrong = (error as Error).message;
  }
  await fleet.close();
  if (wrong === null) rmSync(dir, { recursive: true });
  else tell(`logs and databases are kept in ${dir}`);
  return { acknowledged: app.acknowledged, episodes: done, order: fleet.order.counts, wrong };
}

/** Starts the cluster from schema files, and gives it a schema of its own. @returns whether it was upgraded */
async function begin({ fleet, app, draw, tell }: Stage, from: Release | null): Promise<boolean> {
  const release = from === null ? null : unpackRelease(from);
  if (from !== null && release === null) tell(`  skipped: this clone lacks commit ${from}`);
  const scopes = ["shared", "shared", "shared", "local", "regional"] as const;
  const tables = scopes.map((scope) => app.changes.table(scope));
  app.model.contents.tables = tables;
  const schema = schemaFile(tables);
  try {
    const start = release === null ? { schema } : { schema, release };
    await Promise.all(fleet.all.map((node) => fleet.start(node, start)));
    await app.meet(fleet.all);
    await app.writeOn(fleet.all);
    for (const node of release === null ? [] : fleet.all) {
      tell(`  n${node} is upgraded`);
      await fleet.stop(node, draw.one(["SIGTERM", "SIGKILL"]));
      await app.writeOn(fleet.all.filter((other) => other !== node));
      await fleet.start(node, { schema });
      await app.check();
    }
  } finally {
    if (release !== null) rmSync(release, { recursive: true });
  }
  await app.meet(fleet.all);
  await app.changeSchema(fleet.all, ["add table"]);
  await app.check();
  return release !== null;
}

/** The voters are of both regions. */
async function beginAgreement(fleet: Fleet, seed: string): Promise<AgreedLoad> {
  await fleet.command(0, "agreement", "init", "n0", "n1", "n3", "--prefix", agreedPrefix);
  return new AgreedLoad(fleet.consulUrls, seed);
}

/** Looks for what the rows do not show: a difference that nodes repaired among themselves, or a damaged file. */
async function examine({ fleet, reseedId }: Stage): Promise<void> {
  await Promise.all(fleet.all.map((node) => fleet.stop(node)));
  for (const node of fleet.all) {
    const log = readFileSync(fleet.path(`n${node}.log`), "utf8");
    const alarms = log.match(/^\S+ (ERROR|FATAL|.*(bug in Patina|internal error:)).*/gm) ?? [];
    // On a busy machine the watchdog reports a node that is only slow. After a reseed, voters report their void files.
    const expected =
      reseedId === null ? /is not responding/ : /is not responding|predates a reseed/;
    const alarm = alarms.find((line) => !expected.test(line) && !fleet.expectedErrors.has(line));
    if (alarm !== undefined) throw new Error(`n${node} logged: ${alarm}`);
    const said = await fleet
      .command(node, "doctor", "--deep", "--json")
      .catch((error: Error) => error.message);
    if (!/"check":"database","verdict":"ok"/.test(said)) throw new Error(`n${node}: ${said}`);
  }
}
