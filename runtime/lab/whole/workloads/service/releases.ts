/** The migrations ("releases") of the simulated workload `service`, and an imitation of the migration tools that run them. */
import type { Variant } from "../../../../../sim/scenario/host-faults.ts";
import type { Scenario } from "../../../../../sim/scenario/scenario.ts";

export type ToolOptions = NonNullable<Scenario["application"]>;

export interface Release {
  readonly name: string;
  readonly variant: Variant<"release">;
}

export interface ToolArgument {
  readonly releases: readonly Release[];
  readonly options: ToolOptions;
}

/** What the tool needs of the program that it runs in. */
export interface ToolHost {
  /** Sends statements over one PostgreSQL session. @throws Error if one fails */
  query(sql: string): Promise<readonly (readonly unknown[])[]>;
  below(bound: number): number;
  sleep(ms: number): Promise<void>;
  /** Is told of each migration that the tool has run. */
  ran(release: Release): void;
}

/** The statements of each kind of migration. `run` is different each time that a tool sends them. */
const statements: Record<Release["variant"], (name: string, run: string) => string[]> = {
  "add-column": (name) => [`ALTER TABLE items ADD COLUMN ${name} text`],
  "two-tables": (name) => [
    `ALTER TABLE items ADD COLUMN ${name} text`,
    `CREATE INDEX ${name} ON roles (name)`,
  ],
  "type-change": () => ["ALTER TABLE items ALTER price TYPE bigint USING price * 10"],
  backfill: () => ["UPDATE items SET price = price * 10"],
  "seed-row": (name, run) => [`INSERT INTO roles (id, name) VALUES ('${run}', '${name}')`],
  "new-table": (name) => [`CREATE TABLE ${name} (number bigserial PRIMARY KEY, id text)`],
};

export function multipliesPrices({ variant }: Release): boolean {
  return variant === "type-change" || variant === "backfill";
}

/** The table in which the tool records migrations. The tool `script` works like Django, but Patina does not know its table. */
function historyOf(tool: ToolOptions["tool"]): string {
  return tool === "script" ? "applied_steps" : "schema_migrations";
}

export function takesLock(tool: ToolOptions["tool"]): boolean {
  return tool === "golang-migrate";
}

/** The user as which the tool connects; undefined for the application's. */
export function userOf({ tool, declares }: ToolOptions): string | undefined {
  return declares === true || tool === "script" ? "migrate" : undefined;
}

/** golang-migrate has marked a migration as begun, and failed. It does nothing more until a person has looked. */
export const dirtyMessage = "the database is dirty";

/**
 * Reads the history, plans for a moment, and runs what is missing.
 * @throws Error at the first statement that fails
 */
export async function migrate(
  releases: readonly Release[],
  { tool, allowAbsent }: ToolOptions,
  host: ToolHost,
): Promise<void> {
  if (allowAbsent) await host.query("SET patina.allow_absent = minority");
  if (takesLock(tool)) await host.query("SELECT pg_advisory_lock(1486364155)");
  const history = await host.query(`SELECT name, dirty FROM ${historyOf(tool)}`);
  if (history.some(([, dirty]) => Number(dirty) === 1)) throw new Error(dirtyMessage);
  for (const release of releases) {
    if (history.some(([name]) => name === release.name)) continue;
    await host.sleep(host.below(1000));
    for (const sql of scriptOf(release, tool, host.below(2 ** 32).toString(36))) {
      await host.query(sql);
      await host.sleep(200 + host.below(200));
    }
    host.ran(release);
  }
}

function scriptOf({ name, variant }: Release, tool: ToolOptions["tool"], run: string): string[] {
  const own = statements[variant](name, run);
  const record = (dirty: number): string =>
    `INSERT INTO ${historyOf(tool)} (id, name, dirty) VALUES ('${run}', '${name}', ${dirty})`;
  if (tool !== "golang-migrate") return ["BEGIN", ...own, record(0), "COMMIT"];
  const clean = `UPDATE schema_migrations SET dirty = 0 WHERE id = '${run}'`;
  return [`BEGIN; ${record(1)}; COMMIT`, own.join("; "), `BEGIN; ${clean}; COMMIT`];
}
