/** A simulated workload that checks that an expression in PostgreSQL's DDL means what it means in a query, or is refused. */
import { unicodeCaseMark } from "../../../../base/sqlite/text/case-folding.ts";
import type { Workload } from "../../application/workload.ts";
import type { Comparison } from "./trials.ts";

export const expressions: Workload<Comparison> = {
  tables: [
    "CREATE TABLE people (id TEXT NOT NULL PRIMARY KEY, name TEXT)",
    // As PostgreSQL's DDL writes it.
    `CREATE UNIQUE INDEX people_name ON people (lower(${unicodeCaseMark} name))`,
  ],
  programs: { client: new URL("./expressions-client.ts", import.meta.url) },
  judge: (stage) => ({
    heard({ place, sql, inQuery, inSchema }, { node }) {
      if (inQuery === inSchema) return;
      const text = `an expression gives ${inQuery} in a query, but ${inSchema} in a ${place}: ${sql}`;
      stage.report("expressions", place.replace(" ", "-"), node, text);
    },
  }),
};
