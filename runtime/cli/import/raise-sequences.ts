/** Makes the cluster's sequences go on where those of a dump stood. It never sets one back, so an import can be repeated. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { rightTo, sequencesOf } from "../../../core/schema/sequences.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import type { PatinaClient } from "../../client/client.ts";
import { objectsOf } from "../schema/schema-model.ts";
import type { Dump } from "./source.ts";

/** @param only the value of `--table` @throws PatinaError */
export async function raiseSequences(
  client: PatinaClient,
  { positions }: Dump,
  only: string | undefined,
  note: (text: string) => void,
): Promise<void> {
  if (positions.size === 0) return;
  const sequences = sequencesOf(objectsOf(await client.schema()));
  const tables = only?.split(",").map((name) => foldCase(name.trim()));
  const statements = [...positions].flatMap(([name, { value, isUsed }]) => {
    const sequence = sequences.get(foldCase(name));
    if (sequence === undefined || tables?.includes(rightTo(sequence)) === false) return [];
    if (value >= sequence.minvalue && value <= sequence.maxvalue)
      return `SELECT raiseval(${quoteText(name)}, ${value}, ${isUsed})`;
    note(`left out the position of sequence ${name}: ${value} is out of its bounds`);
    return [];
  });
  if (statements.length > 0) await client.transaction(statements);
}
