/** Keys and locks through Consul's API, and the mirror through SQL, on real or simulated nodes. */

interface Nodes {
  readonly cluster: { node(i: number): { rows(sql: string): Promise<unknown> } };
  /** The URL of Consul's API at node `i`, without a path. */
  readonly consul: (i: number) => string;
  readonly fetch: typeof fetch;
  readonly poll: (read: () => unknown) => { toMatch(expected: RegExp): Promise<unknown> };
}

export function keysOn({ cluster, consul, fetch, poll }: Nodes) {
  /** @returns the body, after the status unless that is 200 */
  const call = async (i: number, method: string, path: string, body?: string): Promise<string> => {
    try {
      const answer = await fetch(`${consul(i)}/v1/${path}`, { method, body: body ?? null });
      return `${answer.ok ? "" : `${answer.status} `}${await answer.text()}`.trim();
    } catch (error) {
      return String(error);
    }
  };
  /** Repeats the request, since there may be an election. */
  const ok = async (...request: Parameters<typeof call>): Promise<string> => {
    let text = "";
    await poll(async () => (text = await call(...request))).toMatch(/^([[{]|true|false)/);
    return text;
  };
  return {
    call,
    put: (i: number, key: string, value: string) => ok(i, "PUT", `kv/${key}`, value),
    get: async (i: number, key: string) => {
      const [{ Value, ModifyIndex }] = JSON.parse(await ok(i, "GET", `kv/${key}`)) as [
        { Value: string; ModifyIndex: number },
      ];
      return { value: atob(Value), index: ModifyIndex };
    },
    /** With a new session, which never expires. */
    acquire: async (i: number, key: string): Promise<boolean> => {
      const { ID } = JSON.parse(
        await ok(i, "PUT", "session/create", '{"Checks":[],"NodeChecks":[]}'),
      ) as { ID: string };
      return (await ok(i, "PUT", `kv/${key}?acquire=${ID}`, "held")) === "true";
    },
    mirror: (i: number): Promise<unknown> =>
      cluster
        .node(i)
        .rows("SELECT key, value FROM catalog_keys WHERE key NOT LIKE '/%'")
        .then((rows) => Object.fromEntries(rows as [string, string][]), String),
  };
}
