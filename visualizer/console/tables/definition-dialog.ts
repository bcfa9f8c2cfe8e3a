/** The dialog that shows how a table is defined: its columns, its foreign keys in both directions, and its statements. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { storedObjects, targetOf } from "../../../core/schema/schema-source.ts";
import { type Child, h } from "../../ui/dom.ts";
import type { Session, Table } from "../session.ts";
import { card, failure, openDialog, plainTable } from "../widgets.ts";
import { targetText } from "./references.ts";

export function openDefinition({ client, node }: Session, table: Table): void {
  const columns = table.columns.map(({ name, type, key, not_null, generated, default: usual }) => {
    const traits = [key > 0 && "primary key", not_null && "NOT NULL", generated && "generated"];
    return [h("strong", {}, name), type, traits.filter(Boolean).join(", "), usual];
  });
  const references = (node?.tables ?? []).flatMap(({ name, references: all }) =>
    all
      .filter((one) => name === table.name || one.table === table.name)
      .map((one) => [`${name} (${one.columns.join(", ")})`, targetText(one), one.on_delete]),
  );
  const list = (title: string, headings: readonly string[], rows: Child[][]): Child =>
    rows.length > 0 && card(title, plainTable(title, headings, rows));
  const body = h(
    "div",
    { class: "dialog-body definition" },
    list("Columns", ["Name", "Type", "Constraints", "Default"], columns),
    list("Foreign keys", ["From", "To", "On delete"], references),
  );
  openDialog("drawer", `Definition of ${table.name}`, body);
  if (node?.token.reads_all !== true)
    return body.append(
      h("p", { class: "hint" }, 'Statements and indexes need a token with read = ["*"].'),
    );
  client.schema().then(
    (statements) => {
      const own = storedObjects(statements).filter(
        (one) => foldCase(targetOf(one)) === foldCase(table.name),
      );
      const groups = Map.groupBy(own, ({ kind }) =>
        kind === "index" ? "Indexes" : kind === "trigger" ? "Triggers" : "Statement",
      );
      for (const [title, objects] of groups)
        body.append(card(title, ...objects.map(({ sql }) => h("pre", {}, `${sql};`))));
    },
    (error: unknown) => body.append(failure(error)),
  );
}
