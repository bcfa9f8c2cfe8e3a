/** Rows as a CSV or JSON file. */
import type { Value } from "../../core/crdt/value.ts";
import { sheetText } from "../../runtime/service/csv.ts";
import { valueText } from "../../runtime/service/value-text.ts";
import { h } from "../ui/dom.ts";
import { bytes, count } from "./format.ts";
import { textOf } from "./values.ts";
import { button, download, messageOf, toast } from "./widgets.ts";

export interface RowSource {
  readonly columns: readonly string[];
  [Symbol.asyncIterator](): AsyncIterator<readonly Value[]>;
}

/** The file is put together in the tab's memory. */
const maxLength = 200_000_000;

interface Format {
  readonly type: string;
  readonly start: string;
  readonly end: string;
  line(row: readonly Value[], i: number): string;
}

/** Text that a spreadsheet would run as a formula gets an apostrophe. The byte-order mark tells Excel that it is UTF-8. */
function csv(columns: readonly string[]): Format {
  const field = (value: Value): string =>
    typeof value === "string" ? sheetText(value) : textOf(value);
  const line = (row: readonly Value[]): string => `${row.map(field).join(",")}\r\n`;
  return { type: "text/csv", start: `\ufeff${line(columns)}`, end: "", line };
}

/** A list of objects, with values as in the HTTP API. A column name that is repeated gets a number. */
function json(columns: readonly string[]): Format {
  const names = new Set<string>();
  for (const column of columns) {
    let name = column;
    for (let n = 2; names.has(name); n++) name = `${column}_${n}`;
    names.add(name);
  }
  const keys = [...names].map((name) => JSON.stringify(name));
  const line = (row: readonly Value[], i: number): string =>
    `${i === 0 ? "" : ","}\n{${row.map((value, k) => `${keys[k]}:${valueText(value)}`).join(",")}}`;
  return { type: "application/json", start: "[", end: "\n]\n", line };
}

async function save(name: string, source: RowSource, formatOf: typeof csv): Promise<void> {
  const format = formatOf(source.columns);
  const parts: BlobPart[] = [];
  let [text, rows, length] = [format.start, 0, 0];
  for await (const row of source) {
    text += format.line(row, rows++);
    if (text.length < 2 ** 20) continue;
    parts.push(new Blob([text]));
    length += text.length;
    text = "";
    if (length > maxLength)
      throw new Error(`The file would be larger than ${bytes(maxLength)}. Use patina export.`);
  }
  download(name, [...parts, text, format.end], format.type);
  toast(`Exported ${count(rows, "row")}.`);
}

export function exportButtons(name: string, open: () => Promise<RowSource>): HTMLElement {
  const buttons = Object.entries({ csv, json }).map(([extension, format]) => {
    const run = async (): Promise<void> => {
      if (control.ariaBusy === "true") return;
      control.ariaBusy = "true";
      try {
        await save(`${name}.${extension}`, await open(), format);
      } catch (error) {
        toast(messageOf(error), "bad");
      }
      control.ariaBusy = null;
    };
    const label = `Export as ${extension.toUpperCase()}`;
    const control = button(
      extension.toUpperCase(),
      () => void run(),
      { title: label, "aria-label": label },
      "download",
    );
    return control;
  });
  return h("div", { class: "actions exports" }, ...buttons);
}
