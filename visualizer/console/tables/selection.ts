/** Converts a table's search, filters and sort order to and from the console's address, and builds the controls for filters. */
import { h, setText } from "../../ui/dom.ts";
import { linkTo } from "../route.ts";
import type { Table } from "../session.ts";
import { button, iconButton, openDialog } from "../widgets.ts";
import { type Filter, operators } from "./filters.ts";
import { refusalOf, type Selection } from "./page-query.ts";

/** Ignores what does not fit the table, such as a column that was dropped since the link was made. */
export function selectionOf({ columns }: Table, fields: URLSearchParams): Selection {
  const has = (name: string | null): name is string =>
    columns.some((column) => column.name === name);
  const [signs, texts] = [fields.getAll("is"), fields.getAll("value")];
  const filters = fields.getAll("where").flatMap((name, i): Filter[] => {
    const operator = operators.find((one) => one === signs[i]);
    return has(name) && operator !== undefined ? [[name, operator, texts[i] ?? ""]] : [];
  });
  const sort = fields.get("sort");
  return {
    search: fields.get("search") ?? "",
    filters,
    sort: has(sort) ? sort : null,
    descending: has(sort) && fields.has("descending"),
  };
}

export function fieldsOf({ search, filters, sort, descending }: Selection): URLSearchParams {
  const fields = new URLSearchParams(search === "" ? {} : { search });
  for (const [name, operator, text] of filters) {
    fields.append("where", name);
    fields.append("is", operator);
    fields.append("value", text);
  }
  if (sort !== null) fields.set("sort", sort);
  if (descending) fields.set("descending", "1");
  return fields;
}

/** The field of an address that opens the list of rows that stand aside (are kept out of their table by a conflict). */
export const reviewField = "review";

export function reviewLink({ name }: Table): string {
  return linkTo("tables", name, new URLSearchParams({ [reviewField]: "1" }));
}

export function filterChip(filter: Filter, remove: () => void): HTMLElement {
  const text = filter.join(" ").trim();
  return h(
    "span",
    { class: "chip" },
    h("span", {}, text),
    iconButton("close", `Remove the filter ${text}`, remove),
  );
}

export function askForFilter(table: Table, add: (filter: Filter) => void): void {
  const select = (choices: readonly string[]): HTMLSelectElement =>
    h("select", {}, ...choices.map((value) => h("option", { value }, value)));
  const column = select(table.columns.map(({ name }) => name));
  const operator = select(operators);
  const text = h("input", { spellcheck: "false", autocapitalize: "off" });
  const problem = h("p", { class: "field-error", role: "alert" });
  column.autofocus = true;
  operator.addEventListener("change", () => (text.disabled = operator.value.endsWith("NULL")));
  const onsubmit = (event: Event): void => {
    event.preventDefault();
    const filter: Filter = [
      column.value,
      operator.value as Filter[1],
      text.disabled ? "" : text.value,
    ];
    const refusal = refusalOf(table, [filter]);
    if (refusal !== null) {
      setText(problem, refusal);
      text.ariaInvalid = "true";
      return text.focus();
    }
    dialog.close();
    add(filter);
  };
  const dialog = openDialog(
    "prompt",
    "Add a filter",
    h(
      "form",
      { onsubmit },
      h(
        "div",
        { class: "dialog-body filter-form" },
        h("label", {}, "Column", column),
        h("label", {}, "Condition", operator),
        h("label", {}, "Value", text),
        problem,
      ),
      h(
        "footer",
        {},
        button("Cancel", () => dialog.close()),
        h("button", { class: "button primary" }, "Apply"),
      ),
    ),
  );
}
