/**
 * Expresses PostgreSQL's usual column defaults (UUIDs, the current time) in SQLite's own functions, since a schema cannot call
 * those of `pg-values`. The importer writes them, and the system catalogs show them under their PostgreSQL names.
 */

const hexDigits = (n: number): string => `substr(hex(randomblob(${n})), 1, ${n})`;
/** The digits that follow the version (RFC 9562). */
const uuidEnd = `${hexDigits(3)}, 8 + (random() & 3), ${hexDigits(3)}, hex(randomblob(6))`;
const nowMs = "CAST(round(unixepoch('subsec') * 1000) AS INTEGER)";

export const randomUuid = `lower(printf('%s-%s-4%s-%x%s-%s', hex(randomblob(4)), hex(randomblob(2)), ${uuidEnd}))`;
export const timeUuid = `lower(printf('%08x-%04x-7%s-%x%s-%s', ${nowMs} >> 16, ${nowMs} & 65535, ${uuidEnd}))`;

/**
 * The current time as a column of this type stores it, without trailing zeros. SQLite's clock has three decimal places.
 * @param shifts modifiers of SQLite's time functions
 */
export function currentTime(type: string, places = 3, shifts: readonly string[] = []): string {
  const args = ["now", ...shifts].map((one) => `'${one}'`).join(", ");
  const name = type.startsWith("timestamp") ? "datetime" : type;
  if (type === "date" || places === 0) {
    const keyword = name === "datetime" ? "TIMESTAMP" : name.toUpperCase();
    return shifts.length === 0 ? `CURRENT_${keyword}` : `${name}(${args})`;
  }
  const exact = `${name}(${args}, 'subsec')`;
  const cut = places < 3 ? `substr(${exact}, 1, ${(type === "time" ? 9 : 20) + places})` : exact;
  return `rtrim(rtrim(${cut}, '0'), '.')`;
}

/** PostgreSQL's name for one of these defaults in a column of this type. Without a mark, the time is in UTC. */
export function postgresDefault(sql: string, type: string): string | undefined {
  if (sql === randomUuid) return "gen_random_uuid()";
  if (sql === timeUuid) return "uuidv7()";
  if (sql !== currentTime("timestamp") && sql !== currentTime("time")) return undefined;
  return type === "timestamptz" ? "now()" : "timezone('UTC', now())";
}
