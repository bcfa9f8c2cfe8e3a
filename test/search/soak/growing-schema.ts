/**
 * Random tables, triggers and views that a cluster gets while it runs, as the simulator's `random-schemas`
 * has them: each step of the schema files has more than the one before.
 */
import { Draw } from "../../../sim/random-schema/draw.ts";
import { type SchemaShape, schemaSql, type TableShape } from "../../../sim/random-schema/shape.ts";
import { makeStages } from "../../../sim/random-schema/stages.ts";
import { createRng } from "../../../sim/kernel/rng.ts";

const stagesOfEach = 5;
/** Schemas that are there from the start. */
const schemasAtFirst = 3;
/** Tables beyond these make every reload long and find nothing new. */
const mostSchemas = 16;

export class GrowingSchema {
  readonly #draw: Draw;
  readonly #schemas: { readonly stages: readonly SchemaShape[]; at: number }[] = [];
  readonly #steps: (readonly SchemaShape[])[] = [];

  constructor(seed: string) {
    this.#draw = new Draw(createRng(seed).fork("growing schema"));
    for (let i = 0; i < schemasAtFirst; i++) this.#add();
    this.#keep();
  }

  /** The newest step. */
  get last(): number {
    return this.#steps.length - 1;
  }

  /** Makes the next step: one more schema beside the others, or the next stage of one of them. */
  grow(): void {
    const unfinished = this.#schemas.filter(({ stages, at }) => at + 1 < stages.length);
    const isFull = this.#schemas.length === mostSchemas;
    if (!isFull && (unfinished.length === 0 || this.#draw.chance(30))) this.#add();
    else if (unfinished.length > 0) this.#draw.one(unfinished).at++;
    this.#keep();
  }

  #add(): void {
    const now = "strftime('%Y-%m-%d %H:%M:%f', 'now')";
    const suffix = `_${this.#schemas.length}`;
    const stages = makeStages(this.#draw, { stages: stagesOfEach, now, suffix });
    // A reload refuses a unique index that the rows break, so each comes with its table.
    const first = new Set(stages[0]?.objects);
    const fitting = stages.map(({ tables, objects }) => {
      return {
        tables: tables.map((table) => withoutVaryingDefaults(table, stages)),
        objects: objects.filter((one) => one.unique === undefined || first.has(one)),
      };
    });
    this.#schemas.push({ stages: fitting, at: 0 });
  }

  #keep(): void {
    this.#steps.push(this.#schemas.map(({ stages, at }) => stages[at] as SchemaShape));
  }

  /** The schemas that stand side by side in a step. */
  shapes(step: number): readonly SchemaShape[] {
    return this.#steps[step] ?? [];
  }

  sql(step: number): string {
    return this.shapes(step)
      .flatMap(schemaSql)
      .map((statement) => `${statement};\n`)
      .join("\n");
  }
}

/** A reload refuses a new column whose default is not constant (SC25), so only the table's first columns keep such a default. */
function withoutVaryingDefaults(table: TableShape, stages: readonly SchemaShape[]): TableShape {
  const first = stages.flatMap(({ tables }) => tables).find(({ name }) => name === table.name);
  const columns = table.columns.map((column) =>
    column.isNotNull || first?.columns.some(({ name }) => name === column.name)
      ? column
      : { ...column, sql: column.sql.replace(/ DEFAULT (\(.*\)|current_\w+)/i, "") },
  );
  return { ...table, columns };
}
