/** The console's export buttons, which download rows as a CSV or JSON file. */
import type { Value } from "../../core/crdt/value.ts";
import { textWriter } from "../../runtime/client/wire/row-writer.ts";
import { h } from "../ui/dom.ts";
import { bytes, count } from "./format.ts";
import { button, download, messageOf, toast } from "./widgets.ts";

export interface RowSource {
  readonly columns: readonly string[];
  [Symbol.asyncIterator](): AsyncIterator<readonly Value[]>;
}

/** The largest export, in characters. It is limited because the file is put together in the tab's memory. */
const maxLength = 200_000_000;

async function save(name: string, source: RowSource, isCsv: boolean): Promise<void> {
  const parts: BlobPart[] = [];
  // The byte-order mark tells Excel that the file is UTF-8.
  let [text, rows, length] = [isCsv ? "\ufeff" : "", 0, 0];
  const print = (line: string): void => void (text += `${line}\n`);
  const writer = textWriter(isCsv ? "spreadsheet" : "json", source.columns, print);
  for await (const row of source) {
    writer.row(row);
    rows++;
    if (text.length < 2 ** 20) continue;
    parts.push(new Blob([text]));
    length += text.length;
    text = "";
    if (length > maxLength)
      throw new Error(`The file would be larger than ${bytes(maxLength)}. Use patina export.`);
  }
  writer.end();
  download(name, [...parts, text], isCsv ? "text/csv" : "application/json");
  toast(`Exported ${count(rows, "row")}.`);
}

export function exportButtons(name: string, open: () => Promise<RowSource>): HTMLElement {
  const buttons = ["csv", "json"].map((extension) => {
    const run = async (): Promise<void> => {
      if (control.ariaBusy === "true") return;
      control.ariaBusy = "true";
      try {
        await save(`${name}.${extension}`, await open(), extension === "csv");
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
