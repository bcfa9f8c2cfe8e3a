/**
 * Recognizes the tables in which tools record migrations, by their default names. Nothing else tells a migration without DDL from
 * an ordinary transaction. Such a migration must still run only once if its tool takes no lock, and be refused in a minority.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";

const historyTables = new Set([
  "__drizzle_migrations",
  "__efmigrationshistory",
  "_prisma_migrations",
  "_sqlx_migrations",
  "alembic_version",
  "databasechangelog",
  "django_migrations",
  "flyway_schema_history",
  "goose_db_version",
  "knex_migrations",
  "kysely_migration",
  "pgmigrations",
  "schema_migrations",
  "sequelizemeta",
]);

export function isHistoryTable(name: string): boolean {
  return historyTables.has(foldCase(name));
}

/** Knex, Kysely and Liquibase have a table with one row beside their history. Some update it at every start. */
export function isLockTable(name: string): boolean {
  return /lock$/i.test(name) && isHistoryTable(name.replace(/_?lock$/i, ""));
}
