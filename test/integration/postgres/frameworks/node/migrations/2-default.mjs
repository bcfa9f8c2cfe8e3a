export const up = (knex) =>
  knex.schema.alterTable("authors", (table) =>
    table.boolean("active").notNullable().defaultTo(true),
  );

export const down = (knex) =>
  knex.schema.alterTable("authors", (table) => table.dropColumn("active"));
