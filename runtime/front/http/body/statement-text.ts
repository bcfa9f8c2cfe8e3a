/**
 * Parses the JSON forms in which HTTP clients send SQL statements: `"sql"`, `["sql", [params]]`, `["sql", {":name": value}]`,
 * `{"query": "sql", "params": […]}` or `{"query": "sql", "named_params": {…}}`.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import { type Statement, ServiceError } from "../../../engine/service/node-service.ts";
import { eachVariable, maxVariables } from "../../../../core/sql/sql-text.ts";
import { compactJson, JsonShapeError, JsonText } from "../../../client/wire/json-text.ts";
import { statementForms } from "../../../client/wire/statement-forms.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { ApiError } from "../api-error.ts";

type Given = Required<Pick<Statement, "parameters" | "numberLists">>;

const noParameters: readonly Value[] = [];

/** @throws JsonSyntaxError, JsonShapeError */
export function parseStatement(text: string): Statement {
  const json = new JsonText(text);
  try {
    const result = statement(json);
    json.end();
    return result;
  } catch (error) {
    throw syntaxFirst(text, error);
  }
}

/** Yields to the event loop during a long list, so that others are served. @throws JsonSyntaxError, JsonShapeError */
export async function parseStatements(text: string): Promise<Statement[]> {
  const json = new JsonText(text);
  const slice = new TimeSlice();
  try {
    if (json.peek() !== "[") throw new JsonShapeError("the body must be a list of statements");
    json.expect("[");
    const statements: Statement[] = [];
    if (!json.takes("]")) {
      do {
        statements.push(statement(json));
        if (slice.isOver) await slice.next();
      } while (json.more("]"));
    }
    json.end();
    return statements;
  } catch (error) {
    throw syntaxFirst(text, error);
  }
}

/** Invalid JSON is reported as a syntax error, even if a shape error came first. */
function syntaxFirst(text: string, error: unknown): unknown {
  if (!(error instanceof JsonShapeError)) return error;
  try {
    checkSyntax(text);
    return error;
  } catch (syntax) {
    return syntax;
  }
}

function checkSyntax(text: string): void {
  const json = new JsonText(text);
  json.skip();
  json.end();
}

function statement(json: JsonText): Statement {
  switch (json.peek()) {
    case '"':
      return { sql: json.string(), parameters: noParameters };
    case "[":
      return pair(json);
    case "{":
      return verbose(json);
    default:
      json.skip();
      throw new JsonShapeError(statementForms);
  }
}

function pair(json: JsonText): Statement {
  json.expect("[");
  if (json.peek() !== '"') throw new JsonShapeError(statementForms);
  const sql = json.string();
  if (!json.more("]")) throw new JsonShapeError(statementForms);
  const given = json.peek() === "{" ? named(json) : list(json);
  if (json.more("]")) throw new JsonShapeError(statementForms);
  return withParameters(sql, given);
}

function verbose(json: JsonText): Statement {
  let sql: string | null = null;
  let positional: Given | null = null;
  let byName: Given | null = null;
  let listsAreBlobs = false;
  let unknownKey: string | null = null;
  json.expect("{");
  if (json.takes("}")) throw new JsonShapeError(statementForms);
  do {
    const key = json.string();
    json.expect(":");
    if (key === "query") {
      if (json.peek() !== '"') throw new JsonShapeError('"query" must be a string');
      sql = json.string();
    } else if (key === "params") positional = json.takesWord("null") ? null : list(json);
    else if (key === "named_params") byName = json.takesWord("null") ? null : named(json);
    else if (key === "lists") {
      listsAreBlobs = json.peek() === '"' && json.string() === "blob";
      if (!listsAreBlobs) throw new JsonShapeError('"lists" can only be "blob"');
    } else {
      unknownKey ??= key;
      json.skip();
    }
  } while (json.more("}"));
  if (sql === null) throw new JsonShapeError(statementForms);
  const given = positional ?? byName;
  // Corrosion, whose API this one follows, ignores unknown keys. So a key is refused only if the statement could not run anyway.
  if (given === null && unknownKey !== null && hasVariables(sql)) throw unknownKeyError(unknownKey);
  if (given === null) return { sql, parameters: noParameters };
  if (!listsAreBlobs) return withParameters(sql, given);
  const values = given.parameters as Readonly<Record<number | string, Value>>;
  if (given.numberLists.some((place) => typeof values[place] === "string"))
    throw new JsonShapeError("a BLOB is a list of whole numbers from 0 to 255");
  return { sql, parameters: given.parameters };
}

function hasVariables(sql: string): boolean {
  let found = false;
  eachVariable(sql, () => (found = true));
  return found;
}

function unknownKeyError(key: string): JsonShapeError {
  const name = JSON.stringify(key.slice(0, 100));
  return new JsonShapeError(`unknown key ${name}: parameters go in "params" or "named_params"`);
}

function withParameters(sql: string, { parameters, numberLists }: Given): Statement {
  return numberLists.length === 0 ? { sql, parameters } : { sql, parameters, numberLists };
}

function list(json: JsonText): Given {
  if (json.peek() !== "[") throw new JsonShapeError("parameters must be a list or an object");
  json.expect("[");
  const values: Value[] = [];
  const numberLists: number[] = [];
  if (json.takes("]")) return { parameters: values, numberLists };
  do {
    if (values.length === maxVariables) throw tooMany();
    values.push(parameter(json, values.length, numberLists));
  } while (json.more("]"));
  return { parameters: values, numberLists };
}

function named(json: JsonText): Given {
  if (json.peek() !== "{") throw new JsonShapeError("named parameters must be an object");
  json.expect("{");
  const entries: [string, Value][] = [];
  const numberLists: string[] = [];
  if (!json.takes("}")) {
    do {
      if (entries.length === maxVariables) throw tooMany();
      const name = json.string();
      json.expect(":");
      entries.push([name, parameter(json, name, numberLists)]);
    } while (json.more("}"));
  }
  return { parameters: Object.fromEntries(entries), numberLists };
}

/**
 * Booleans are 0 and 1, and a list or object is its own JSON as TEXT. A list of numbers may be a BLOB, so its `place`
 * is added to `numberLists`.
 */
function parameter<Place>(json: JsonText, place: Place, numberLists: Place[]): Value {
  switch (json.peek()) {
    case '"':
      return json.string();
    case "[": {
      const value = json.bytes() ?? compactJson(json.skip());
      if (typeof value !== "string" || /^\[[-+.,\deE]*\]$/.test(value)) numberLists.push(place);
      return value;
    }
    case "{":
      return compactJson(json.skip());
    case "n":
      if (json.takesWord("null")) return null;
      break;
    case "t":
      if (json.takesWord("true")) return 1;
      break;
    case "f":
      if (json.takesWord("false")) return 0;
  }
  return json.number();
}

function tooMany(): ApiError {
  return new ServiceError(
    "sql",
    `too many parameters in a statement (the limit is ${maxVariables})`,
    {
      sqlite: "SQLITE_RANGE",
      hint: "send the rows in several statements of one transaction",
    },
  );
}
