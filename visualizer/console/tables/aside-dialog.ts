/** The dialog for rows that stand aside (are kept out of their table because a merge broke a constraint): why, and what to do. */
import { quoteName } from "../../../core/sql/quoting.ts";
import { pause } from "../../../runtime/client/repeat.ts";
import { h, replace } from "../../ui/dom.ts";
import { previewOf } from "../grid.ts";
import type { Session, Table } from "../session.ts";
import { button, failure, notice, openDialog } from "../widgets.ts";
import {
  allRows,
  asideOf,
  firstPage,
  idOf,
  keyOf,
  pageQuery,
  pageSize,
  rowOf,
  type TableRow,
} from "./page-query.ts";
import { openRow } from "./row-dialog.ts";
import { RowStore } from "./row-store.ts";

const advice =
  "Writes on different nodes broke a constraint together, so queries do not show these rows. Nothing is lost. " +
  "Give a row other values, or delete it or the row that it conflicts with. It returns as soon as it fits.";

/** Live queries do not follow rows that stand aside, so the list is polled. */
const pollMs = 1000;

export function openAside(session: Session, table: Table): void {
  const problem = h("div", { class: "dialog-problem" });
  const body = h("div", { class: "dialog-body" }, h("p", { class: "hint" }, "Loading…"));
  const dialog = openDialog("drawer", `Rows of ${table.name} that stand aside`, problem, body);
  const fail = (error: unknown): void => replace(problem, failure(error));
  const attempt = (work: () => Promise<unknown>) => (): void => {
    replace(problem);
    work().catch(fail);
  };
  let wake = new AbortController();
  let hasWritten = false;
  const written = (): void => {
    hasWritten = true;
    wake.abort();
  };
  const store = new RowStore(session.client, table, written, "aside");
  const entry = (row: TableRow, why: string | undefined): HTMLElement => {
    const values = store.table.columns.flatMap(({ name }, i) => [
      h("dt", {}, name),
      h("dd", {}, previewOf(row.cells[i] ?? { value: null })),
    ]);
    const edit = attempt(async () => openRow(store, await store.whole(row)));
    const remove = attempt(() => store.remove(row));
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
          button("Change its values", edit),
          button("Delete it", remove, { class: "button danger" }),
        ),
    );
  };
  let shown: string | null = null;
  const draw = async (isOwnWrite: boolean): Promise<void> => {
    const statement = pageQuery(asideOf(table), allRows, firstPage);
    const found = await session.client.query(statement, { exact: true }).all();
    const text = found.map(idOf).join("\n");
    // Drawing again would take the focus away.
    if (text === shown) return;
    session.refresh();
    if (found.length === 0 && isOwnWrite) return dialog.close();
    const rows = found.slice(0, pageSize).map((values) => rowOf(store.table, values));
    const reasons =
      session.node?.token.reads_all === true ? await reasonsOf(session, store, rows) : [];
    shown = text;
    replace(
      body,
      rows.length > 0 ? h("p", {}, advice) : notice("good", "No row stands aside any more."),
      ...rows.map((row, i) => entry(row, reasons[i])),
      found.length > pageSize && h("p", { class: "hint" }, `These are the first ${pageSize}.`),
    );
  };
  const poll = async (): Promise<void> => {
    while (dialog.open) {
      const isOwnWrite = hasWritten;
      hasWritten = false;
      wake = new AbortController();
      if (!document.hidden || shown === null) await draw(isOwnWrite).catch(fail);
      await pause(pollMs, wake.signal);
    }
  };
  void poll();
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
    FROM ${quoteName(asideOf(table).name)} AS a JOIN patina_conflicts AS c ON c."key" = ${literal}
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
