export const up = (knex) =>
  knex.schema.alterTable("posts", (table) =>
    table.foreign("author_id").references("authors.id").onDelete("CASCADE"),
  );

export const down = (knex) =>
  knex.schema.alterTable("posts", (table) => table.dropForeign("author_id"));
