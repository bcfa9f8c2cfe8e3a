/** What the nemesis does to a cluster. Each episode begins and ends with all nodes running and in touch. */
import { setTimeout as sleep } from "node:timers/promises";
import { usualThresholds } from "../../../runtime/base/process/thresholds.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { Application } from "./application.ts";
import { changeKinds } from "./changes.ts";
import type { Fleet } from "./fleet.ts";
import type { Contents } from "./model.ts";
import { schemaFile, type Table } from "./tables.ts";

/** Backups of one moment: one of each region. */
interface Backups {
  readonly contents: Contents;
  readonly made: readonly { readonly from: number; readonly source: readonly string[] }[];
}

export interface Stage {
  readonly fleet: Fleet;
  readonly app: Application;
  readonly draw: Draw;
  readonly regions: readonly string[];
  /** Since the last reseed. */
  backups: Backups[];
  reseedId: string | null;
  readonly tell: (line: string) => void;
}

/** A new default reaches rows that the applying node lacks, which the model does not tell apart. */
const whileApart = changeKinds.filter((kind) => kind !== "change default");

export const episodes = {
  async writes({ fleet, app }: Stage) {
    await app.writeOn(fleet.all);
  },

  async crash(stage: Stage) {
    const { fleet, app, draw, tell } = stage;
    const [node, afterMs] = [draw.one(fleet.all), draw.between(0, 200)];
    const schema = fileFor(stage);
    tell(`  n${node} is killed`);
    const crash = async (): Promise<void> => {
      await sleep(afterMs);
      await fleet.stop(node, "SIGKILL");
      await fleet.start(node, { schema });
    };
    await Promise.all([app.writeOn(fleet.all), crash()]);
  },

  async collection(stage: Stage) {
    await collect(stage, stage.fleet.all);
    await stage.app.writeOn(stage.fleet.all);
  },

  async "schema change"({ fleet, app }: Stage) {
    await app.changeSchema(fleet.all, changeKinds);
    await app.writeOn(fleet.all);
  },

  async undo({ fleet, app, draw }: Stage) {
    if (app.undoable.length === 0) await app.changeSchema(fleet.all, changeKinds);
    do await app.undo();
    while (app.undoable.length > 0 && draw.chance(40));
    await app.writeOn(fleet.all);
  },

  /** A node is down while the others write and change the schema. */
  async downtime(stage: Stage) {
    const { fleet, app, draw, tell } = stage;
    const node = draw.one(fleet.all);
    const others = fleet.all.filter((other) => other !== node);
    tell(`  n${node} is stopped`);
    const oldFile = fileFor(stage);
    await fleet.stop(node);
    await app.services?.remove(others[0] as number, node);
    await app.writeOn(others);
    await app.meet(others);
    await app.changeSchema(others, changeKinds);
    await app.writeOn(others);
    await fleet.start(node, { schema: draw.chance(50) ? oldFile : fileFor(stage) });
  },

  async partition(stage: Stage) {
    await apart(stage, false);
  },

  async "left behind"(stage: Stage) {
    // The majority is one of the last round's members, and a node that has joined or returned since is not among them.
    await collect(stage, stage.fleet.all);
    await stage.app.meet(stage.fleet.all);
    await apart(stage, true);
  },

  async backup(stage: Stage) {
    const { fleet, app, draw, regions, tell } = stage;
    const made = [];
    for (const region of new Set(regions)) {
      const from = draw.one(fleet.all.filter((node) => regions[node] === region));
      const inFolder = draw.chance(50);
      const place = fleet.path(inFolder ? "backups/" : `backup-${app.model.next()}.db`);
      tell(`  n${from} to ${place}`);
      const { name } = JSON.parse(await fleet.command(from, "backup", place, "--json")) as {
        name: string;
      };
      made.push({ from, source: inFolder ? [place, "--name", name] : [place] });
    }
    stage.backups.push({ contents: structuredClone(app.model.contents), made });
  },

  /** A node loses its disk, and begins again from any earlier backup, or empty. */
  async restore(stage: Stage) {
    const { fleet, app, draw, tell } = stage;
    const node = draw.one(fleet.all);
    const backups = stage.backups.length > 0 && draw.chance(80) ? draw.one(stage.backups) : null;
    await fleet.stop(node);
    fleet.wipe(node);
    app.replaced(node);
    const schema = fileFor(stage);
    fleet.giveFile(node, schema);
    if (backups === null) {
      tell(`  n${node} begins empty`);
      if (stage.reseedId !== null) await fleet.command(node, "reseed", "--join", stage.reseedId);
      app.model.replaceLocal(node);
    } else {
      const { from, source } = draw.one(
        backups.made.filter(({ from }) => stage.regions[from] === stage.regions[node]),
      );
      tell(
        `  n${node} from ${source.join(" ")} of n${from}, ${schema === null ? "no" : "with"} files`,
      );
      await fleet.command(node, "restore", ...source);
      app.model.replaceLocal(node, { contents: backups.contents, from });
    }
    await app.writeOn(fleet.all.filter((other) => other !== node));
    await fleet.start(node, { schema });
    if (backups?.made.some(({ from }) => from === node)) await app.services?.registerAgain(node);
    else app.services?.lose(node);
  },

  async reseed(stage: Stage) {
    const { fleet, app, draw, tell } = stage;
    if (stage.backups.length === 0) await episodes.backup(stage);
    const { contents, made } = draw.one(stage.backups);
    const first = draw.one(made);
    // The files are those from before the reseed, if they still fit.
    app.model.contents = structuredClone(contents);
    await Promise.all(fleet.all.map((node) => fleet.stop(node)));
    tell(`  n${first.from} from ${first.source.join(" ")}`);
    const schemas = fleet.all.map(() => fileFor(stage));
    for (const node of fleet.all) fleet.giveFile(node, schemas[node] ?? null);
    const said = await fleet.command(first.from, "reseed", ...first.source);
    const id = /--join (\d+)/.exec(said)?.[1] as string;
    await fleet.start(first.from, { schema: schemas[first.from] ?? null });
    for (const node of fleet.all.filter((other) => other !== first.from)) {
      const regional = made.find(({ from }) => from === node)?.source ?? [];
      const hasRegional = contents.tables.some(({ scope }) => scope === "regional");
      await fleet.command(node, "reseed", "--join", id, ...(hasRegional ? regional : []));
      app.model.replaceLocal(node);
      await fleet.start(node, { schema: schemas[node] ?? null });
    }
    Object.assign(stage, { backups: [], reseedId: id });
    app.undoable = [];
  },
};

