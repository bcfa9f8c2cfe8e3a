/** Reads the catalog's rows as their nodes have last announced them, for the copy in memory. */
import { compareText } from "../../../../core/crdt/value-order.ts";
import type { Logger } from "../../observe/logger.ts";
import { nodeKey } from "../own/definitions.ts";
import type { AnyRecord, CheckRecord, InstanceRecord, NodeRecord } from "../records.ts";
import { TableReader } from "../state/table-reader.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import type { NotedRows, Rows } from "./noted-rows.ts";

const checksByInstance = memoizeWeakly((rows: Rows) => {
  const checks = rows.values().filter((row) => row !== null && "status" in row);
  return Map.groupBy(checks, ({ instance }) => instance);
});

export class NotedReader extends TableReader {
  readonly #lacking: NotedRows["lacking"];

  constructor(path: string, log: Logger, lacking: NotedRows["lacking"]) {
    super(path, log);
    this.#lacking = lacking;
  }

  override node(name: string): NodeRecord | null {
    return this.#noted(name, nodeKey, () => super.node(name));
  }

  override instance(node: string, id: string): InstanceRecord | null {
    return this.#noted(node, `instance:${id}`, () => super.instance(node, id));
  }

  override check(node: string, id: string): CheckRecord | null {
    return this.#noted(node, `check:${id}`, () => super.check(node, id));
  }

  override checks(node: string, instance: string): CheckRecord[] {
    const stored = super.checks(node, instance);
    const rows = this.#lacking.get(node)?.rows;
    if (rows === undefined) return stored;
    return [
      ...stored.filter(({ id }) => !rows.has(`check:${id}`)),
      ...(checksByInstance(rows).get(instance) ?? []),
    ].sort((a, b) => compareText(a.id, b.id));
  }

  #noted<Row extends AnyRecord>(node: string, key: string, stored: () => Row | null): Row | null {
    const row = this.#lacking.get(node)?.rows.get(key);
    return row === undefined ? stored() : (row as Row | null);
  }
}
