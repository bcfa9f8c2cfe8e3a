/**
 * Decides whether a parameter such as `[1,2]` is a BLOB or a JSON array; JSON has no other way to send bytes. The decision depends
 * only on where the statement uses the parameter, never on the numbers. If the use does not show which is meant, it is refused.
 */
import type { Value } from "../../../../core/crdt/value.ts";
import { ServiceError, type Statement } from "../node-service.ts";
import { parameterTypes, type ParameterTypes, type Place } from "./parameter-types.ts";
import { type Relations, relationsIn } from "./relation-types.ts";

/** Limited because statements are parsed on the thread that serves everyone. It suffices for SQLite's maximum of parameters. */
const maxSqlLength = 256 * 1024;
const maxCached = 64;
const hint =
  "send JSON as a string. For a BLOB, send numbers from 0 to 255, and write CAST(? AS BLOB) or add " +
  '"lists": "blob" beside "query". To match the elements of a list, write IN (SELECT value FROM json_each(?))';

export class NumberLists {
  readonly #schema: () => readonly string[];
  #statements: readonly string[] | null = null;
  #relations: Relations = new Map();
  readonly #cache = new Map<string, ParameterTypes>();

  /** @param schema the node's CREATE statements */
  constructor(schema: () => readonly string[]) {
    this.#schema = schema;
  }

  /** The statement with a value for each of its `numberLists`. @throws ServiceError */
  resolve({ sql, parameters, numberLists = [] }: Statement): Statement {
    const types = this.#typesOf(sql);
    const copy = Array.isArray(parameters) ? [] : {};
    const values = Object.assign(copy, parameters) as Record<Place, Value>;
    for (const place of numberLists) {
      const [value, type] = [values[place], types.get(place)];
      const subject = `parameter ${typeof place === "number" ? place + 1 : place} is a list of numbers`;
      if (type === "unknown")
        throw refused(`${subject}, and its place does not show whether it is JSON or a BLOB`);
      if (type === "blob" && typeof value === "string")
        throw refused(`${subject}, which is a BLOB here, but not all of them are bytes`);
      if (type === "text" && value instanceof Uint8Array) values[place] = `[${value.join()}]`;
    }
    return { sql, parameters: values };
  }

  #typesOf(sql: string): ParameterTypes {
    if (sql.length > maxSqlLength)
      throw refused("the statement is too long to tell whether its lists of numbers are BLOBs");
    const statements = this.#schema();
    if (statements !== this.#statements) {
      [this.#statements, this.#relations] = [statements, relationsIn(statements)];
      this.#cache.clear();
    }
    const types = this.#cache.get(sql) ?? parameterTypes(sql, this.#relations);
    if (this.#cache.size >= maxCached) this.#cache.clear();
    this.#cache.set(sql, types);
    return types;
  }
}

function refused(why: string): ServiceError {
  return new ServiceError("sql", why, { sqlite: "SQLITE_MISMATCH", hint });
}
