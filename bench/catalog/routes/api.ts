/** The requests that Patina and Corrosion both understand. */

/** @throws Error unless the status is 200 */
export async function post(
  url: string,
  json: unknown,
  signal: AbortSignal | null = null,
): Promise<Response> {
  const headers = { "content-type": "application/json" };
  const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(json), signal });
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${await answer.text()}`);
  return answer;
}

/** @throws Error if a statement fails */
export async function transact(api: string, statements: readonly unknown[]): Promise<void> {
  const answer = await post(`${api}/v1/transactions`, statements);
  const { results } = (await answer.json()) as { results: { error?: string }[] };
  const failed = results.find(({ error }) => error !== undefined);
  if (failed !== undefined) throw new Error(`a write failed: ${failed.error}`);
}

/** The first column of a query's first row. @throws Error if there is none */
export async function valueOf(api: string, sql: string): Promise<unknown> {
  const text = await (await post(`${api}/v1/queries`, sql)).text();
  const line = text.split("\n").find((one) => one.startsWith('{"row"'));
  if (line === undefined) throw new Error(`a query returned no row: ${text}`);
  return (JSON.parse(line) as { row: [number, unknown[]] }).row[1][0];
}
