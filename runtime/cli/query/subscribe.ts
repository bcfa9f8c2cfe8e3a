/** `patina subscribe`: shows a query's rows live until interrupted. */
import type {
  LiveConnection,
  LiveResult,
  PatinaClient,
  RowChange,
  Sql,
  Value,
} from "../../client/client.ts";
import { objectText } from "../../client/wire/row-writer.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { tableCell } from "../common/row-format.ts";
import { typedStatement } from "./typed-statement.ts";

export interface SubscribeFlags extends NodeFlags {
  readonly text?: true;
}

type Row = readonly Value[];

/** Redrawing faster than this would be unreadable. */
const minRedrawMs = 50;

/** @throws CliError */
export async function subscribeCommand(
  sql: string,
  parameters: readonly string[],
  flags: SubscribeFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  return await withNode(flags, async (client) => {
    const statement = await typedStatement(client, sql, parameters, flags);
    const isJson = flags.json === true || terminal.rows() === null;
    await followQuery(client, statement, isJson ? objectText : null, terminal);
    return exitCodes.ok;
  });
}

type RowText = (columns: readonly string[]) => (row: Row) => string;

/** Follows a query until interrupted. @param rowText writes a row as JSON; null draws a table instead */
export async function followQuery(
  client: PatinaClient,
  statement: Sql,
  rowText: RowText | null,
  terminal: Terminal,
): Promise<void> {
  const stop = (): void => client.close();
  process.once("SIGINT", stop);
  process.once("SIGTERM", stop);
  try {
    if (rowText === null) await showTable(client, statement, terminal);
    else await printChanges(client, statement, rowText, terminal);
  } finally {
    process.off("SIGINT", stop);
    process.off("SIGTERM", stop);
  }
}

/** Prints the initial rows as inserts, then `{"ready":true}`, then each change. */
async function printChanges(
  client: PatinaClient,
  statement: Sql,
  rowText: RowText,
  terminal: Terminal,
): Promise<void> {
  let isReady = false;
  let wasCut = false;
  const onConnection = ({ connected, error }: LiveConnection): void => {
    if (!isReady) return;
    if (connected && wasCut) terminal.talk("connected again");
    else if (!connected && !wasCut) terminal.talk(`${error?.message}; retrying`);
    wasCut = !connected;
  };
  for await (const { columns, changes } of client.subscribe(statement, {
    exact: true,
    onConnection,
  })) {
    const textOf = rowText(columns);
    for (const change of changes) terminal.print(changeText(change, textOf));
    if (!isReady) terminal.print('{"ready":true}');
    isReady = true;
  }
}

function changeText(change: RowChange<Row>, rowText: (row: Row) => string): string {
  const old = change.type === "update" ? `,"old":${rowText(change.old)}` : "";
  return `{"type":"${change.type}","row":${rowText(change.row)}${old}}`;
}

async function showTable(client: PatinaClient, statement: Sql, terminal: Terminal): Promise<void> {
  let last: LiveResult<Row> | null = null;
  let trouble: string | null = null;
  const paint = (): void => {
    if (last === null) return;
    terminal.repaint(renderTable(last, { trouble, height: terminal.rows() ?? 24, terminal }));
  };
  const onConnection = ({ error }: LiveConnection): void => {
    trouble = error?.message ?? null;
    paint();
  };
  process.stdout.on("resize", paint);
  try {
    for await (const result of client.subscribe(statement, { exact: true, onConnection })) {
      last = result;
      paint();
      await new Promise((resolve) => setTimeout(resolve, minRedrawMs));
    }
  } finally {
    process.stdout.off("resize", paint);
  }
}

export interface PictureOptions {
  /** Why the rows may be stale. */
  readonly trouble: string | null;
  readonly height: number;
  readonly terminal: Pick<Terminal, "paint">;
}

/** Renders the table with changed rows in colour, and a footer with the row count. */
function renderTable(
  { columns, rows, changes }: LiveResult<Row>,
  { trouble, height, terminal: { paint } }: PictureOptions,
): string[] {
  // Reserve one line each for the header, the footer and the cursor.
  const shown = rows.slice(0, Math.max(1, height - 3));
  const cells = [columns, ...shown.map((row) => row.map(tableCell))];
  const [head = "", ...lines] = formatTable(
    cells,
    columns.map((_, i) =>
      shown.length > 0 && shown.every((row) => isNumber(row[i])) ? "right" : "left",
    ),
  );
  // Highlight nothing if every row is new, as in the first result.
  const isNews = changes.length > 0 && changes.length < rows.length;
  const changed = new Set(isNews ? changes.map(({ row }) => row) : []);
  const sum = `${plural(rows.length, "row")}${rows.length > shown.length ? `, the first ${shown.length} shown` : ""}`;
  return [
    paint("bold", head),
    ...lines.map((line, i) => (changed.has(shown[i] as Row) ? paint("green", line) : line)),
    trouble === null ? paint("dim", sum) : paint("red", `${sum}, possibly stale: ${trouble}`),
  ];
}

function isNumber(value: Value | undefined): boolean {
  return typeof value !== "string" && value !== null && !(value instanceof Uint8Array);
}
