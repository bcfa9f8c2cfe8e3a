/** Parses bodies other than statements: plain JSON, validated against a schema. Not for hot paths. */
import type { FastifyRequest } from "fastify";
import { type GenericSchema, getDotPath, safeParse } from "valibot";
import { JsonShapeError, JsonSyntaxError } from "./json-text.ts";
import { bodyText } from "../routes/request-options.ts";

/** These bodies are parsed on the thread that serves everyone, and each value costs far more than its bytes. */
const maxValues = 250_000;

/** @throws ServiceError, JsonSyntaxError, JsonShapeError */
export function jsonBody<T>(request: FastifyRequest, schema: GenericSchema<unknown, T>): T {
  return jsonOf(bodyText(request), schema);
}

/** @throws JsonSyntaxError, JsonShapeError */
export function jsonOf<T>(text: string, schema: GenericSchema<unknown, T>): T {
  const starts = /[,[{]/g;
  for (let count = 0; text.length > maxValues && starts.test(text); count++) {
    if (count === maxValues)
      throw new JsonShapeError(`the body has more than ${maxValues} commas and brackets`);
  }
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) throw new JsonSyntaxError(error.message);
    throw error;
  }
  const result = safeParse(schema, parsed, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new JsonShapeError(`${getDotPath(issue) ?? "the body"}: ${issue.message}`);
}
