/**
 * Keeps the catalogue in memory equal to its tables. The store reports which rows changed; they are read again by key.
 * An instance is always read together with its checks, so that it never shows as passing before they arrive.
 */
import { groupKey } from "../../../../core/agreement/checkpoint.ts";
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, TableChange } from "../../service/node-service.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { CatalogState } from "./catalog-state.ts";
import type { TableReader } from "./table-reader.ts";

const tables = new Set(["catalog_nodes", "catalog_instances", "catalog_checks", "catalog_keys"]);
const retryMs = 1000;

/** A table and a primary key. */
type Stale = readonly [table: string, first: string, second?: string];

export class TableFollower {
  readonly #state: CatalogState;
  readonly #reader: TableReader;
  readonly #log: Logger;
  readonly #unsubscribe: () => void;
  /** A queue without duplicates. */
  readonly #stale = new Map<string, Stale>();
  #isAllStale = true;
  #reading: Promise<void> | null = null;
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** Why the tables cannot be read; null if they can. The state then stays as it was. */
  failure: string | null = null;

  constructor(
    node: Pick<NodeService, "onChange">,
    reader: TableReader,
    state: CatalogState,
    log: Logger,
  ) {
    this.#state = state;
    this.#reader = reader;
    this.#log = log;
    this.#unsubscribe = node.onChange((changes) => this.#changed(changes), { tables, exact: true });
    this.#start();
  }

  /** Resolves when every change reported so far is in the state. */
  async settled(): Promise<void> {
    await this.#reading;
  }

  /** Reads all rows again, including those whose change has not been reported yet. */
  reread(): void {
    this.#changed(null);
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    clearTimeout(this.#retry);
  }

  #changed(changes: readonly TableChange[] | null): void {
    if (changes === null) this.#isAllStale = true;
    for (const { table, keys } of changes ?? []) {
      if (keys === null) this.#isAllStale = true;
      for (const key of keys ?? []) this.#mark([table, ...(key as [string, string?])]);
    }
    if (this.#isAllStale || this.#stale.size > 0) this.#start();
  }

  #mark(row: Stale): void {
    this.#stale.set(JSON.stringify(row), row);
  }

  #start(): void {
    this.#reading ??= Promise.resolve().then(() => this.#read());
  }

  async #read(): Promise<void> {
    const slice = new TimeSlice();
    try {
      while (!this.#isClosed && (this.#isAllStale || this.#stale.size > 0)) {
        this.#reader.snapshot(() => {
          if (this.#isAllStale) this.#markAll();
          for (const [key, row] of this.#stale) {
            this.#refresh(row);
            this.#stale.delete(key);
            if (slice.isOver) break;
          }
        });
        this.#state.publish();
        if (this.#stale.size > 0) await slice.next();
      }
      this.failure = null;
    } catch (error) {
      const why = (error as Error).message;
      if (why !== this.failure) this.#log.error({ why }, "could not read the catalogue's tables");
      this.failure = why;
      this.#retry = setTimeout(() => this.#start(), retryMs);
    } finally {
      this.#reading = null;
    }
  }

  /** Marks the rows in the tables and those in memory, which may have been deleted. */
  #markAll(): void {
    const rows = this.#reader.all<{ t: string; a: string; b: string | null }>(
      `SELECT 'catalog_nodes' AS t, name AS a, NULL AS b FROM catalog_nodes
       UNION ALL SELECT 'catalog_instances', node, id FROM catalog_instances
       UNION ALL SELECT DISTINCT 'catalog_instances', node, instance FROM catalog_checks
       UNION ALL SELECT 'catalog_keys', key, NULL FROM catalog_keys`,
    );
    for (const { t, a, b } of rows) this.#mark(b === null ? [t, a] : [t, a, b]);
    for (const { name, instances, checksOf } of this.#state.nodes.values()) {
      this.#mark(["catalog_nodes", name]);
      for (const id of [...instances.keys(), ...checksOf.keys()])
        this.#mark(["catalog_instances", name, id]);
    }
    for (const key of [groupKey, ...this.#state.reserved.keys(), ...this.#state.keys.keys()])
      this.#mark(["catalog_keys", key]);
    this.#isAllStale = false;
  }

  #refresh([table, first, second = ""]: Stale): void {
    if (table === "catalog_keys") this.#state.setKey(first, this.#reader.key(first));
    else if (table !== "catalog_checks") this.#refreshWithChecks(first, second);
    else {
      const before = this.#state.nodes.get(first)?.checks.get(second)?.instance;
      for (const instance of new Set([before, this.#reader.instanceOfCheck(first, second)])) {
        if (instance !== undefined) this.#refreshWithChecks(first, instance);
      }
    }
  }

  /** @param id "" for the node itself */
  #refreshWithChecks(node: string, id: string): void {
    const checks = this.#reader.checks(node, id);
    if (id === "") this.#state.setNode(node, this.#reader.node(node), checks);
    else this.#state.setInstance(node, id, this.#reader.instance(node, id), checks);
  }
}
