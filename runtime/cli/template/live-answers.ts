/** The live queries of one template. Each is subscribed to once, and kept for as long as the template uses it. */
import type { Parameters, PatinaClient, RowObject, Value } from "../../client/client.ts";
import { statementText } from "../../client/statement-text.ts";
import type { ShownRow } from "./template-file.ts";

interface Answer {
  readonly rows: Promise<readonly ShownRow[]>;
  readonly leaving: AbortController;
  /** The number of the last rendering that used the query. */
  asked: number;
}

export class LiveAnswers {
  readonly #client: PatinaClient;
  readonly #changed: () => void;
  readonly #answers = new Map<string, Answer>();
  #rendering = 0;

  /** @param changed called when a query's rows change, or when a query has to be run again. */
  constructor(client: PatinaClient, changed: () => void) {
    this.#client = client;
    this.#changed = changed;
  }

  begin(): void {
    this.#rendering++;
  }

  /** Unsubscribes from the queries not used since `begin`. */
  end(): void {
    for (const [text, { asked, leaving }] of this.#answers) {
      if (asked === this.#rendering) continue;
      this.#answers.delete(text);
      leaving.abort();
    }
  }

  close(): void {
    for (const { leaving } of this.#answers.values()) leaving.abort();
    this.#answers.clear();
  }

  /** @throws PatinaError */
  async rows(sql: string, parameters: Parameters): Promise<readonly ShownRow[]> {
    const text = statementText([sql, parameters]);
    let answer = this.#answers.get(text);
    if (answer === undefined) {
      answer = this.#follow(text, sql, parameters);
      this.#answers.set(text, answer);
    }
    answer.asked = this.#rendering;
    return await answer.rows;
  }

  #follow(text: string, sql: string, parameters: Parameters): Answer {
    const leaving = new AbortController();
    const { signal } = leaving;
    const query = this.#client.subscribe(sql, parameters, { signal }).objects();
    const results = query[Symbol.asyncIterator]();
    const next = async (): Promise<readonly ShownRow[]> => {
      const result = await results.next();
      if (result.done === true) throw new Error("the client was closed");
      return result.value.rows.map(shownRow);
    };
    const first: Answer = { rows: next(), leaving, asked: 0 };
    const follow = async (): Promise<void> => {
      while (!signal.aborted) {
        const rows = await next();
        const answer = this.#answers.get(text);
        if (answer?.leaving !== leaving) return;
        this.#answers.set(text, { ...answer, rows: Promise.resolve(rows) });
        this.#changed();
      }
    };
    const forget = (): boolean =>
      this.#answers.get(text)?.leaving === leaving && this.#answers.delete(text);
    first.rows.then(
      () => {
        // The next rendering runs the query again, and gets the error then.
        follow().catch(() => {
          if (forget()) this.#changed();
        });
      },
      // The caller of `rows` gets this error.
      () => forget(),
    );
    return first;
  }
}

export function shownRow(row: RowObject): ShownRow {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, shown(value)]));
}

function shown(value: Value): ShownRow[string] {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  return typeof value === "object" && value !== null ? value.real : value;
}
