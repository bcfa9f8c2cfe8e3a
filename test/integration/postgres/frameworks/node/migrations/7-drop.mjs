export const up = (knex) => knex.schema.alterTable("authors", (table) => table.dropColumn("fax"));

export const down = (knex) => knex.schema.alterTable("authors", (table) => table.string("fax"));
