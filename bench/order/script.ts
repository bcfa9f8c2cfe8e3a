/**
 * What a deploy script writes at one node. A *run* of the script has rows of its own and makes one transaction at a time,
 * so the states that have existed are known without asking any node.
 */

const tables = ["order_instances", "order_log"] as const;

/** The script never writes the default of `round`. It shows in a row that has an update but no insert. */
export const orderSchema = tables
  .map(
    (table) => `CREATE TABLE ${table} (
  run TEXT NOT NULL,
  name TEXT NOT NULL,
  round INTEGER NOT NULL DEFAULT 0,
  marks INTEGER NOT NULL DEFAULT 0,
  body BLOB,
  PRIMARY KEY (run, name)
);\n`,
  )
  .join("");

export type Row = readonly [
  run: string,
  name: string,
  round: number,
  marked: number,
  bytes: number,
];

const columns = "run, name, round, marks > 0, ifnull(length(body), 0)";

/** A live query of one table runs by keys, which is a path of its own through the node. */
export const views = {
  all: tables.map((table) => `SELECT ${columns} FROM ${table}`).join(" UNION ALL "),
  instances: `SELECT ${columns} FROM order_instances`,
};
export type View = keyof typeof views;

export interface Step {
  readonly sql: string;
  /** The run's rows after this step. */
  readonly rows: Readonly<Record<View, readonly Row[]>>;
}

/** Keeps a look at all rows cheap, however long a run is. */
const keptEntries = 8;
const largeEveryRounds = 4;

/** The endless steps of a run. @param largeBytes the size of every fourth instance */
export function* stepsOf(run: string, largeBytes: number): Generator<Step, never> {
  const instances = new Map<string, Row>();
  const log = new Map<string, Row>();
  const step = (sql: string): Step => ({
    sql,
    rows: { all: [...instances.values(), ...log.values()], instances: [...instances.values()] },
  });
  const where = (name: string): string => `WHERE run = '${run}' AND name = '${name}'`;

  for (let round = 1; ; round++) {
    const instance = `instance ${round}`;
    const bytes = round % largeEveryRounds === 0 ? largeBytes : 10;
    instances.set(instance, [run, instance, round, 0, bytes]);
    yield step(
      `INSERT INTO order_instances VALUES ('${run}', '${instance}', ${round}, 0, randomblob(${bytes}))`,
    );

    instances.set("current", [run, "current", round, 0, 0]);
    yield step(
      round === 1
        ? `INSERT INTO order_instances VALUES ('${run}', 'current', 1, 0, NULL)`
        : `UPDATE order_instances SET round = ${round} ${where("current")}`,
    );

    const oldInstance = `instance ${round - 1}`;
    if (instances.delete(oldInstance))
      yield step(`DELETE FROM order_instances ${where(oldInstance)}`);

    const entry = `entry ${round}`;
    log.set(entry, [run, entry, round, 0, 0]);
    yield step(`INSERT INTO order_log VALUES ('${run}', '${entry}', ${round}, 0, NULL)`);

    log.set(entry, [run, entry, round, 1, 0]);
    yield step(`UPDATE order_log SET marks = 1 ${where(entry)}`);

    const oldEntry = `entry ${round - keptEntries}`;
    if (log.delete(oldEntry)) yield step(`DELETE FROM order_log ${where(oldEntry)}`);
  }
}

/**
 * Updates rows that other nodes have inserted, and overwrites the versions that marked them. A third node may show this
 * before the first mark. That mark directly follows the insert, so the views still show a state of the run.
 */
export function markOthers(run: string): string {
  return `UPDATE order_log SET marks = 2 WHERE marks = 1 AND round % 2 = 0 AND run != '${run}'`;
}
