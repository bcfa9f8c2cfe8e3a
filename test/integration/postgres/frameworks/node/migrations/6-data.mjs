export const up = async (knex) => {
  await knex.schema.alterTable("authors", (table) => table.string("handle"));
  await knex("authors").update({ handle: knex.raw("lower(name)") });
  await knex.schema.alterTable("authors", (table) =>
    table.string("handle").notNullable().defaultTo("").alter(),
  );
};

export const down = (knex) =>
  knex.schema.alterTable("authors", (table) => table.dropColumn("handle"));
