/** The rows that a merge has put aside: why, and what to do about each. */
import { quoteName } from "../../../core/sql/quoting.ts";
import { h, replace } from "../../ui/dom.ts";
import { previewOf } from "../grid.ts";
import type { Session } from "../session.ts";
import { button, failure, openDialog } from "../widgets.ts";
import { asideQuery, idOf, keyOf, pageSize, rowOf, type TableRow } from "./page-query.ts";
import { openRow } from "./row-dialog.ts";
import { RowStore } from "./row-store.ts";

const advice =
  "Writes on different nodes broke a constraint together, so queries do not show these rows. Nothing is lost. " +
  "Give a row other values, or delete it or the row that it conflicts with. It returns as soon as it fits.";

export function openAside(session: Session, shown: RowStore): void {
  const { table } = shown;
  const body = h("div", { class: "dialog-body" }, h("p", { class: "hint" }, "Loading…"));
  const dialog = openDialog("drawer", `Rows of ${table.name} that stand aside`, body);
  const fail = (error: unknown): void => body.prepend(failure(error));
  // Writes to the table reach these rows, but reads do not.
  const store = new RowStore(session.client, table, () => {
    session.refresh();
    draw().catch(fail);
  });
  const reader = new RowStore(
    session.client,
    { ...table, name: `patina_aside_${table.name}` },
    () => {},
  );
  const entry = (row: TableRow, why: string | undefined): HTMLElement => {
    const edit = async (): Promise<void> => openRow(store, await reader.whole(row));
    const values = table.columns.flatMap(({ name }, i) => [
      h("dt", {}, name),
      h("dd", {}, previewOf(row.cells[i] ?? { value: null })),
    ]);
    return h(
      "section",
      { class: "card aside-row" },
      h("h3", {}, store.describe(row)),
      why !== undefined && h("p", {}, why),
      h("dl", { class: "facts" }, ...values),
      table.writable &&
        h(
          "div",
          { class: "actions" },
          button("Change its values", () => void edit().catch(fail)),
          button("Delete it", () => void store.remove(row).catch(fail), { class: "button danger" }),
        ),
    );
  };
  const draw = async (): Promise<void> => {
    const found = await session.client.query(asideQuery(table), { exact: true }).all();
    if (found.length === 0) return dialog.close();
    const rows = found.slice(0, pageSize).map((values) => rowOf(table, values));
    const reasons =
      session.node?.token.reads_all === true ? await reasonsOf(session, store, rows) : [];
    replace(
      body,
      h("p", {}, advice),
      ...rows.map((row, i) => entry(row, reasons[i])),
      found.length > pageSize && h("p", { class: "hint" }, `These are the first ${pageSize}.`),
    );
  };
  draw().catch(fail);
}

/** Why each row stands aside. `patina_conflicts` names rows by their keys as SQL literals. */
async function reasonsOf(
  { client }: Session,
  { table }: RowStore,
  rows: readonly TableRow[],
): Promise<(string | undefined)[]> {
  const keys = keyOf(table).map((name) => `a.${quoteName(name)}`);
  const literal = keys.map((key) => `quote(${key})`).join(" || ', ' || ");
  const sql = `SELECT c.kind, c."constraint", c.columns, c.rival, ${keys.join(", ")}
    FROM ${quoteName(`patina_aside_${table.name}`)} AS a JOIN patina_conflicts AS c ON c."key" = ${literal}
    WHERE c."table" = ? AND c.kind IN ('unique', 'refused') ORDER BY ${keys.join(", ")} LIMIT ${4 * pageSize}`;
  const found = await client.query(sql, [table.name], { exact: true }).all();
  const reasons = new Map(
    found.map(([kind, constraint, columns, rival, ...key]) => {
      const other = typeof rival === "string" ? `The row with the key ${rival}` : "Another row";
      const same = typeof columns === "string" ? `the same ${columns}` : "the same unique values";
      const why =
        kind === "unique"
          ? `${other} has ${same}.`
          : `It cannot be stored: ${constraint as string}.`;
      return [idOf(key), why];
    }),
  );
  return rows.map(({ id }) => reasons.get(id));
}
