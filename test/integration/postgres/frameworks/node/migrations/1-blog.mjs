export const up = (knex) =>
  knex.schema
    .createTable("authors", (table) => {
      table.increments();
      table.string("name").notNullable().unique();
      table.boolean("active").defaultTo(true);
      table.uuid("token").defaultTo(knex.fn.uuid());
      table.timestamps(true, true);
    })
    .createTable("posts", (table) => {
      table.increments();
      table.integer("author_id").references("authors.id").onDelete("CASCADE");
      table.string("title");
      table.enu("status", ["new", "live"]).defaultTo("new");
      table.integer("likes").defaultTo(0);
      table.decimal("price");
      table.float("rating").defaultTo(0.1);
      table.jsonb("meta");
      table.datetime("published").index();
    });

export const down = (knex) => knex.schema.dropTable("posts").dropTable("authors");
