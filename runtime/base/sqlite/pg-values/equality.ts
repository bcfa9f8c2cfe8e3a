/** The types of which PostgreSQL itself keeps equal values in different forms, such as `1 day` and `24:00:00`, or `[1]` and `[1.0]`. */

export const keepsSpelling = (type: string): boolean => /^(?:interval|jsonb)(?:\[\])?$/.test(type);

/** SQL whose results compare as the values of such a type do. For any other type, it is the value itself. */
export function equalityKey(type: string, sql: string): string {
  if (!keepsSpelling(type)) return sql;
  if (type === "interval") return `pg_interval_us(${sql})`;
  return type === "jsonb" ? `pg_jsonb_key(${sql})` : `pg_array_key(${sql}, '${type}')`;
}
