/** Parses HTTP request bodies other than SQL statements: plain JSON, validated against a schema. Not for hot paths. */
import { type GenericSchema, getDotPath, safeParse } from "valibot";
import { JsonShapeError, JsonSyntaxError } from "../../../client/wire/json-text.ts";
import type { ApiRequest } from "../exchange.ts";
import { bodyText } from "../routes/request-options.ts";

/** The most JSON values in a body. Parsing blocks the thread that serves all clients, and a value costs far more than its bytes. */
const maxValues = 250_000;

/** @throws ServiceError, JsonSyntaxError, JsonShapeError */
export function jsonBody<T>(request: ApiRequest, schema: GenericSchema<unknown, T>): T {
  return jsonOf(bodyText(request), schema);
}

/** @throws JsonSyntaxError, JsonShapeError */
export function jsonOf<T>(text: string, schema: GenericSchema<unknown, T>): T {
  if (text.length > maxValues) checkValueCount(text);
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

/** The bound on repeats keeps the matcher's stack small. */
const insideString = /(?:[^"\\]+|\\.){1,1000}/sy;

/** Counts the commas and opening brackets outside strings. @throws JsonShapeError */
function checkValueCount(text: string): void {
  const marks = /[",[{]/g;
  // Valid JSON has at most two strings (a key and its value) between two counted characters. JSON.parse fails at a third.
  for (let [values, strings] = [0, 0]; strings <= 2 && marks.test(text); ) {
    let at = marks.lastIndex;
    if (text[at - 1] === '"') {
      strings++;
      insideString.lastIndex = at;
      while (insideString.test(text)) at = insideString.lastIndex;
      marks.lastIndex = at + 1;
    } else if (++values <= maxValues) strings = 0;
    else throw new JsonShapeError(`the body has more than ${maxValues} values`);
  }
}
