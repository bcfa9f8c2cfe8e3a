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
  readonly #make: (row: List) => Row;
  readonly #seconds: { value: number | null };

  private constructor(
    columns: readonly string[],
    lines: AsyncGenerator<string>,
    make: (row: List) => Row,
    seconds: { value: number | null } = { value: null },
  ) {
    this.columns = columns;
    this.#lines = lines;
    this.#make = make;
    this.#seconds = seconds;
  }

  /** @param exact the `exact` option, or a function that converts each value. */
  static async open(
    lines: AsyncGenerator<string>,
    exact: boolean | ((value: Value) => Value) = false,
  ): Promise<QueryRows> {
    const read = typeof exact === "function" ? exact : valueReader({ exact });
    const first = await lines.next();
    try {
      if (first.done === true) throw brokenOff("the response is empty");
      const parsed = parseResponse(() => readLine(first.value));
      if (parsed.type === "columns") {
        return new QueryRows(parsed.columns, lines, (row: List) => row.map(read));
      }
      // For a line of unknown form, the line itself becomes the error message.
      if (parsed.type === "error" && parsed.error !== first.value) throw errorFrom(200, parsed);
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
    return new QueryRows<Named>(this.columns, this.#lines, make, this.#seconds);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Row> {
    try {
      for await (const line of this.#lines) {
        const parsed = parseResponse(() => readLine(line));
        if (parsed.type === "row") yield this.#make(parsed.row);
        else if (parsed.type === "error") throw errorFrom(200, parsed);
        else if (parsed.type === "end") {
          this.#seconds.value = parsed.seconds;
          return;
        }
      }
    } catch (error) {
      throw ofRead(error);
    }
    throw new PatinaError("unreachable", "the response ended before its last row", 0);
  }

  async all(): Promise<Row[]> {
    const rows: Row[] = [];
    for await (const row of this) rows.push(row);
    return rows;
  }
}

/** The return value of `query`. Await it to get the columns, or read the rows from it directly. */
export interface AskedRows<Row = List> extends Promise<QueryRows<Row>>, AsyncIterable<Row> {
  all(): Promise<Row[]>;
  objects<Named = RowObject>(): AskedRows<Named>;
}

/**
 * Runs a query and hands its rows to `use`. If the response breaks off before `use` has returned, both are repeated.
 */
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
