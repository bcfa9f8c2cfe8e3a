/** Reads the catalog for DNS and Consul's API, preferring rows that were announced in notes (`core/stall`) but are not stored. */
import { compareText } from "../../../../core/crdt/value-order.ts";
import type { Logger } from "../../observe/logger.ts";
import { nodeKey } from "../own/definitions.ts";
import type { AnyRecord, CheckRecord, InstanceRecord, NodeRecord } from "../records.ts";
import { type RowKey, TableReader } from "../state/table-reader.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import type { NotedRows, Rows } from "./noted-rows.ts";

const checksByInstance = memoizeWeakly((rows: Rows) => {
  const checks = rows.values().filter((row) => row !== null && "status" in row);
  return Map.groupBy(checks, ({ instance }) => instance);
});

const instancesIn = memoizeWeakly((rows: Rows) =>
  [...rows.values()].filter((row) => row !== null && "service" in row),
);

export class NotedReader extends TableReader {
  readonly #current: () => NotedRows["lacking"];

  constructor(path: string, log: Logger, lacking: () => NotedRows["lacking"]) {
    super(path, log);
    this.#current = lacking;
  }

  get #lacking(): NotedRows["lacking"] {
    return this.#current();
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
      ...(checksByInstance(rows).get(instance) ?? []).map((check) => ({ ...check })),
    ].sort((a, b) => compareText(a.id, b.id));
  }

  override failingChecks(node: string): CheckRecord[] {
    const stored = super.failingChecks(node);
    const rows = this.#lacking.get(node)?.rows;
    if (rows === undefined) return stored;
    const noted = [...checksByInstance(rows).values()].flat();
    return [
      ...stored.filter(({ id }) => !rows.has(`check:${id}`)),
      ...noted.filter(({ status }) => status !== "passing"),
    ];
  }

  override nodeNames(): string[] {
    return [...new Set([...super.nodeNames(), ...this.#lacking.keys()])];
  }

  override instanceIds(node: string): string[] {
    const stored = super.instanceIds(node);
    const rows = this.#lacking.get(node)?.rows;
    if (rows === undefined) return stored;
    const noted = instancesIn(rows).map(({ id }) => id);
    return [...stored.filter((id) => !rows.has(`instance:${id}`)), ...noted];
  }

  override checkedIds(node: string): string[] {
    const rows = this.#lacking.get(node)?.rows;
    const noted = rows === undefined ? [] : checksByInstance(rows).keys();
    return [...new Set([...super.checkedIds(node), ...noted])].filter((id) => id !== "");
  }

  override serviceOf(node: string, id: string): string | undefined {
    return this.#lacking.has(node) ? this.instance(node, id)?.service : super.serviceOf(node, id);
  }

  override instanceOfCheck(node: string, id: string): string | undefined {
    if (!this.#lacking.has(node)) return super.instanceOfCheck(node, id);
    return this.check(node, id)?.instance;
  }

  override firstServiceFrom(text: string): string | undefined {
    let first = super.firstServiceFrom(text);
    for (const { service } of this.#instances()) {
      if (compareText(service, text) >= 0 && compareText(service, first ?? service) <= 0)
        first = service;
    }
    return first;
  }

  /** Here and in `instancesOn`, a key may come twice, and its row may turn out to be deleted or of another service. */
  override *instancesOf(
    service: string,
    pageRows: number,
  ): Generator<readonly RowKey[], undefined> {
    yield* this.#pages((one) => one.service === service, pageRows);
    yield* super.instancesOf(service, pageRows);
  }

  override *instancesOn(
    node: string | null,
    pageRows: number,
  ): Generator<readonly RowKey[], undefined> {
    yield* this.#pages((one) => node === null || one.node === node, pageRows);
    yield* super.instancesOn(node, pageRows);
  }

  *#pages(isWanted: (one: InstanceRecord) => boolean, pageRows: number): Generator<RowKey[]> {
    const keys = Array.from(
      this.#instances().filter(isWanted),
      ({ node, id }): RowKey => [node, id],
    );
    for (let at = 0; at < keys.length; at += pageRows) yield keys.slice(at, at + pageRows);
  }

  #instances(): IteratorObject<InstanceRecord> {
    return this.#lacking.values().flatMap(({ rows }) => instancesIn(rows));
  }

  #noted<Row extends AnyRecord>(node: string, key: string, stored: () => Row | null): Row | null {
    const row = this.#lacking.get(node)?.rows.get(key);
    // A copy, because the caller adds the indexes.
    return row === undefined ? stored() : ((row && { ...row }) as Row | null);
  }
}
