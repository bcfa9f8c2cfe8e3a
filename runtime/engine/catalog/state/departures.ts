/**
 * Keeps two tables in memory: `catalog_removals` (deregistrations that their node has yet to obey) and `catalog_absences` (how
 * long each dead node has been away). Both are empty while all nodes are up.
 */
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, TableChange } from "../../service/node-service.ts";
import type { TableReader } from "./table-reader.ts";

const tables = new Set(["catalog_removals", "catalog_absences"]);
const retryMs = 1000;

/** The key of a removal, or of an absence. */
type Key = readonly [node: string, registration?: string];

export class Departures {
  readonly removals = new Map<string, Set<string>>();
  readonly awayMs = new Map<string, number>();
  readonly #reader: TableReader;
  readonly #log: Logger;
  readonly #listener: (...key: Key) => void;
  readonly #unsubscribe: () => void;
  #retry: NodeJS.Timeout | undefined;

  constructor(
    node: Pick<NodeService, "onChange">,
    reader: TableReader,
    log: Logger,
    listener: (...key: Key) => void,
  ) {
    this.#reader = reader;
    this.#log = log;
    this.#listener = listener;
    this.#unsubscribe = node.onChange((changes) => this.#read(changes), { tables, exact: true });
    this.#read(null);
  }

  close(): void {
    this.#unsubscribe();
    clearTimeout(this.#retry);
  }

  #read(changes: readonly TableChange[] | null): void {
    const ours = changes?.filter(({ table }) => tables.has(table));
    if (ours?.length === 0) return;
    let keys: Key[];
    try {
      keys = this.#reader.snapshot(() => {
        const stale = ours?.every((change) => change.keys !== null)
          ? ours.flatMap((change) => change.keys as unknown as Key[])
          : this.#allKeys();
        for (const key of stale) this.#refresh(key);
        return stale;
      });
    } catch (error) {
      this.#log.debug({ why: (error as Error).message }, "could not read the catalog's removals");
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => this.#read(null), retryMs);
      keys = [];
    }
    for (const key of keys) this.#listener(...key);
  }

  /** The keys of the rows in the tables and of those in memory, which may have been deleted. */
  #allKeys(): Key[] {
    const rows = this.#reader.all<{ node: string; registration: string | null }>(
      "SELECT node, registration FROM catalog_removals UNION ALL SELECT node, NULL FROM catalog_absences",
    );
    return [
      ...rows.map(
        ({ node, registration }): Key => (registration === null ? [node] : [node, registration]),
      ),
      ...[...this.removals].flatMap(([node, ids]) => [...ids].map((id): Key => [node, id])),
      ...[...this.awayMs.keys()].map((node): Key => [node]),
    ];
  }

  #refresh([node, registration]: Key): void {
    if (registration === undefined) {
      const sql = "SELECT min(max(away_ms, 0), 1 << 50) AS ms FROM catalog_absences WHERE node = ?";
      const [row] = this.#reader.all<{ ms: number }>(sql, node);
      if (row === undefined) this.awayMs.delete(node);
      else this.awayMs.set(node, row.ms);
      return;
    }
    const sql = "SELECT 1 FROM catalog_removals WHERE node = ? AND registration = ?";
    const ids = this.removals.get(node) ?? new Set();
    if (this.#reader.all(sql, node, registration).length > 0) ids.add(registration);
    else ids.delete(registration);
    if (ids.size > 0) this.removals.set(node, ids);
    else this.removals.delete(node);
  }
}
