/**
 * Parses a simulated program's PostgreSQL session into calls and answers, for the history checker. A call is a simple query, or
 * what an extended query executes up to its Sync. See "Frontend/Backend Protocol" in PostgreSQL's manual. The messages of the
 * login are not kept.
 */
import { firstWord } from "../../../../core/sql/sql-text.ts";
import { shapeOf } from "../../../../sim/faults/call-faults.ts";
import type { Answer, Call, SqlValue, StatementResult } from "../../../../sim/module/api.ts";
import { success } from "../../../../sim/module/call-log.ts";
import { frontendTypes, Inbox, type Message } from "../../../front/postgres/wire/inbox.ts";
import { type Asked, connecting, type Conversation, type Heard } from "./conversation.ts";

type Statement = Call["statements"][number];

interface Column {
  readonly name: string;
  readonly type: number;
  readonly isBinary: boolean;
}

const backendTypes = "RKSZTDCEINAnst123GHWcdvV";
const maxBytes = 1 << 30;
const protocolMajor = 3;
/** The ids of int2, int4, int8, float4 and float8. */
const numberTypes = [21, 23, 20, 700, 701];
/** Transaction resolution unknown, and statement completion unknown. */
const unknownStates = ["08007", "40003"];

/** Statements that only read, or that concern only the session. */
const readPattern =
  /^(SELECT|VALUES|TABLE|WITH|SHOW|EXPLAIN|FETCH|BEGIN|START|SET|RESET|LISTEN|ROLLBACK)$/i;
const writePattern = /\b(INSERT\s+INTO|DELETE\s+FROM|UPDATE\s+\S+\s+(?:\S+\s+){0,2}SET)\b/i;
const commitPattern = /(?:^|;)\s*(COMMIT|END)\b/i;

export class PostgresConversation implements Conversation {
  readonly #fromClient = new Inbox();
  readonly #fromNode = new Inbox();
  readonly #prepared = new Map<string, string>();
  readonly #portals = new Map<string, Statement>();
  /** For each ReadyForQuery still to come, the call that it ends. If nothing was executed, the SQL that was prepared, or "". */
  readonly #waiting: (Asked | string)[] = [];
  /** The last text that was prepared since the last Sync. */
  #parsed = "";
  /** The statements since the last Sync, and whether they are a call already. */
  #batch: Statement[] = [];
  #isBatchAsked = false;
  #hasStarted = false;
  /** The node answers a request for encryption with a single letter. */
  #lettersDue = 0;
  #isInTransaction = false;
  #lastWrite = "";
  #columns: readonly Column[] = [];
  #rows: StatementResult["rows"][number][] = [];
  #results: StatementResult[] = [];
  #error: { readonly code: string; readonly error: string } | null = null;