export type Episode = keyof typeof episodes;

/** Once the cluster has its own schema, a node may have no file. */
function fileFor({ app, draw }: Stage): string | null {
  return draw.chance(60) ? schemaFile(app.tables) : null;
}

/** Inserts and deletes enough rows for a purge round among these nodes, and waits for it. */
async function collect({ fleet, app, draw }: Stage, nodes: readonly number[]): Promise<void> {
  const rounds = async (): Promise<number> => {
    const counts = await Promise.all(nodes.map((n) => fleet.metric(n, "patina_collections_total")));
    return counts.reduce((sum, count) => sum + count);
  };
  const table = draw.one(app.tables.filter(({ scope }) => scope === "shared"));
  const node = draw.one(nodes);
  // More than a twentieth of the rows that the tables can have.
  const count = usualThresholds.purgeAtTombstones + draw.between(1, 500);
  await app.commit(node, app.writes.of("insert", node, table, count + draw.between(0, 200)));
  const before = await rounds();
  await app.commit(node, app.writes.of("delete", node, table, count));
  await fleet.until(async () => {
    // An idle node looks at its tombstones only once a minute.
    await app.meet([node]);
    return (await rounds()) > before ? null : "no purge round";
  });
}

/**
 * One or two nodes are cut off, and both sides write, the small one also to each other's rows. The large one may change
 * the schema. The nodes return one by one.
 * @param forgets whether the large side purges deleted rows before they return
 */
