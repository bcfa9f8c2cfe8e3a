/** Parses bodies other than statements: plain JSON, validated against a schema. Not for hot paths. */
import type { FastifyRequest } from "fastify";
import { type GenericSchema, getDotPath, safeParse } from "valibot";
import { JsonShapeError, JsonSyntaxError } from "./json-text.ts";
import { bodyText } from "../routes/request-options.ts";

/** @throws ServiceError, JsonSyntaxError, JsonShapeError */
export function jsonBody<T>(request: FastifyRequest, schema: GenericSchema<unknown, T>): T {
  return jsonOf(bodyText(request), schema);
}

/** @throws JsonSyntaxError, JsonShapeError */
export function jsonOf<T>(text: string, schema: GenericSchema<unknown, T>): T {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) throw new JsonSyntaxError(error.message);
    throw error;
  }
  const result = safeParse(schema, parsed);
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new JsonShapeError(`${getDotPath(issue) ?? "the body"}: ${issue.message}`);
}
