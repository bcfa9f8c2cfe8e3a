export const up = (knex) =>
  knex.schema
    .alterTable("authors", (table) => table.renameColumn("full_name", "name"))
    .renameTable("articles", "posts");

export const down = (knex) =>
  knex.schema
    .alterTable("authors", (table) => table.renameColumn("name", "full_name"))
    .renameTable("posts", "articles");
