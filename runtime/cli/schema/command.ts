/** `patina schema`. */
import type { ApplyFlags, SchemaFlags, UndoFlags } from "./schema.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

const files = "schema files, or folders of them, that together hold the complete schema";

export const add: AddCommand = (program, done) => {
  const schema = program
    .command("schema")
    .description("Plans, applies and undoes schema changes for the entire cluster.")
    .enablePositionalOptions();
  withExamples(schema, ["patina schema plan schema.sql", "patina schema apply schema.sql"]);

  const plan = nodeOptions(
    schema
      .command("plan")
      .description("Shows what applying this schema would change, without changing anything.")
      .argument("<files...>", files),
  ).action(async (paths: string[], options: SchemaFlags & CommonFlags) => {
    const { schemaPlanCommand } = await import("./schema.ts");
    done(await schemaPlanCommand(paths, options, await terminal(options)));
  });
  common(withExamples(plan, ["patina schema plan schema.sql"]), "print one JSON object");

  const apply = nodeOptions(
    schema
      .command("apply")
      .description("Applies this schema on all nodes.")
      .argument("<files...>", files)
      .option(
        "--allow-destructive",
        "drop tables and columns that the files lack, change or set aside the rows that the plan counts, and rewrite tables that cannot be changed in place",
      )
      .option(
        "--plan <ID>",
        "apply only if the schema and the files have not changed since this plan was made",
      ),
  ).action(async (paths: string[], options: ApplyFlags & CommonFlags) => {
    const { schemaApplyCommand } = await import("./schema.ts");
    done(await schemaApplyCommand(paths, options, await terminal(options)));
  });
  common(withExamples(apply, ["patina schema apply schema.sql"]), "print one JSON object");

  const undo = nodeOptions(
    schema
      .command("undo")
      .description(
        "Undoes the last schema change of the past seven days, whichever node applied it, " +
          "and restores the data that it dropped. Repeat to undo earlier changes.",
      )
      .option(
        "--allow-destructive",
        "allow dropping the tables and columns that the change added; needed even if they " +
          "are empty on this node",
      )
      .option("--allow-incomplete", "proceed even if this node may lack some of the dropped rows")
      .option("--change <ID>", "undo only if this is the last change still in effect"),
  ).action(async (options: UndoFlags & CommonFlags) => {
    const { schemaUndoCommand } = await import("./schema.ts");
    done(await schemaUndoCommand(options, await terminal(options)));
  });
  common(withExamples(undo, ["patina schema undo"]), "print one JSON object");

  const adopt = nodeOptions(
    schema
      .command("adopt")
      .description(
        "Takes over the rows that wait for the node that changed a primary key, if that " +
          "node is permanently lost.",
      ),
  ).action(async (options: SchemaFlags & CommonFlags) => {
    const { schemaAdoptCommand } = await import("./schema.ts");
    done(await schemaAdoptCommand(options, await terminal(options)));
  });
  common(withExamples(adopt, ["patina schema adopt"]), "print one JSON object");

  const show = nodeOptions(
    schema.command("show").description("Prints a node's current schema, as a schema file."),
  ).action(async (options: SchemaFlags & CommonFlags) => {
    const { schemaShowCommand } = await import("./schema.ts");
    done(await schemaShowCommand(options, await terminal(options)));
  });
  common(withExamples(show, ["patina schema show > schema.sql"]), "print one JSON object");
};
