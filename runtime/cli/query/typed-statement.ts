/** Builds a statement from command-line parameters. A parameter for a TEXT column is passed exactly as typed. */
import type { PatinaClient, Sql } from "../../client/client.ts";
import { parameterOf } from "./parameters.ts";

/** @param text every parameter is text. @throws PatinaError */
export async function typedStatement(
  client: PatinaClient,
  sql: string,
  typed: readonly string[],
  { text }: { readonly text?: true },
): Promise<Sql> {
  if (typed.length === 0) return sql;
  if (text === true) return [sql, typed];
  const parameters = typed.map(parameterOf);
  if (parameters.every((value, i) => value === typed[i])) return [sql, parameters];
  const texts = await client.textParameters(sql);
  const values = parameters.map((value, i) =>
    texts.includes(i + 1) ? (typed[i] as string) : value,
  );
  return [sql, values];
}
