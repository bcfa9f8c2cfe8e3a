/** Streams the result of a query, row by row. */
import { readLine } from "./answer-lines.ts";
import {
  brokenOff,
  errorFrom,
  notOfNode,
  ofRead,
  PatinaError,
  parseResponse,
} from "./patina-error.ts";
import { objectMaker, type RowObject, type Value, valueReader } from "./values.ts";

type List = readonly Value[];

/**
 * The rows of one query, streamed. They can be read only once; stopping early cancels the query. INTEGER and REAL are
 * numbers, an INTEGER beyond 2^53 is a bigint, BLOB is a Uint8Array, and NULL is null.
 */
export class QueryRows<Row = List> implements AsyncIterable<Row> {
  readonly columns: readonly string[];
  readonly #lines: AsyncGenerator<string>;
  /** The lines that have arrived with the column names. */
  readonly #early: string[];
  readonly #make: (row: List) => Row;
  readonly #seconds: { value: number | null };

  private constructor(
    columns: readonly string[],
    lines: AsyncGenerator<string>,
    early: string[],
    make: (row: List) => Row,
    seconds: { value: number | null } = { value: null },
  ) {
    this.columns = columns;
    this.#lines = lines;
    this.#early = early;
    this.#make = make;
    this.#seconds = seconds;
  }

  /**
   * @param lines each has one or more whole lines.
   * @param exact the `exact` option, or a function that converts each value.
   */
  static async open(
    lines: AsyncGenerator<string>,
    exact: boolean | ((value: Value) => Value) = false,
  ): Promise<QueryRows> {
    const read = typeof exact === "function" ? exact : valueReader({ exact });
    const first = await lines.next();
    try {
      if (first.done === true) throw brokenOff("the response is empty");
      const [line = "", ...early] = first.value.split("\n");
      const parsed = parseResponse(() => readLine(line));
      if (parsed.type === "columns") {
        return new QueryRows(parsed.columns, lines, early, (row: List) => row.map(read));
      }
      // For a line of unknown form, the line itself becomes the error message.
      if (parsed.type === "error" && parsed.error !== line) throw errorFrom(200, parsed);
      throw notOfNode(200, "the response does not begin with column names");
    } catch (error) {
      await lines.return(undefined);
      throw error;
    }
  }

  /** Seconds the query took on the node; null until all rows have been read. */
  get seconds(): number | null {
    return this.#seconds.value;
  }

  /** The same rows as objects keyed by column name. @throws PatinaError if two columns have the same name. */
  objects<Named = RowObject>(): QueryRows<Named> {
    let name: ReturnType<typeof objectMaker>;
    try {
      name = objectMaker(this.columns);
    } catch (error) {
      void this.#lines.return(undefined);
      throw error;
    }
    const make = (row: List): Named => name(this.#make(row) as List) as Named;
    return new QueryRows<Named>(this.columns, this.#lines, this.#early, make, this.#seconds);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Row> {
    for await (const rows of this.batches()) for (const row of rows) yield row;
  }

  /** The rows in lists, as they arrive. That is faster than one by one. */
  async *batches(): AsyncGenerator<Row[]> {
    try {
      for (let lines: readonly string[] = this.#early.splice(0); ; ) {
        const rows: Row[] = [];
        let hasEnded: boolean;
        try {
          hasEnded = this.#read(lines, rows);
        } finally {
          // The rows before an error are delivered.
          if (rows.length > 0) yield rows;
        }
        if (hasEnded) return;
        const next = await this.#lines.next();
        if (next.done === true) break;
        lines = next.value.split("\n");
      }
    } catch (error) {
      throw ofRead(error);
    } finally {
      await this.#lines.return(undefined);
    }
    throw new PatinaError("unreachable", "the response ended before its last row", 0);
  }

  /** @returns whether the result has ended */
  #read(lines: readonly string[], rows: Row[]): boolean {
    for (const line of lines) {
      const parsed = parseResponse(() => readLine(line));
      if (parsed.type === "row") rows.push(this.#make(parsed.row));
      else if (parsed.type === "error") throw errorFrom(200, parsed);
      else if (parsed.type === "end") {
        this.#seconds.value = parsed.seconds;
        return true;
      }
    }
    return false;
  }

  async all(): Promise<Row[]> {
    const all: Row[] = [];
    for await (const rows of this.batches()) for (const row of rows) all.push(row);
    return all;
  }
}

/** The return value of `query`. Await it to get the columns, or read the rows from it directly. */
export interface AskedRows<Row = List> extends Promise<QueryRows<Row>>, AsyncIterable<Row> {
  all(): Promise<Row[]>;
  objects<Named = RowObject>(): AskedRows<Named>;
}

/** Runs a query and hands its rows to `use`. If the response breaks off before `use` has returned, both are repeated. */
export type Asking<Row> = <T>(use: (rows: QueryRows<Row>) => Promise<T>) => Promise<T>;

/** @param again reruns the query after its first response broke off with this error. */
export function askedRows<Row>(
  opening: Promise<QueryRows<Row>>,
  again: (error: unknown) => Asking<Row>,
): AskedRows<Row> {
  return Object.assign(opening, {
    all: async () => {
      const rows = await opening;
      // The caller has not seen any row yet, so a retry cannot produce duplicates.
      return await rows.all().catch((error: unknown) => again(error)((anew) => anew.all()));
    },
    objects: <Named>() =>
      askedRows<Named>(
        opening.then((rows) => rows.objects<Named>()),
        (error) => (use) => again(error)((rows) => use(rows.objects<Named>())),
      ),
    async *[Symbol.asyncIterator](): AsyncGenerator<Row> {
      yield* await opening;
    },
  });
}
