/** Runs generated statements on PostgreSQL and through the translator, and compares the answers. */
import { usualStyle } from "../../../runtime/base/sqlite/pg-values/text-forms.ts";
import { Generator } from "./generator.ts";
import { difference, type Twins } from "./twins.ts";

export interface Tally {
  /** The same rows, names and types. */
  same: number;
  /** The same class of error. */
  failed: number;
  /** With 0A000. */
  refused: number;
  /** Only one of them evaluated an expression that fails. SQL leaves the order of evaluation open. */
  unevaluated: number;
  readonly differences: string[];
}

export async function search(twins: Twins, count: number, seed: string): Promise<Tally> {
  const tally: Tally = { same: 0, failed: 0, refused: 0, unevaluated: 0, differences: [] };
  const generator = new Generator(seed);
  for (let n = 0; n < count; n++) {
    if (n % 200 === 0) {
      await twins.set(usualStyle);
      await twins.load(generator.inserts());
      await twins.writeAsIs(generator.untranslatedInsert());
      await twins.set(generator.style());
    }
    const statement = generator.next();
    const { ours, theirs } = await twins.run(statement);
    const found = difference(statement.sql, ours, theirs);
    const errors = [ours.error, theirs.error];
    const isOfData =
      errors.some((code) => code?.startsWith("22")) &&
      errors.every((code) => code === null || /^2[23]/.test(code));
    if (ours.error === "0A000") tally.refused++;
    else if (found === null) tally[ours.error === null ? "same" : "failed"]++;
    else if (isOfData && !statement.strict) tally.unevaluated++;
    else
      tally.differences.push(
        `${statement.sql} ${JSON.stringify(statement.parameters)}\n  ${found}`,
      );
  }
  await twins.set(usualStyle);
  return tally;
}
