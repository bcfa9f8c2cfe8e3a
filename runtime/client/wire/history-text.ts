/** The JSON of `history.ts`, in which values keep their exact form. */
import type { Value } from "../../../core/crdt/value.ts";
import type { HistoryAnswer, HistoryChange, HistoryStatement } from "./history.ts";
import { exactRowText, exactText } from "./value-text.ts";

export function historyText({ transactions, ...rest }: HistoryAnswer): string {
  const texts = transactions.map(({ statements, changes, ...plain }) =>
    joined(plain, {
      statements: statements === null ? "null" : listText(statements.map(statementText)),
      changes: listText(changes.map(changeText)),
    }),
  );
  return joined(rest, { transactions: listText(texts) });
}

function statementText({ parameters, ...plain }: HistoryStatement): string {
  const text = Array.isArray(parameters)
    ? exactRowText(parameters)
    : valuesText(parameters as Record<string, Value>);
  return joined(plain, { parameters: text });
}

function changeText({ key, old, new: next, ...plain }: HistoryChange): string {
  return joined(plain, { key: valuesText(key), old: valuesText(old), new: valuesText(next) });
}

function valuesText(values: Readonly<Record<string, Value>> | null): string {
  if (values === null) return "null";
  const entries = Object.entries(values);
  return `{${entries.map(([name, value]) => `${JSON.stringify(name)}:${exactText(value)}`).join()}}`;
}

const listText = (texts: readonly string[]): string => `[${texts.join()}]`;

/** @param plain not empty @param texts further members, which are JSON already */
function joined(plain: object, texts: Readonly<Record<string, string>>): string {
  const more = Object.entries(texts).map(([name, text]) => `,"${name}":${text}`);
  return `${JSON.stringify(plain).slice(0, -1)}${more.join("")}}`;
}
