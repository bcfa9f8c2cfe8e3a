/** The live queries of one template. Each is subscribed to once, and kept for as long as the template uses it. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { toValueJson } from "../../base/value-json.ts";
import type { LiveConnection, Parameters, PatinaClient, RowObject } from "../../client/client.ts";
import { statementText } from "../../client/statement-text.ts";

interface Answer {
  readonly rows: Promise<readonly RowObject[]>;
  readonly leaving: AbortController;
  /** Runs the query once more; null if it reads no table that shows whether a service is in maintenance mode. */
  readonly again: (() => Promise<readonly RowObject[]>) | null;
  /** The number of the last rendering that used the query. */
  asked: number;
}

const readsHealth = /catalog_(?:health|checks)/i;

export class LiveAnswers {
  readonly #changed: () => void;
  readonly #answers = new Map<string, Answer>();
  #rendering = 0;

  /** @param changed called when a query's rows change, when a query has to be run again, or the node is lost. */
  constructor(changed: () => void) {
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

  /** Whether some query reads a table that shows whether a service is in maintenance mode. */
  get showsMaintenance(): boolean {
    return this.#answers.values().some(({ again }) => again !== null);
  }

  /** Whether the live queries that show maintenance mode have caught up with the node's current rows. @throws PatinaError */
  async areCurrent(): Promise<boolean> {
    for (const [text, { again }] of Array.from(this.#answers)) {
      if (again === null) continue;
      const fresh = await again();
      const live = (await this.#answers.get(text)?.rows) ?? [];
      if (sortedText(fresh) !== sortedText(live)) return false;
    }
    return true;
  }

  close(): void {
    for (const { leaving } of this.#answers.values()) leaving.abort();
    this.#answers.clear();
  }

  /** @throws PatinaError */
  async rows(
    client: PatinaClient,
    sql: string,
    parameters: Parameters,
  ): Promise<readonly RowObject[]> {
    const text = statementText([sql, parameters]);
    const answer = getOrAdd(this.#answers, text, () => this.#follow(client, text, sql, parameters));
    answer.asked = this.#rendering;
    return await answer.rows;
  }

  #follow(client: PatinaClient, text: string, sql: string, parameters: Parameters): Answer {
    const leaving = new AbortController();
    const { signal } = leaving;
    const onConnection = ({ connected }: LiveConnection): void => {
      if (!connected) this.#changed();
    };
    const query = client
      .subscribe(sql, parameters, { signal, exact: true, onConnection })
      .objects();
    const results = query[Symbol.asyncIterator]();
    const next = async (): Promise<readonly RowObject[]> => {
      const result = await results.next();
      if (result.done === true) throw new Error("the client was closed");
      return result.value.rows;
    };
    const again = readsHealth.test(sql)
      ? () => client.query(sql, parameters, { signal, exact: true }).objects().all()
      : null;
    const first: Answer = { rows: next(), leaving, again, asked: 0 };
    const follow = async (): Promise<void> => {
      while (!signal.aborted) {
        const rows = await next();
        const answer = this.#answers.get(text);
        if (answer?.leaving !== leaving) return;
        this.#answers.set(text, { ...answer, rows: Promise.resolve(rows) });
        this.#changed();
      }
    };
    const discard = (): boolean =>
      this.#answers.get(text)?.leaving === leaving && this.#answers.delete(text);
    first.rows.then(
      () => {
        // The next rendering runs the query again, and gets the error then.
        follow().catch(() => {
          if (discard()) this.#changed();
        });
      },
      // The caller of `rows` gets this error.
      () => discard(),
    );
    return first;
  }
}

/** Serializes rows for comparison. They are sorted, because without ORDER BY the same rows may come in another order. */
function sortedText(rows: readonly RowObject[]): string {
  const texts = rows.map((row) => Buffer.from(toValueJson(row)).toString());
  return texts.sort().join();
}