async function apart(stage: Stage, forgets: boolean): Promise<void> {
  const { fleet, app, draw, tell } = stage;
  const away = [...new Set([draw.one(fleet.all), draw.one(fleet.all)])];
  const centre = fleet.all.filter((node) => !away.includes(node));
  // Two rebuilt nodes may both list a write, and only a person can tell which entry to apply.
  const listsTwice = forgets && away.length > 1;
  const known = listsTwice ? withoutCounters(app.tables) : app.tables;
  const kinds = whileApart.filter((kind) => !listsTwice || !/key|policy/.test(kind));
  tell(`  cut: ${centre.join(" ")} | ${away.join(" ")}`);
  fleet.network.cut([centre, away]);
  for (const node of away) await app.services?.remove(centre[0] as number, node);
  await deleteAndUpdate(stage, draw.one(centre), draw.one(away));
  for (let round = 0; round < 2; round++) {
    await Promise.all([app.writeOn(centre), app.writeOn(away, known)]);
    await Promise.all([app.meet(centre), app.meet(away)]);
  }
  if (draw.chance(50)) {
    await app.changeSchema(centre, kinds);
    // What an undo does with rows that came late depends on when they came.
    app.undoable = [];
  }
  const writing = draw.one([away, [draw.one(away)]]);
  for (const node of away.filter((one) => !writing.includes(one))) {
    const hasNeighbour = writing.some((one) => stage.regions[one] === stage.regions[node]);
    await (hasNeighbour ? fleet.stop(node) : fleet.stopApartFromRegion(node));
  }
  await app.writeOn(writing, known);
  await app.writeOn(centre);
  for (const [i, node] of away.entries()) {
    if (forgets && (i === 0 || draw.chance(50))) await collect(stage, centre);
    tell(`  n${node} returns`);
    centre.push(node);
    fleet.network.cut([centre, away.slice(i + 1)]);
    if (fleet.isRunning(node) && draw.chance(30)) {
      await sleep(draw.between(0, 4000));
      tell(`  n${node} is killed`);
      await fleet.stop(node, "SIGKILL");
    }
    if (!fleet.isRunning(node)) await fleet.start(node, { schema: fileFor(stage) });
    app.replaced(node);
    await app.meet(centre);
    if (await writeLeftOut(stage, node)) await app.meet(centre);
  }
  fleet.network.heal();
}

function withoutCounters(tables: readonly Table[]): Table[] {
  return tables.map((table) => ({
    ...table,
    columns: table.columns.filter(({ policy }) => policy !== "COUNTER"),
  }));
}

/** One side deletes rows that the other updates. The delete wins, however late the update arrives. */
async function deleteAndUpdate(
  { app, draw }: Stage,
  deleter: number,
  updater: number,
): Promise<void> {
  const table = draw.one(app.tables.filter(({ scope }) => scope === "shared"));
  const { live, dead } = app.model.rowsOf(table, deleter);
  const rows = [...live.keys()].slice(0, draw.between(1, 20));
  if (rows.length === 0) return;
  await app.commit(updater, app.writes.update(updater, table, rows));
  await app.commit(deleter, app.writes.delete(deleter, table, rows));
  // Their keys are not used again.
  for (const row of rows) dead.delete(row);
}

/**
 * Writes again what a returning node has left out, except changes of deleted rows and of tables that are now local.
 * Then no write may be missing.
 * @returns whether there was any
 */
async function writeLeftOut({ fleet, tell }: Stage, node: number): Promise<boolean> {
  const entries = await fleet.process(node).rows("SELECT id, reason FROM patina_left_out");
  if (entries.length === 0) return false;
  const unwanted = entries.flatMap(([id, reason]) =>
    reason === "deleted" ? `${id as number}` : [],
  );
  if (unwanted.length > 0) await fleet.command(node, "left-out", "discard", ...unwanted);
  tell(`  n${node} left out ${entries.length} changes, ${unwanted.length} of them unwanted`);
  // Those of tables and columns that were dropped or made local are refused.
  await fleet
    .command(node, "left-out", "apply", "--all", "--allow-overwrite", "--allow-absent")
    .catch((error: Error) => tell(error.message));
  await fleet.command(node, "left-out", "discard", "--all");
  return true;
}
