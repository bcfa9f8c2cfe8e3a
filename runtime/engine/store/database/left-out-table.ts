/** `patina_left_out`: the writes that this node could not bring into the cluster when it was rebuilt. */
import type { Value } from "../../../../core/crdt/value.ts";
import type { LeftOut, NamedValues } from "../../../../core/node/left-out.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import { leftOutColumns, leftOutTable } from "../../../base/sqlite/text/left-out-columns.ts";

export const leftOutTableSql = `CREATE TABLE IF NOT EXISTS ${leftOutTable} (id INTEGER PRIMARY KEY, ${leftOutColumns});`;

/** Replaces the entries that came with a snapshot (its sender's) with those of the `former` database and new ones. */
export function keepLeftOut(db: Db, former: Db, entries: readonly LeftOut[]): void {
  const insert = db.prepare(`INSERT INTO ${leftOutTable} VALUES (?, ?, ?, ?, ?, ?, ?, ?)`);
  db.transaction(() => {
    db.exec(`DELETE FROM ${leftOutTable}`);
    const kept = former.prepare(`SELECT * FROM ${leftOutTable}`).raw().safeIntegers();
    for (const row of kept.iterate()) insert.run(row);
    for (const { table, key, action, values, row, reason, writtenMs } of entries) {
      const whole = row === null ? null : objectText(new Map([...key, ...row]));
      // The stamp comes from a peer, so it may not be a valid date.
      const at = new Date(writtenMs).toJSON() as string | null;
      insert.run(null, table, objectText(key), action, objectText(values), whole, reason, at);
    }
  })();
}

export function countLeftOut(statements: StatementCache): number {
  return statements.pluck(`SELECT count(*) FROM ${leftOutTable}`).get() as number;
}

function objectText(values: NamedValues): string {
  const members = [...values].map(([name, value]) => `${JSON.stringify(name)}:${jsonOf(value)}`);
  return `{${members.join(",")}}`;
}

/** JSON that SQLite's JSON functions read back exactly. JSON has no BLOBs, so these become objects. */
function jsonOf(value: Value): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (value instanceof Uint8Array) return `{"hex":"${Buffer.from(value).toString("hex")}"}`;
  const { real } = value;
  if (!Number.isFinite(real)) return real > 0 ? "9e999" : "-9e999";
  return String(real).includes("e") ? String(real) : `${real}.0`;
}
