/** The JSON Schema of a scenario file, from the description by which the simulator reads it. */
import { scenarioFormat } from "../../sim/scenario/parse.ts";

export const scenarioSchema = {
  $schema: "http://json-schema.org/draft-07/schema#",
  title: "Scenario for Patina's simulator",
  ...scenarioFormat.schema,
};
