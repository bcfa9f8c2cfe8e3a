/** Writes the JSON Schemas to `docs/schemas`: `npm run docs:schemas`. */
import { writeFileSync } from "node:fs";
import { jsonSchemaPath } from "../../runtime/cli/config/json-schemas.ts";
import { configSchema } from "./config.ts";
import { scenarioSchema } from "./scenario.ts";

writeFileSync(jsonSchemaPath("config"), `${JSON.stringify(configSchema)}\n`);
writeFileSync(jsonSchemaPath("scenario"), `${JSON.stringify(scenarioSchema)}\n`);
