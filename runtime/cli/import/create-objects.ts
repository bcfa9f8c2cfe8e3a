/** `patina import --create`: adds tables and other objects to the cluster's schema, and keeps all that is there. */
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { planChange } from "../schema/schema-change.ts";
import type { SchemaObject } from "./source.ts";

/** The objects that the node's schema lacks. @throws PatinaError */
export async function missingObjects(
  client: PatinaClient,
  objects: readonly SchemaObject[],
): Promise<SchemaObject[]> {
  const missing: SchemaObject[] = [];
  for (const object of objects) {
    const sql = "SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE";
    const answer = await client.query(sql, [object.name]).catch(needsAdmin);
    if ((await answer.all()).length === 0) missing.push(object);
  }
  return missing;
}

/** @returns what was done, a line each. @throws CliError, PatinaError */
export async function createObjects(
  client: PatinaClient,
  objects: readonly SchemaObject[],
): Promise<readonly string[]> {
  const textOf = (all: readonly string[]): string => all.map((sql) => `${sql}\n;\n`).join("");
  try {
    const base = await client.schema();
    const files = [
      { name: "the cluster's schema", text: textOf(base) },
      { name: "the imported schema", text: textOf(objects.map(({ sql }) => sql)) },
    ];
    const { plan, loses, nodes, notes } = await planChange(client, { base, files });
    if (loses.length > 0) {
      throw new CliError(
        exitCodes.schemaRefused,
        `--create would change existing data (${loses.join("; ")}); use patina schema apply`,
      );
    }
    return [...(await client.applySchema(files, { plan })), ...notes, ...nodes];
  } catch (error) {
    return needsAdmin(error);
  }
}

function needsAdmin(error: unknown): never {
  if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
  const message = "--create changes the cluster's schema, which needs an admin token";
  throw new CliError(exitCodes.unauthorized, message);
}
