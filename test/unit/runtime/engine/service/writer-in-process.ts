/** A service in front of the writer's real store, in this process. Transactions of one turn of the event loop form a group. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { actorId, type NodeId } from "../../../../../core/base/ids.ts";
import type { Value } from "../../../../../core/crdt/value.ts";
import {
  ClientService,
  type ClientServiceOptions,
} from "../../../../../runtime/engine/service/client-service.ts";
import type {
  NodeService,
  SchemaInfo,
  Statement,
  TransactRequest,
  TransactResult,
} from "../../../../../runtime/engine/service/node-service.ts";
import type {
  Isolation,
  OpenTransaction,
  Ran,
} from "../../../../../runtime/engine/service/open-transaction.ts";
import { type Caller, operator } from "../../../../../runtime/engine/service/permissions.ts";
import { type PlainResult, resultOf } from "../../../../../runtime/engine/service/result.ts";
import { TransactionError } from "../../../../../runtime/engine/service/transaction-error.ts";
import { NodeStore } from "../../../../../runtime/engine/writer/process/node-store.ts";
import { loneMigrationLock } from "../../../../support/lone-migration-lock.ts";

export type Given = string | readonly [sql: string, ...parameters: Value[]];

export function statementsOf(given: readonly Given[]): Statement[] {
  return given.map((one) => {
    const [sql, ...parameters] = typeof one === "string" ? [one] : one;
    return { sql, parameters };
  });
}

/** "ok", or the reason or code of the error. */
export function endOf({ error }: Ran): string {
  if (error === null) return "ok";
  return error instanceof TransactionError ? error.reason : (error.sqlite ?? error.code);
}

/** A statement that would wait for a lock fails instead. */
export const run = (open: OpenTransaction, ...given: Given[]): Promise<Ran> =>
  open.run(statementsOf(given), { timeoutMs: null, lockTimeoutMs: 0 });

export const commit = async (open: OpenTransaction, ...given: Given[]): Promise<string> =>
  endOf(await open.commit(statementsOf(given), { timeoutMs: null }));

/** The rows of the last statement. @throws if one fails */
export async function shown(open: OpenTransaction, ...given: Given[]) {
  const { results, error } = await run(open, ...given);
  if (error !== null) throw error;
  return results.at(-1)?.answer?.rows ?? [];
}

/** A service for a node that can only run transactions. */
export function serviceOf(
  node: Pick<NodeService, "transact" | "schema">,
  limits: ClientServiceOptions["limits"] = {},
): ClientService {
  return new ClientService({
    migrationLock: loneMigrationLock(),
    node: { onSchema: () => () => {}, ...node } as unknown as NodeService,
    config: { tokens: [], maxConcurrent: 1000, maxStreams: 10 },
    mayBeOpen: true,
    denied: () => {},
    limits,
  });
}

export class WriterInProcess {
  readonly service: ClientService;
  store: NodeStore;
  readonly #folder = mkdtempSync(join(tmpdir(), "patina-open-"));
  #schema: SchemaInfo;
  #opens = 0;
  #group = 0;
  #queued: (readonly [TransactRequest, (result: TransactResult) => void])[] = [];

  constructor(schema: string, limits: ClientServiceOptions["limits"] = {}) {
    this.store = this.#open([schema]);
    this.#schema = this.#readSchema();
    const transact = (request: TransactRequest) =>
      new Promise<TransactResult>((resolve) => {
        if (this.#queued.push([request, resolve]) === 1) setImmediate(() => this.#runGroup());
      });
    this.service = serviceOf({ transact, schema: () => this.#schema }, limits);
  }

  begin(isolation: Isolation = "read committed", caller: Caller = operator): OpenTransaction {
    return this.service.begin(caller, { isolation, readOnly: false });
  }

  rows(sql: string): unknown[][] {
    this.store.groups.endRehearsal();
    return this.store.sqlite.engine.db.prepare(sql).raw().all() as unknown[][];
  }

  migrate(text: string): void {
    this.store.migrate([{ name: "schema.sql", text }]);
    this.#schema = this.#readSchema();
  }

  restart(): void {
    this.store.groups.endRehearsal();
    this.store.sqlite.close();
    this.store = this.#open(null);
    this.#schema = this.#readSchema();
  }

  close(): void {
    this.store.groups.endRehearsal();
    this.service.close();
    this.store.sqlite.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #open(schema: readonly string[] | null): NodeStore {
    const id = String(++this.#opens).padStart(32, "f");
    const path = join(this.#folder, "state.db");
    const options = { path, actor: actorId(id), node: id as NodeId, schema };
    return new NodeStore({ ...options, synchronous: "normal" }, () => {});
  }

  #readSchema(): SchemaInfo {
    const version = this.store.sqlite.engine.db.pragma("schema_version", { simple: true });
    return { ...this.store.schema(), version: version as number };
  }

  #runGroup(): void {
    const queued = this.#queued.splice(0);
    const members = queued.map(([{ statements, replay, schemaVersion }]) => {
      const plain = statements.map(({ sql, parameters }) => [sql, parameters] as const);
      return { statements: plain, deadlineMs: null, key: null, replay, schemaVersion };
    });
    const { results } = this.store.groups.run(Date.now(), ++this.#group, structuredClone(members));
    // The store creates some of its own tables when it first needs them. A node learns of that too.
    if (results.some(({ type }) => type === "committed")) this.#schema = this.#readSchema();
    queued.forEach(([, resolve], i) => resolve(resultOf(results[i] as PlainResult)));
  }
}
