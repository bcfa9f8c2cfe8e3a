/** Reads a JSON file given to a command. */
import { readText } from "../../engine/config/read-text.ts";
import { orUsageError, usageError } from "./exit-codes.ts";

/**
 * @param hint shown if the file is not JSON; says how to create a valid one
 * @throws CliError (exit 2) if the file cannot be read or is not JSON
 */
export function readJsonFile(file: string, hint: string): unknown {
  const text = orUsageError(`cannot read ${file}`, () => readText(file));
  try {
    return JSON.parse(text);
  } catch {
    throw usageError(`${file}: ${hint}`);
  }
}
