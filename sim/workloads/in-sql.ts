/** Translates each request of a workload into one local SQL transaction, so that Patina can be compared with a user's protocol. */
import type { Request, WorkloadName } from "./workload.ts";

/** A statement with the request's fields as parameters, and which part of its result is the reply. */
type Translation = readonly [sql: string, reply?: "column" | "cell" | "changed"];

export const workloadTable =
  "CREATE TABLE workload (id TEXT PRIMARY KEY, value INTEGER, owner TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)";

const insert = "INSERT INTO workload";
const orUpdate = "ON CONFLICT (id) DO UPDATE SET";
const nowMs = "CAST(unixepoch('subsec') * 1000 AS INTEGER)";
const add: Translation = [`${insert} (id) VALUES (:value) ON CONFLICT DO NOTHING`];
const read: Translation = ["SELECT CAST(id AS INTEGER) FROM workload ORDER BY value, 1", "column"];

const translations: Readonly<Record<WorkloadName, Readonly<Record<string, Translation>>>> = {
  "unique-ids": { generate: [`${insert} (id) VALUES (hex(randomblob(16))) RETURNING id`, "cell"] },
  broadcast: { broadcast: add, read },
  set: { add, read, remove: ["DELETE FROM workload WHERE id = :value", "changed"] },
  counter: {
    add: [`${insert} (id, n) VALUES ('sum', :value) ${orUpdate} n = n + :value`],
    read: ["SELECT coalesce(sum(n), 0) FROM workload", "cell"],
  },
  log: { append: [`${insert} (id, value) SELECT :value, count(*) FROM workload`], read },
  kv: {
    write: [`${insert} (id, value) VALUES (:key, :value) ${orUpdate} value = :value`],
    read: ["SELECT value FROM workload WHERE id = :key", "cell"],
    cas: ["UPDATE workload SET value = :to WHERE id = :key AND value = :from", "changed"],
  },
  lock: {
    acquire: [
      `${insert} (id, owner, value) VALUES (:key, :owner, ${nowMs} + :leaseMs) ` +
        `${orUpdate} owner = :owner, value = excluded.value WHERE value < ${nowMs}`,
      "changed",
    ],
    release: ["DELETE FROM workload WHERE id = :key AND owner = :owner"],
  },
};

export function statementOf(
  name: WorkloadName,
  request: Request,
): { sql: string; params: (string | number | null)[] } {
  const params: (string | number | null)[] = [];
  const [named] = translations[name][request.op] as Translation;
  const sql = named.replace(/:(\w+)/g, (_, field: string) => {
    params.push((request[field] ?? null) as string | number | null);
    return "?";
  });
  return { sql, params };
}

export function replyOf(
  name: WorkloadName,
  op: string,
  { rows, rowsAffected }: { readonly rows: readonly object[]; readonly rowsAffected: number },
): unknown {
  const [, reply] = translations[name][op] as Translation;
  const column = rows.map((row): unknown => Object.values(row)[0]);
  return reply === undefined
    ? null
    : { column, cell: column[0] ?? null, changed: rowsAffected > 0 }[reply];
}
