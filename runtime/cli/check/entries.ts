/** Splits the history that `patina check` reads into entries, whether it is EDN, JSON or Jepsen's log. */
import { stripVTControlCharacters } from "node:util";
import { brief } from "../../../sim/history/operation.ts";
import { EdnReader, integerOf, LineError } from "./edn.ts";
import { jsonMistakeIn } from "../../../core/base/json-mistake.ts";

export interface Entry {
  readonly line: number;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** What precedes an event in `jepsen.log`. In `history.txt` an event begins its line. */
const loggerPattern = /jepsen\.(?:util|print)(?: -|:)\s+/;
const eventPattern = /^[ \t]*\d+[ \t]+:/;
/** What is left of an event whose process or type is damaged. */
const damagedPattern = /^\s*(\d+\s+(\S+\s+:|(invoke|ok|fail|info)\b)|(\S+\s*)?:(invoke|ok|fail)\s)/;

/** @throws LineError */
export function readEntries(given: string): Entry[] {
  const text = given.replace(/\r\n?/g, "\n");
  const reader = new EdnReader(text);
  const first = reader.peek();
  if (!"{[(".includes(first)) return logEntries(stripVTControlCharacters(text), reader.line);
  const entries: Entry[] = [];
  const isJson = /^[[\s]*\{\s*"/.test(text.slice(reader.at));
  const add = (): void => {
    const { at, line } = reader;
    const fields = isJson ? readJson(reader, text) : reader.read();
    if (text[at] !== "{") throw new LineError(line, `expected a map, not ${brief(fields)}`);
    entries.push({ line, fields: fields as Entry["fields"] });
  };
  if (first === "[" || first === "(") for (const _ of reader.elements()) add();
  while (reader.peek() !== "") add();
  return entries;
}

/** JSON's brackets and strings are EDN's, so the EDN reader finds where a value ends. */
function readJson(reader: EdnReader, text: string): unknown {
  const { at, line } = reader;
  reader.skip();
  const json = text.slice(at, reader.at);
  try {
    return parseJson(json);
  } catch {
    const mistake = jsonMistakeIn(json);
    throw new LineError(line + mistake.line - 1, `invalid JSON: ${mistake.why}`);
  }
}

/** Keeps large integers exact. */
export function parseJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = "" }: { source?: string } = {}) =>
    /^-?\d+$/.test(source) ? integerOf(source) : value,
  );
}

/** A log has other messages between its events. These are skipped in `jepsen.log`, but are an error in `history.txt`. */
function logEntries(text: string, firstLine: number): Entry[] {
  const isLog = loggerPattern.test(text);
  return text.split("\n").flatMap((whole, i): Entry | [] => {
    const line = i + 1;
    const logger = loggerPattern.exec(whole);
    const event = logger === null ? whole : whole.slice(logger.index + logger[0].length);
    if (line < firstLine || (isLog && logger === null)) return [];
    if (!eventPattern.test(event)) {
      if ((isLog && !damagedPattern.test(event)) || /^\s*(:nemesis|$)/.test(event)) return [];
      throw new LineError(
        line,
        `expected EDN, JSON or a line of Jepsen's log, not ${brief(whole)}`,
      );
    }
    const reader = new EdnReader(event, line);
    const [process, type, f] = [reader.read(), reader.read(), reader.read()];
    // What follows a failure is free text.
    const value = type === "invoke" || type === "ok" ? reader.read() : null;
    return { line, fields: { process, type, f, value } };
  });
}
