export const up = (knex) =>
  knex.schema
    .createTable("authors", (table) => {
      table.increments();
      table.string("full_name").notNullable().unique();
      table.string("fax");
      table.uuid("token").defaultTo(knex.fn.uuid());
      table.timestamps(true, true);
    })
    .createTable("articles", (table) => {
      table.increments();
      table.integer("author_id");
      table.string("title");
      table.enu("status", ["new", "live"]).defaultTo("new");
      table.integer("likes").defaultTo(0);
      table.decimal("price");
      table.float("rating").defaultTo(0.1);
      table.jsonb("meta");
      table.datetime("published");
    });

export const down = (knex) => knex.schema.dropTable("articles").dropTable("authors");
