/** Moves the data of COPY FROM STDIN and COPY TO STDOUT between a client and the database. The formats are in `types/copy.ts`. */
import type { Value } from "../../../../core/crdt/value.ts";
import { withinAllowance } from "../../common/allowance.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { usualMs } from "../../../engine/service/client-service.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { sizeOf } from "../../../engine/service/query-rules.ts";
import { notSupported, PgError } from "../errors.ts";
import { insertOf } from "../sql/copy.ts";
import type { CopyIn, CopyOptions, CopyOut } from "../sql/statement.ts";
import { CopyReader, CopyWriter, type RawRow } from "../types/copy.ts";
import { plainColumn } from "../types/types.ts";
import { type Encoding, encodings } from "../wire/encodings.ts";
import { frontendTypes, violation } from "../wire/inbox.ts";
import { plain } from "../wire/outbox.ts";
import { belongsToMigration, joinMigration } from "./migrating.ts";
import type { Portal } from "./portal.ts";
import { checksAfterWrite } from "./set-constraints.ts";
import type { SessionState } from "./state.ts";

/** An INSERT with more values is no faster, and takes longer to inspect. */
const valuesPerStatement = 200;
/** A long CopyData message is parsed in pieces, so that other clients are served in between. */
const pieceBytes = 4 * 1024;

function encodingOf(
  { settings }: SessionState,
  { format, encoding }: CopyOptions,
): Encoding | undefined {
  if (format !== "binary") return encoding ? encodings.get(encoding) : settings.encoding;
  if (settings.encoding === undefined) return undefined;
  throw notSupported("binary COPY needs the client encoding UTF8", "Use the text or CSV format.");
}

/** Sends the result of the portal's query. */
export async function copyOut(
  session: SessionState,
  portal: Portal,
  { query, options }: CopyOut,
): Promise<void> {
  const { connection } = session;
  const { out } = connection;
  const columns = query.columns ?? [];
  const encoding = encodingOf(session, options);
  const writer = new CopyWriter(options, columns);
  const send = (data: Buffer | null): void =>
    data === null ? undefined : out.copyData(encoding?.encode(data) ?? data);
  out.copyResponse("out", options.format === "binary", columns.length);
  send(writer.start());
  const rows = await portal.each(connection, 0, (row) =>
    withinAllowance(
      (allowance) => send(writer.row(row, allowance)),
      () => session.offload("copyOut", options, columns.map(plainColumn), row).then(send),
    ),
  );
  send(writer.end());
  out.plain(plain.copyDone);
  out.commandComplete(`COPY ${rows}`);
}

/** Receives all rows first, so that a slow client never holds up the writer. @throws PgError, ServiceError */
export async function copyIn(session: SessionState, copy: CopyIn): Promise<void> {
  const { connection, shared, pipeline } = session;
  const { columns, options } = copy;
  const insert = (rows: number): string => insertOf(copy, rows, session.transactionMs);
  session.checkWritable("COPY FROM");
  await shared.service.permissions.statement(session.caller, {
    sql: insert(1),
    parameters: [],
  });
  const write = { verb: "INSERT", table: copy.table } as const;
  if (belongsToMigration(session, write)) await joinMigration(session, write);
  const encoding = encodingOf(session, options);
  const reader = new CopyReader(options, columns);
  const rowsPerStatement = Math.ceil(valuesPerStatement / columns.length);
  const sql = insert(rowsPerStatement);
  const statements: Statement[] = [];
  const hold = session.holder("COPY data");
  let parameters: Value[] = [];
  let [received, decoded] = [0, 0];
  const add = async (rows: readonly (Value[] | RawRow)[]): Promise<void> => {
    for (const read of rows) {
      const row = Array.isArray(read)
        ? read
        : await session.offload("copyIn", options, columns.map(plainColumn), read);
      for (const value of row) decoded += sizeOf(value);
      if (parameters.push(...row) < rowsPerStatement * columns.length) continue;
      statements.push({ sql, parameters });
      parameters = [];
    }
    hold(Math.max(received, decoded));
  };
  connection.out.copyResponse("in", options.format === "binary", columns.length);
  try {
    await receive(session, (data) => {
      received += data.length;
      return add(reader.push(encoding?.toUtf8(data) ?? data));
    });
    await add(reader.end());
  } finally {
    hold(0);
  }
  if (parameters.length > 0)
    statements.push({ sql: insert(parameters.length / columns.length), parameters });
  pipeline.add({
    statements: () => [...statements, ...checksAfterWrite(session, copy.table)],
    reply: (results) => {
      const rows = results.reduce((sum, { rowsAffected }) => sum + rowsAffected, 0);
      connection.out.commandComplete(`COPY ${rows}`);
    },
  });
  pipeline.count(decoded);
}

/** Reads messages up to CopyDone. */
async function receive(
  session: SessionState,
  take: (data: Buffer) => Promise<void>,
): Promise<void> {
  const { connection, interrupt, shared } = session;
  const signal = interrupt.arm(Math.min(session.timeoutMs ?? Infinity, usualMs.transaction));
  signal.addEventListener("abort", () => connection.wake());
  const slice = new TimeSlice();
  for (;;) {
    const message = await connection.next(frontendTypes, shared.maxBytes, signal);
    if (message === null) throw new PgError("08006", "the client has disconnected");
    const { type } = message;
    if (type === "c") return;
    if (type === "f") throw new PgError("57014", `COPY from stdin failed: ${message.string()}`);
    // Clients send Flush and Sync with every statement, before they know that it is a COPY.
    if (!"dHS".includes(type))
      throw violation(`unexpected message type "${type}" during COPY from stdin`);
    const data = message.bytes();
    for (let at = 0; at < data.length; at += pieceBytes) {
      await take(data.subarray(at, at + pieceBytes));
      if (slice.isOver) await slice.next();
    }
  }
}
