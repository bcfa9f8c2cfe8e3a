/** The built-in test application's tables, used by operator tasks and some faults. Migrations change `items`, never `events`. */
export const commonTables: readonly string[] = [
  "CREATE TABLE items (id TEXT NOT NULL PRIMARY KEY, price INTEGER)",
  "CREATE TABLE events (id TEXT NOT NULL PRIMARY KEY, host TEXT)",
  "CREATE TABLE accounts (id INTEGER NOT NULL PRIMARY KEY, owner TEXT UNIQUE, balance INTEGER, visits INTEGER COUNTER NOT NULL DEFAULT 0)",
];

export const serviceTables: readonly string[] = [
  "CREATE TABLE roles (id TEXT NOT NULL PRIMARY KEY, name TEXT)",
  "CREATE TABLE schema_migrations (id TEXT NOT NULL PRIMARY KEY, name TEXT, dirty INTEGER)",
  "CREATE TABLE applied_steps (id TEXT NOT NULL PRIMARY KEY, name TEXT, dirty INTEGER)",
];

/** Each new item copies the price of this one. So all prices stay equal, unless a migration misses a row or repeats. */
export const firstItem = "INSERT INTO items (id, price) VALUES ('first', 1)";

export function insertItem(id: string): string {
  return `INSERT INTO items (id, price) SELECT '${id}', price FROM items WHERE id = 'first'`;
}