  sent(bytes: Buffer): Asked[] {
    const calls: Asked[] = [];
    this.#fromClient.add(bytes);
    for (;;) {
      const types = this.#hasStarted ? `${frontendTypes}p` : null;
      const message = this.#fromClient.take(types, maxBytes);
      // A cursor executes long before its Sync.
      if (message === null) return [...calls, ...this.#askBatch()];
      calls.push(...this.#request(message));
    }
  }

  received(bytes: Buffer): Heard[] {
    const letters = Math.min(this.#lettersDue, bytes.length);
    this.#lettersDue -= letters;
    this.#fromNode.add(bytes.subarray(letters));
    const heard: Heard[] = [];
    for (;;) {
      const message = this.#fromNode.take(backendTypes, maxBytes);
      if (message === null) return heard;
      if (!this.#response(message)) continue;
      const [asked = "", answer] = [this.#waiting.shift(), this.#takeAnswer()];
      if (typeof asked !== "string") heard.push({ asked, answer: completed(answer, asked) });
      else if (asked !== "" && !answer.ok)
        heard.push({ asked: refused(asked), answer, isNew: true });
    }
  }

  #request(message: Message): Asked[] {
    switch (message.type) {
      case "":
        this.#hasStarted = message.uint16() === protocolMajor;
        if (!this.#hasStarted) this.#lettersDue++;
        return this.#hasStarted ? [this.#await(connecting)] : [];
      case "Q":
        return [this.#ask([{ sql: message.string() }])];
      case "P": {
        const name = message.string();
        this.#parsed = message.string();
        this.#prepared.set(name, this.#parsed);
        return [];
      }
      case "B":
        this.#portals.set(message.string(), this.#bound(message));
        return [];
      case "E":
        this.#batch.push(this.#portals.get(message.string()) ?? { sql: "" });
        return [];
      case "S": {
        const calls = this.#askBatch();
        if (!this.#isBatchAsked) this.#waiting.push(this.#parsed);
        [this.#batch, this.#isBatchAsked, this.#parsed] = [[], false, ""];
        return calls;
      }
      default:
        return [];
    }
  }

  /** Parameters are text or bytes, as the driver has sent them. */
  #bound(message: Message): Statement {
    const sql = this.#prepared.get(message.string()) ?? "";
    const formats = message.list(() => message.uint16());
    const params = message
      .list(() => message.value())
      .map((value, i) => cellOf(value, (formats[i] ?? formats[0]) === 1));
    return params.length === 0 ? { sql } : { sql, params };
  }

  #askBatch(): Asked[] {
    if (this.#isBatchAsked || this.#batch.length === 0) return [];
    this.#isBatchAsked = true;
    return [this.#ask([...this.#batch])];
  }

  #ask(statements: readonly Statement[]): Asked {
    const sql = statements.map((statement) => statement.sql).join(";");
    const commits = commitPattern.test(sql);
    const writes = isWrite(sql);
    const staysOpen = this.#isInTransaction || /^(BEGIN|START)$/i.test(firstWord(sql));
    if (writes && !commits) this.#lastWrite = shapeOf(sql);
    return this.#await({
      op: writes || commits ? "execute" : "query",
      statements,
      options: {},
      mayCommit: commits || (writes && !staysOpen),
      ...(commits && { context: this.#lastWrite }),
    });
  }

  #await(asked: Asked): Asked {
    this.#waiting.push(asked);
    return asked;
  }

  /** Returns true if the message ends an answer. */
  #response(message: Message): boolean {
    switch (message.type) {
      case "T":
        this.#columns = message.list(() => columnOf(message));
        return false;
      case "D":
        this.#rows.push(this.#rowOf(message.list(() => message.value())));
        return false;
      case "C": {
        const tag = message.string();
        const count = /^(?:INSERT \d+|UPDATE|DELETE|MERGE|COPY) (\d+)$/.exec(tag)?.[1] ?? 0;
        this.#results.push({ rows: this.#rows.splice(0), rowsAffected: Number(count) });
        return false;
      }
      case "E": {
        const fields = message.bytes().toString().split("\0");
        const field = (name: string): string =>
          fields.find((one) => one[0] === name)?.slice(1) ?? "";
        this.#error = { code: field("C"), error: field("M") };
        // The node closes the connection after such an error.
        return field("S") === "FATAL";
      }
      case "Z":
        this.#isInTransaction = message.letter() !== "I";
        return true;
      default:
        return false;
    }
  }

  #rowOf(cells: readonly (Buffer | null)[]): StatementResult["rows"][number] {
    const entries = cells.map((bytes, i) => {
      // A driver need not ask for the columns again before each execution.
      const known = cells.length === this.#columns.length ? this.#columns[i] : undefined;
      const { name = `column${i + 1}`, type = 0, isBinary = false } = known ?? {};
      const cell = cellOf(bytes, isBinary);
      return [name, typeof cell === "string" && numberTypes.includes(type) ? numberOf(cell) : cell];
    });
    return Object.fromEntries(entries);
  }

  #takeAnswer(): Answer {
    const [results, rows, error] = [this.#results.splice(0), this.#rows.splice(0), this.#error];
    [this.#error, this.#columns] = [null, []];
    if (error !== null)
      return { ok: false, status: 400, ...error, mayHaveRun: unknownStates.includes(error.code) };
    return success(results.length > 0 ? results : [{ rows, rowsAffected: 0 }], "", null);
  }
}

function isWrite(sql: string): boolean {
  return !readPattern.test(firstWord(sql)) || writePattern.test(sql);
}

/** Some drivers prepare a statement first, and never execute one that is refused then. */
function refused(sql: string): Asked {
  const op = isWrite(sql) ? "execute" : "query";
  return { op, statements: [{ sql }], options: {}, mayCommit: false };
}

function completed(answer: Answer, { op }: Asked): Answer {
  return answer.ok && op === "request" ? { ...answer, value: null } : answer;
}

function columnOf(message: Message): Column {
  const name = message.string();
  // The table and the column's number in it, and after the type its size and modifier.
  message.bytes(6);
  const type = message.int32();
  message.bytes(6);
  return { name, type, isBinary: message.uint16() === 1 };
}

function cellOf(bytes: Buffer | null, isBinary: boolean): SqlValue {
  if (bytes === null) return null;
  return isBinary ? new Uint8Array(bytes) : bytes.toString();
}

function numberOf(text: string): SqlValue {
  const number = Number(text);
  if (/^-?\d+$/.test(text) && !Number.isSafeInteger(number)) return BigInt(text);
  return Number.isNaN(number) ? text : number;
}
