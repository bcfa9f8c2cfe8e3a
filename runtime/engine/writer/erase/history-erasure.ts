/**
 * Deletes this node's history of writes on an operator's request for a purge (CT47). Running members are asked directly. The request
 * is also a replicated row, so that it reaches every other member when that returns, by catching up or in a snapshot.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { realValue } from "../../../../core/crdt/value.ts";
import type { CommitOutcome, Op } from "../../../../core/node/store.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import { replaceFile } from "../../store/file/sync.ts";
import { historyFolderOf } from "../../store/history/format.ts";
import { typedSchemaTable } from "../../store/schema/cluster-sources.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

/** The `kind` of these rows in the schema table. They have no `name`, so no release takes them for a part of the schema. */
const requestKind = "purge";

/** For each actor at which an operator has asked, the version that has recorded the last request. */
type Requests = Readonly<Record<string, number>>;
const requestsForm = v.pipe(v.string(), v.parseJson(), v.record(v.string(), v.number()));

export class HistoryErasure {
  readonly #store: SqliteStore;
  /** Has the requests that this node has obeyed. It is in the history's folder, which stays when the database is replaced. */
  readonly #path: string;
  #obeyed: Requests | null = null;
  #whyUnrecorded: string | null = null;
  /** Whether an operator's request at this node waits for a call of `write`. */
  isDue = false;

  constructor(store: SqliteStore) {
    this.#store = store;
    this.#path = join(historyFolderOf(store.engine.db.name), "purged");
  }

  /** Records the request in a version, which the caller must send to the peers. */
  write(wallMs: number): CommitOutcome {
    const { engine, schemaChanges } = this.#store;
    this.#whyUnrecorded = "it cannot record the request for absent members";
    const key = { kind: requestKind, owner: "", id: engine.identity.actor };
    const op: Op = ["upsert", schemaTable, { ...key, place: realValue(engine.own.head + 1) }];
    const outcome = schemaChanges.own.writeOrders(wallMs, [op]);
    this.isDue = outcome.type === "failed";
    if (outcome.type === "failed") this.#whyUnrecorded += `: ${outcome.error}`;
    return outcome;
  }

  /**
   * Deletes the history if the node is asked to, or holds a request that it has not obeyed. Call between transactions.
   * @returns why a request is not fulfilled; null if all are
   */
  run(isAsked: boolean): string | null {
    const requests = this.#requests();
    try {
      const isNew = ([actor, version]: [string, number]): boolean =>
        version > ((this.#obeyed ??= this.#readObeyed())[actor] ?? 0);
      if (isAsked || Object.entries(requests).some(isNew)) this.#erase(requests);
    } catch (error) {
      return `it cannot delete its history: ${(error as Error).message}`;
    }
    return this.isDue ? (this.#whyUnrecorded ?? "it has yet to record the request") : null;
  }

  #erase(requests: Requests): void {
    const { history } = this.#store.engine;
    history?.files.erase();
    this.#obeyed = requests;
    // On a full disk the folder may be missing. The next start then deletes the history once more.
    if (history?.files.failure === null) replaceFile(this.#path, JSON.stringify(requests));
  }

  #requests(): Requests {
    const { plans, statements } = this.#store.engine;
    if (!plans.has(schemaTable)) return {};
    const all = `SELECT id, place FROM ${typedSchemaTable} WHERE kind = ? AND place < 1e16`;
    return Object.fromEntries(statements.get(all).raw().all(requestKind) as [string, number][]);
  }

  #readObeyed(): Requests {
    if (!existsSync(this.#path)) return {};
    const parsed = v.safeParse(requestsForm, readFileSync(this.#path, "utf8"));
    return parsed.success ? parsed.output : {};
  }
}
