/** Finds the SQL of simulated programs that nodes refused as invalid, since a program may catch the error and hide its mistake. */
import { firstWord } from "../../core/sql/sql-text.ts";
import { shapeOf } from "../faults/call-faults.ts";
import { isMistake, isOfData } from "../measure/sql-errors.ts";
import { show } from "../scenario/json-reader.ts";
import type { Call, Failure } from "./api.ts";

/** PostgreSQL's class 42 without "insufficient privilege", and a wrong number of parameters. */
const invalidStates = /^(42(?!501)\w{3}|08P01)$/;
/** No schema would make such a statement valid. */
const malformedCodes = /^(42601|42P02|08P01|SQLITE_RANGE|bad_parameter)$/;
const malformedMessages = /syntax error|^unrecognized token|^incomplete input/;
const rowWrites = ["INSERT", "REPLACE", "UPDATE", "DELETE", "MERGE"];
const definitions = ["CREATE", "ALTER", "DROP"];

export interface InvalidStatement {
  readonly call: Call;
  readonly text: string;
  /** Whether the program may have asked only to learn what the schema has, as ORMs do. */
  readonly mayProbe: boolean;
}

export class InvalidStatements {
  readonly #refused = new Map<string, readonly [Call, Failure]>();
  readonly #succeeded = new Set<string>();
  #hasMigration = false;

  /** Adds the calls of a run. */
  add(history: readonly Call[]): this {
    for (const call of history.filter(({ via }) => via !== undefined)) {
      const { answer } = call;
      const shape = shapeOf(sqlOf(call));
      this.#hasMigration ||= isMigration(call);
      if (answer === null || shape === "") continue;
      if (answer.ok) this.#succeeded.add(shape);
      else if (isInvalid(answer) && !this.#refused.has(shape))
        this.#refused.set(shape, [call, answer]);
    }
    return this;
  }

  /** The refused statements that never succeeded. @param isSchemaFixed false if anything but a call may change the schema */
  found(isSchemaFixed = true): InvalidStatement[] {
    return Array.from(this.#refused)
      .filter(([shape]) => !this.#succeeded.has(shape))
      .map(([shape, [call, { code, sqlite = code, error }]]) => {
        const isMalformed = malformedCodes.test(sqlite) || malformedMessages.test(error);
        const mustFit = isSchemaFixed && !this.#hasMigration && begins(call, rowWrites);
        // Without the host and the values, so that runs have the same text.
        const program = call.client.replace(/@[^@]*$/, "");
        const text = `programs.${program}: a statement is wrong: ${error}, in ${show(shape)}`;
        return { call, text, mayProbe: !isMalformed && !mustFit };
      });
  }
}

function isInvalid({ code, sqlite, error }: Failure): boolean {
  if (sqlite !== undefined) return isMistake(sqlite) && !isOfData(error);
  return invalidStates.test(code) || code === "not_readonly" || code === "bad_parameter";
}

function isMigration(call: Call): boolean {
  return begins(call, definitions) || /^POST \/v1\/(schema|migrations)\b/.test(call.route ?? "");
}

function begins(call: Call, words: readonly string[]): boolean {
  return sqlOf(call)
    .split(";")
    .some((sql) => words.includes(firstWord(sql)));
}

function sqlOf({ statements }: Call): string {
  return statements.map(({ sql }) => sql).join("; ");
}
