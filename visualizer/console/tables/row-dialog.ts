/** The console's dialog that shows a row as a form, in which to read, change, delete or insert it. */
import type { Value } from "../../../core/crdt/value.ts";
import { h, replace, setText } from "../../ui/dom.ts";
import { historyPanel } from "../history/panel.ts";
import { button, confirmed, failure, openDialog } from "../widgets.ts";
import type { TableRow } from "./page-query.ts";
import { referenceOf, targetText } from "./references.ts";
import type { RowStore } from "./row-store.ts";
import { ValueField } from "./value-field.ts";
import { isSerialType } from "../../../core/schema/sequences.ts";

/** @param row null for a new row. @param focused the column to put the cursor in. */
export function openRow(store: RowStore, row: TableRow | null, focused?: number): void {
  const { name, kind, columns, writable, without_rowid } = store.table;
  const hasOneKey = !without_rowid && columns.every(({ key }) => key <= 1);
  const fields = columns.flatMap((column, i) => {
    if (row === null && column.generated) return [];
    const load = row === null || row.key.length === 0 ? null : () => store.value(row, column.name);
    const isEditable = writable && !column.generated;
    const isRowid = hasOneKey && column.key === 1 && /^integer$/i.test(column.type);
    const isChosen = isRowid || (column.default === null && isSerialType(column.type));
    const described = isChosen ? { ...column, default: "chosen by the node" } : column;
    const reference = referenceOf(store.table, column.name);
    const target = reference && targetText(reference);
    return [
      new ValueField({ column: described, target, cell: row?.cells[i] ?? null, isEditable, load }),
    ];
  });
  const problem = h("div", { class: "dialog-problem" });
  let isBusy = false;
  const attempt = async (work: () => Promise<boolean>): Promise<void> => {
    if (isBusy) return;
    isBusy = true;
    replace(problem);
    try {
      if (await work()) dialog.close();
    } catch (error) {
      // A field shows its own error.
      if (!(error instanceof RangeError)) replace(problem, failure(error));
    }
    isBusy = false;
  };
  const save = (): void =>
    void attempt(async () => {
      const changes = new Map<string, Value>();
      for (const field of fields) {
        const value = field.read();
        if (value !== undefined) changes.set(field.name, value);
      }
      if (row === null) await store.insert(changes);
      else if (changes.size > 0) await store.update(row, changes);
      return true;
    });
  const remove =
    writable &&
    row !== null &&
    button("Delete", () => void attempt(() => store.remove(row)), { class: "button danger apart" });
  const form = h("div", { class: "dialog-body" }, ...fields.map(({ root }) => root));
  const history =
    row !== null &&
    kind === "replicated" &&
    historyPanel((before) => store.history(row, before), "row");
  const dialog = openDialog(
    "drawer",
    row === null ? `New row in ${name}` : [name, store.describe(row)].filter(Boolean).join(": "),
    history ? h("div", { class: "with-history" }, form, history) : form,
    problem,
    h(
      "footer",
      {},
      remove,
      button(writable ? "Cancel" : "Close", () => dialog.close()),
      writable &&
        button(row === null ? "Insert" : "Save", save, {
          class: "button primary",
          title: "Ctrl+Enter",
        }),
    ),
  );
  const askFirst = (event: Event): void => {
    if (!fields.some(({ isTouched }) => isTouched)) return;
    event.preventDefault();
    void attempt(() => confirmed("Discard the changes?", ["They have not been saved."], "Discard"));
  };
  // A file picker's `cancel` bubbles up to here.
  dialog.addEventListener("cancel", (event) => event.target === dialog && askFirst(event));
  dialog.addEventListener("keydown", (event) => {
    if (event.key === "Escape") askFirst(event);
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey) || !writable) return;
    event.preventDefault();
    save();
  });
  // On a phone the keyboard would cover the row.
  if (matchMedia("(pointer: fine)").matches)
    fields[focused ?? (row === null ? 0 : columns.findIndex(({ key }) => key === 0))]?.focus();
  if (row === null) return;
  store.origins(row).then(
    (origins) => fields.forEach((field) => setText(field.note, origins.get(field.name) ?? "")),
    (error: unknown) => replace(problem, failure(error)),
  );
}
