export const up = (knex) => knex.schema.alterTable("posts", (table) => table.index("published"));

export const down = (knex) =>
  knex.schema.alterTable("posts", (table) => table.dropIndex("published"));
