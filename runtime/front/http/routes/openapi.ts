/** The content of `/v1/openapi.json`, made from the validators of requests and the types of answers. */
import { type GenericSchema, getDescription, type ObjectEntries } from "valibot";
import packageJson from "../../../../package.json" with { type: "json" };
import type { Route } from "../server/router.ts";
import type { Answers } from "./answers.ts";

export interface RouteSchema<Name extends keyof Answers = keyof Answers> {
  readonly summary: string;
  readonly query?: { readonly entries: ObjectEntries };
  readonly headers?: readonly string[];
  /** A validator, or one of the JSON Schemas below. */
  readonly body?: object;
  /** The type and the description of the answer with status 200, if that is JSON. */
  readonly answer?: readonly [Name, string];
  /** Other responses, by status. */
  readonly responses?: Readonly<Record<string, object>>;
}

const text = { type: "string" };

// Statements are on the hot path, and their numbers must stay exact. So `statement-text.ts` parses them, and no validator.
const parameter = {
  description:
    "A list of numbers is a BLOB or JSON, by its place in the statement; another list or object is its JSON as TEXT.",
  anyOf: ["null", "boolean", "number", "string", "array", "object"].map((type) => ({ type })),
};
export const parameterList = { type: "array", items: parameter };
const byName = {
  type: "object",
  description: "Names include their prefix: :name, @name or $name.",
  additionalProperties: parameter,
};
export const statement = {
  oneOf: [
    { ...text, description: "SQL" },
    {
      type: "array",
      prefixItems: [text, { oneOf: [parameterList, byName] }],
      minItems: 2,
      maxItems: 2,
    },
    {
      type: "object",
      required: ["query"],
      properties: {
        query: text,
        params: parameterList,
        named_params: byName,
        lists: { enum: ["blob"] },
      },
    },
  ],
};

export function json(name: keyof Answers, description: string): object {
  const schema = { $ref: `#/components/schemas/${name}` };
  return { description, content: { "application/json": { schema } } };
}

/** The responses of a route that answers in NDJSON. */
export function lines(description: string): Record<string, object> {
  return { 200: { description, content: { "application/x-ndjson": { schema: text } } } };
}

/** Builds the OpenAPI document. */
export async function describeApi(routes: readonly Route[]): Promise<object> {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    if (route.schema === null) continue;
    const methods = (paths[route.path.replace(/:(\w+)/, "{$1}")] ??= {});
    methods[route.method.toLowerCase()] = operationOf(route, route.schema);
  }
  // Few nodes are ever asked for the document, so none loads this or the converter at its start.
  const { default: schemas } = await import("./answers.json", { with: { type: "json" } });
  return {
    openapi: "3.1.0",
    info: {
      title: "Patina",
      description: "The HTTP API of a node. See docs/reference/http.md for the full reference.",
      version: packageJson.version,
      license: { name: "Apache-2.0" },
    },
    components: { securitySchemes: { token: { type: "http", scheme: "bearer" } }, schemas },
    paths: await withJsonSchemas(paths),
    security: [{ token: [] }],
  };
}

/** Replaces each validator, at any depth, by its JSON Schema. */
async function withJsonSchemas(paths: object): Promise<unknown> {
  const { toJsonSchema } = await import("@valibot/to-json-schema");
  // JSON Schema cannot express some checks, such as a length in bytes.
  const config = { target: "draft-2020-12", typeMode: "input", errorMode: "ignore" } as const;
  const convert = (_: string, value: unknown): unknown =>
    typeof value === "object" && value !== null && "~standard" in value
      ? { ...toJsonSchema(value as GenericSchema, config), $schema: undefined }
      : value;
  return JSON.parse(JSON.stringify(paths, convert));
}

const failed = { "4XX": json("Error", "Client error"), "5XX": json("Error", "Server error") };

/** Members that are undefined are left out of the JSON. */
function operationOf({ path, access }: Route, schema: RouteSchema): object {
  const { summary, body, answer, responses } = schema;
  const [, ...names] = path.split(":");
  const parameters = [
    ...Object.entries(schema.query?.entries ?? {}).map(([name, entry]) => ({
      schema: entry,
      in: "query",
      name,
      required: entry.type !== "optional",
      description: getDescription(entry),
    })),
    ...names.map((name) => ({ schema: text, in: "path", name, required: true })),
    ...(schema.headers ?? []).map((name) => ({
      schema: text,
      in: "header",
      name,
      required: false,
    })),
  ];
  return {
    summary,
    requestBody: body && {
      required: true,
      content: { "application/json": { schema: body } },
      description: "description" in body ? body.description : undefined,
    },
    parameters: parameters.length === 0 ? undefined : parameters,
    security: access === "open" ? [] : undefined,
    responses:
      answer === undefined && responses === undefined
        ? { 200: { description: "Default Response" } }
        : { 200: answer && json(...answer), ...failed, ...responses },
  };
}
