/** The names that the manual shows and programs rely on, apart from the package's exports (`../surface.ts`). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import type { Command } from "commander";
import { exitCodes } from "../../../runtime/cli/common/exit-codes.ts";
import { jsonSchemaPath } from "../../../runtime/cli/config/json-schemas.ts";
import { buildProgram } from "../../../runtime/cli/program.ts";
import { draws } from "../../../runtime/cli/sim/scenario-source.ts";
import { catalogSchema } from "../../../runtime/engine/catalog/schema.ts";
import { settings } from "../../../runtime/engine/config/settings.ts";
import { problemKinds } from "../../../runtime/engine/observe/problem.ts";
import { conflictColumns } from "../../../runtime/base/sqlite/text/conflict-columns.ts";
import { leftOutTableSql } from "../../../runtime/engine/store/database/left-out-table.ts";
import { corrosionViews } from "../../../runtime/engine/store/schema/corrosion-views.ts";
import { routes as consulRoutes } from "../../../runtime/front/consul/find-route.ts";
import { errorStatus } from "../../../runtime/front/http/api-error.ts";
import { routes } from "../../../runtime/front/http/routes/routes.ts";
import { Settings } from "../../../runtime/front/postgres/session/settings.ts";
import { builtIns } from "../../../sim/built-in/built-in.ts";
import { metricNames } from "../../unit/runtime/front/http/metric-names.ts";

/** Those of the last release, one in each line. */
export const namesFile = join(import.meta.dirname, "../../golden/names.txt");

/** Today's names, sorted. Each begins with its kind, as in `setting db.path`. */
export async function currentNames(): Promise<string[]> {
  const scenario = JSON.parse(readFileSync(jsonSchemaPath("scenario"), "utf8")) as JsonSchema;
  const byKind: Record<string, readonly string[]> = {
    column: columnNames(),
    command: buildProgram(() => {}).commands.flatMap((one) => commandNames(one, "patina")),
    "consul-route": consulRoutes.flatMap(({ method, path, parameters }) =>
      withParameters(`${method} /v1/${path}`, parameters),
    ),
    "error-code": Object.entries(errorStatus).map(([code, status]) => `${code} ${status}`),
    "exit-code": Object.entries(exitCodes).map(([meaning, code]) => `${code} ${meaning}`),
    metric: await metricNames(),
    problem: Object.keys(problemKinds),
    route: routes.flatMap(({ method, path, schema }) =>
      withParameters(`${method} ${path}`, Object.keys(schema?.query?.entries ?? {})),
    ),
    scenario: [...builtIns.map(({ name }) => name), ...draws.keys()],
    "scenario-key": keysOf(scenario, ""),
    "session-setting": Object.keys(new Settings("", false, () => true).all()),
    setting: Object.keys(settings),
  };
  const lines = Object.entries(byKind).flatMap(([kind, names]) => {
    if (names.length === 0) throw new Error(`found no name of the kind ${kind}`);
    return names.map((name) => `${kind} ${name}`);
  });
  return [...new Set(lines)].sort();
}

function withParameters(route: string, parameters: readonly string[] = []): string[] {
  return [route, ...parameters.map((name) => `${route}?${name}`)];
}

/** The command, its options with their choices, and the same for its subcommands. */
function commandNames(command: Command, above: string): string[] {
  const name = `${above} ${command.name()}`;
  const options = command.options.flatMap(({ short, long, argChoices = [] }) => [
    ...[short, long].filter((flag) => flag !== undefined),
    ...argChoices.map((choice) => `${long}=${choice}`),
  ]);
  return [
    name,
    ...command.aliases().map((alias) => `${above} ${alias}`),
    ...options.map((option) => `${name} ${option}`),
    ...command.commands.flatMap((one) => commandNames(one, name)),
  ];
}

/** `TABLE.COLUMN`, for the catalog and for those of the node's own tables and views that users may read. */
function columnNames(): string[] {
  const views = [...corrosionViews, { name: "patina_conflicts", columns: conflictColumns }];
  const db = new Database(":memory:");
  try {
    db.exec(catalogSchema.text);
    db.exec(leftOutTableSql);
    for (const { name, columns } of views) db.exec(`CREATE TABLE ${name} (${columns})`);
    const select = `SELECT t.name || '.' || c.name FROM sqlite_schema AS t, pragma_table_info(t.name) AS c
      WHERE t.name NOT GLOB 'patina_*' OR t.name IN ('patina_conflicts', 'patina_left_out')`;
    return db.prepare<[], string>(select).pluck().all();
  } finally {
    db.close();
  }
}

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly items?: JsonSchema | JsonSchema[];
  readonly anyOf?: readonly JsonSchema[];
  /** The keys of each `kind` of fault or workload. */
  readonly allOf?: readonly Record<"if" | "then", JsonSchema>[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
}

/** Paths such as `network.loss` and `faults(crash).disk`, and the words that they take, as in `profile=fast`. */
function keysOf(schema: JsonSchema, path: string): string[] {
  const { properties = {}, items = [], anyOf = [], allOf = [] } = schema;
  const words = (schema.enum ?? [schema.const]).filter((value) => typeof value === "string");
  return [
    ...words.map((word) => `${path}=${word}`),
    ...Object.entries(properties).flatMap(([key, value]) => {
      const inner = path === "" ? key : `${path}.${key}`;
      return [inner, ...keysOf(value, inner)];
    }),
    ...[items, anyOf].flat().flatMap((part) => keysOf(part, path)),
    ...allOf.flatMap((one) =>
      keysOf(one.then, `${path}(${String(one.if.properties?.["kind"]?.const)})`),
    ),
  ];
}
