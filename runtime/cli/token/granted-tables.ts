/** Compares the tables that a new token names with the schema: a right to a view or a misspelt table grants nothing. */
import { nearest } from "../../../core/base/nearest.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../core/schema/schema-source.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import type { TokenConfig } from "../../engine/config/node-config.ts";
import { objectsOf, sameName } from "../schema/schema-model.ts";

export interface Doubt {
  readonly text: string;
  /** False for a table that may well be created later, and for a view whose tables are granted too. */
  readonly isMistake: boolean;
}

/** @throws PatinaError */
export async function doubtsAboutTables(
  client: PatinaClient,
  rights: Pick<TokenConfig, "read" | "write">,
): Promise<Doubt[]> {
  if ([...rights.read, ...rights.write].every((name) => name === "*")) return [];
  const statements = await client.schema().catch((error: unknown) => {
    // A node without a complete copy of the data does not know the schema, but can still take a token.
    if (error instanceof PatinaError && error.status === 503) return null;
    throw error;
  });
  if (statements === null) return [];
  const relations = objectsOf(statements).filter(
    ({ kind }) => kind !== "index" && kind !== "trigger",
  );
  return (["read", "write"] as const).flatMap((right) =>
    rights[right].flatMap((name) => doubtAbout(name, right, rights[right], relations) ?? []),
  );
}

function doubtAbout(
  name: string,
  right: string,
  granted: readonly string[],
  relations: readonly SchemaObject[],
): Doubt | null {
  if (name === "*") return null;
  const found = relations.find((one) => sameName(one.name, name));
  if (found === undefined) {
    const names = relations.map((one) => one.name);
    // Any two short names are close to each other.
    const near = nearest(name, names, name.length < 6 ? 1 : 2);
    const text = `--${right}: no such table: ${name}`;
    if (near !== null) return { text: `${text}; did you mean ${near}?`, isMistake: true };
    return { text: `${text}; the right applies once it is created`, isMistake: false };
  }
  if (found.kind !== "view") return null;
  const tables = tablesBehind(found, relations);
  const isGranted = (table: string): boolean =>
    granted.some((one) => one === "*" || sameName(one, table));
  return {
    text: `--${right}: ${name} is a view, and rights belong to tables; name ${tables.join(",")} instead`,
    isMistake: !tables.every(isGranted),
  };
}

/** The tables that the view's text names, also through other views. */
function tablesBehind(view: SchemaObject, relations: readonly SchemaObject[]): string[] {
  const reached = new Set([view]);
  for (const { kind, tokens } of reached) {
    if (kind !== "view") continue;
    const names = new Set(tokens.flatMap((token) => ("name" in token ? foldCase(token.name) : [])));
    for (const one of relations) if (names.has(foldCase(one.name))) reached.add(one);
  }
  return [...reached].filter(({ kind }) => kind !== "view").map(({ name }) => name);
}
