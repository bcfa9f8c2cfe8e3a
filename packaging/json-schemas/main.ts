/** Writes the JSON Schemas to `docs/schemas`, and those of the API's answers beside their types: `npm run docs:schemas`. */
import { writeFileSync } from "node:fs";
import { jsonSchemaPath } from "../../runtime/cli/config/json-schemas.ts";
import { answerSchemas, answerSchemasPath } from "./answers.ts";
import { configSchema } from "./config.ts";
import { scenarioSchema } from "./scenario.ts";

writeFileSync(jsonSchemaPath("config"), `${JSON.stringify(configSchema)}\n`);
writeFileSync(jsonSchemaPath("scenario"), `${JSON.stringify(scenarioSchema)}\n`);

// A line for each answer, so that a diff shows which have changed.
const answers = Object.entries(answerSchemas()).map(
  ([name, schema]) => `  "${name}": ${JSON.stringify(schema)}`,
);
writeFileSync(answerSchemasPath, `{\n${answers.join(",\n")}\n}\n`);
