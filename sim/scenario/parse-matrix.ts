/** Parses the `network.latencyMatrix` of a scenario file. */
import {
  defaulted,
  either,
  flag,
  type Format,
  key,
  list,
  nonEmptyList,
  number,
  object,
  optional,
  refine,
  text,
} from "./format.ts";
import { at, type JsonObject, ScenarioError } from "./json-reader.ts";
import type { LatencyMatrix } from "./scenario.ts";

/** At most one hour: a longer latency is probably in the wrong unit. */
export const delay = number(0, 3_600_000);

const square = refine(nonEmptyList(list(delay)), (rows, path) => {
  const i = rows.findIndex((row) => row.length !== rows.length);
  if (i < 0) return rows;
  throw new ScenarioError(
    `${path}[${i}]`,
    `has ${rows[i]?.length} delays; it needs one for each of the ${rows.length} rows`,
  );
});

const roundTrip = defaulted("the delays are those of round trips", flag, false);
const regions = optional("the region of each row", list(text));

const inline = refine(
  object({ ms: key("the delays", square), regions, roundTrip }),
  ({ ms: given, regions: names, roundTrip: isRoundTrip }, path): LatencyMatrix => {
    const ms = given.map((row) => row.map((cell) => (isRoundTrip ? cell / 2 : cell)));
    if (names === undefined) return { ms };
    if (names.length === ms.length && new Set(names).size === ms.length)
      return { regions: names, ms };
    const problem = `must be ${ms.length} different names, one for each row`;
    throw new ScenarioError(at(path, "regions"), problem);
  },
);

/** A file is replaced by its delays before the scenario is parsed. */
const inFile: Format<never> = {
  schema: { anyOf: [text.schema, object({ file: key("CSV", text), regions, roundTrip }).schema] },
  read(_, path) {
    throw new ScenarioError(
      path,
      "names a file, which only patina sim and runStudy read; write latencyMatrix: readLatencyMatrix(FILE)",
    );
  },
};

export const matrix = either({ rows: refine(square, (ms) => ({ ms })), inline, inFile }, (json) => {
  if (Array.isArray(json)) return "rows";
  const namesFile = typeof json === "string" || (json as JsonObject)["file"] !== undefined;
  return namesFile ? "inFile" : "inline";
});
