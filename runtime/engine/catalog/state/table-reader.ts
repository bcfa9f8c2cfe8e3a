/** Reads rows of the catalog's tables. SQL and peers can write them, so what does not fit is left out and logged. */
import Database from "better-sqlite3";
import { memoize } from "../../../../core/base/memoize.ts";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { compareText } from "../../../../core/crdt/value-order.ts";
import type { Logger } from "../../observe/logger.ts";
import { ReadConnection } from "../../readers/read-connection.ts";
import { ServiceError } from "../../service/node-service.ts";
import { StoreOpenError } from "../../store/database/open-database.ts";
import type { CheckRecord, InstanceRecord, KeyRecord, NodeRecord, Status } from "../records.ts";
import { keysWithPrefix } from "../statements.ts";

const cacheKiB = 2048;
/** More than any request can register. */
const maxJsonBytes = 2 ** 20;
/** Longer JSON is seldom the same in several rows. */
const maxSharedLength = 64;
/** Warnings are limited, because one statement can make every row invalid. */
const warningsPerMinute = 20;

/** The column as standard JSON, since the tables' constraints also admit JSON5; NULL if it is too large. */
const json = (column: string): string =>
  `CASE WHEN ${column} IN ('{}', '[]') THEN ${column}
    WHEN octet_length(${column}) <= ${maxJsonBytes} AND json_valid(${column}, 2) THEN json(${column}) END`;
const nodeSql = `SELECT id, address, region, ${json("meta")}, ${json("tagged_addresses")}, member
  FROM catalog_nodes WHERE name = ?`;
const instanceSql = `SELECT service, ${json("tags")}, address, port, ${json("meta")}, ${json("tagged_addresses")},
    weight_passing AS passing, weight_warning AS warning, tag_override AS override, registration
  FROM catalog_instances WHERE node = ? AND id = ?`;
const checkColumns = "id, instance, name, type, status, output, notes, registration";
const checkSql = `SELECT ${checkColumns} FROM catalog_checks WHERE node = ? AND id = ?`;
const checksSql = `SELECT ${checkColumns} FROM catalog_checks INDEXED BY catalog_checks_instance
  WHERE node = ? AND instance = ?`;
/** Skips from one name to the next, instead of passing all rows. */
const nodesOf = (table: string): string => `WITH RECURSIVE found(name) AS (
    SELECT min(node) FROM ${table}
    UNION ALL SELECT (SELECT min(node) FROM ${table} WHERE node > found.name) FROM found WHERE name IS NOT NULL)
  SELECT name FROM found WHERE name IS NOT NULL`;
const namesSql = `SELECT name FROM catalog_nodes
  UNION SELECT * FROM (${nodesOf("catalog_instances")}) UNION SELECT * FROM (${nodesOf("catalog_checks")})`;

const isText = (value: unknown): value is string => typeof value === "string";
const isUint16 = (value: unknown): boolean =>
  typeof value === "number" && value === (value & 0xffff);

export type RowKey = readonly [node: string, id: string];

// Rows are read as arrays, which the driver makes several times as fast as objects.
type Json = string | null;
type NodeRow = [
  id: string,
  address: string,
  region: string,
  meta: Json,
  tagged: Json,
  member: string | null,
];
type InstanceRow = [
  service: string,
  tags: Json,
  address: string,
  port: number,
  meta: Json,
  tagged: Json,
  passing: number,
  warning: number,
  override: number,
  registration: string,
];
type CheckRow = [
  id: string,
  instance: string,
  name: string,
  type: string,
  status: Status,
  output: string,
  notes: string,
  registration: string,
];

/** What a column's JSON holds, and why some of it was left out. */
interface Parsed<T> {
  readonly value: T;
  readonly flaw: "unreadable" | "invalid" | null;
}

// Most rows have the same few tags and no metadata, and then share the objects.
const parseTags = shared((text) => {
  const { value, flaw } = validItems(text, isText);
  return { value: Object.values(value), flaw };
});
const parseTexts = shared((text) => validItems(text, isText));
const parseAddresses = shared((text) => validItems(text, isAddress));

export class TableReader {
  readonly #connection: ReadConnection;
  readonly #log: Logger;
  #warnings = { minute: 0, count: 0 };
  #isClosed = false;
  #isInSnapshot = false;
  /** The last commit of the open snapshot, once it has been asked for. */
  #commit: number | null = null;

  constructor(path: string, log: Logger) {
    this.#log = log;
    this.#connection = new ReadConnection(path, cacheKiB);
  }

  /**
   * All reads of `work` see one state of the database: that of the open snapshot, if there is one.
   * @throws ServiceError if the tables cannot be read
   */
  snapshot<T>(work: () => T): T {
    const isOutermost = !this.#isInSnapshot;
    try {
      if (isOutermost) this.#begin();
      return work();
    } catch (error) {
      if (!(error instanceof Database.SqliteError || error instanceof StoreOpenError)) throw error;
      this.#connection.failed(error);
      throw new ServiceError("store_failed", error.message);
    } finally {
      if (isOutermost) this.#end();
    }
  }

  /** Like `snapshot`, over several turns of the event loop. Others who read meanwhile share it. */
  async longSnapshot(work: () => Promise<void>): Promise<void> {
    this.#begin();
    try {
      await work();
    } catch (error) {
      this.#connection.failed(error);
      throw error;
    } finally {
      this.#end();
    }
  }

  /** The number of the snapshot's last commit. Call it within a snapshot, like the methods below. */
  get commit(): number {
    return (this.#commit ??= this.#connection.commit);
  }

  all<T>(sql: string, ...parameters: readonly string[]): T[] {
    return this.#connection.prepare(sql).all(...parameters) as T[];
  }

  node(name: string): NodeRecord | null {
    const [row] = this.#rows<NodeRow>(nodeSql, name);
    if (row === undefined) return null;
    const [id, address, region, meta, tagged, member] = row;
    const place = { table: "catalog_nodes", node: name };
    return {
      name,
      id,
      address,
      region,
      member,
      meta: this.#valueOf(place, "meta", parseTexts(meta)),
      taggedAddresses: this.#valueOf(place, "tagged_addresses", parseTexts(tagged)),
    };
  }

  instance(node: string, id: string): InstanceRecord | null {
    const [row] = this.#rows<InstanceRow>(instanceSql, node, id);
    if (row === undefined) return null;
    const [service, tags, address, port, meta, tagged, passing, warning, override, registration] =
      row;
    // Releases up to 0.4.0 may have stored an update without its insert, and so without a service.
    if (service === "") return null;
    const place = { table: "catalog_instances", node, id };
    if (![port, passing, warning].every(isUint16)) {
      this.#warn(place, "skipped an instance whose port or weight is not from 0 to 65535");
      return null;
    }
    return {
      node,
      id,
      service,
      tags: this.#valueOf(place, "tags", parseTags(tags)),
      address,
      port,
      meta: this.#valueOf(place, "meta", parseTexts(meta)),
      taggedAddresses: this.#valueOf(place, "tagged_addresses", parseAddresses(tagged)),
      weights: { passing, warning },
      tagOverride: override !== 0,
      registration,
    };
  }

  /** By id. @param instance "" for the node's own checks */
  checks(node: string, instance: string): CheckRecord[] {
    return this.#rows<CheckRow>(checksSql, node, instance)
      .map((row) => checkOf(node, row))
      .sort((a, b) => compareText(a.id, b.id));
  }

  check(node: string, id: string): CheckRecord | null {
    const [row] = this.#rows<CheckRow>(checkSql, node, id);
    return row === undefined ? null : checkOf(node, row);
  }

  failingChecks(node: string): CheckRecord[] {
    const sql = `SELECT ${checkColumns} FROM catalog_checks WHERE node = ? AND status <> 'passing'`;
    return this.#rows<CheckRow>(sql, node).map((row) => checkOf(node, row));
  }

  /** The names under which any table has rows. */
  nodeNames(): string[] {
    return this.#column(namesSql);
  }

  instanceIds(node: string): string[] {
    return this.#column("SELECT id FROM catalog_instances WHERE node = ?", node);
  }

  /** The ids of the instances that the node's checks belong to, whether or not they exist. */
  checkedIds(node: string): string[] {
    const sql = "SELECT DISTINCT instance FROM catalog_checks WHERE node = ? AND instance <> ''";
    return this.#column(sql, node);
  }

  /** Undefined if there is no such instance. This is cheaper than `instance`, as `instanceOfCheck` is than `check`. */
  serviceOf(node: string, id: string): string | undefined {
    return this.#column(
      "SELECT service FROM catalog_instances WHERE node = ? AND id = ?",
      node,
      id,
    )[0];
  }

  instanceOfCheck(node: string, id: string): string | undefined {
    return this.#column(
      "SELECT instance FROM catalog_checks WHERE node = ? AND id = ?",
      node,
      id,
    )[0];
  }

  /** How many rows the file has under the node's name. */
  sizeOf(node: string): { instances: number; checks: number } {
    const sql = `SELECT (SELECT count(*) FROM catalog_instances WHERE node = ?),
      (SELECT count(*) FROM catalog_checks WHERE node = ?)`;
    const [[instances, checks] = [0, 0]] = this.#rows<[number, number]>(sql, node, node);
    return { instances, checks };
  }

  /** Whether a Patina node has registered any of the node's instances and checks in the file. */
  hasRegistrations(node: string): boolean {
    const sql = `SELECT 1 FROM catalog_instances WHERE node = ? AND registration <> ''
      UNION ALL SELECT 1 FROM catalog_checks WHERE node = ? AND registration <> '' LIMIT 1`;
    return this.#rows(sql, node, node).length > 0;
  }

  /** The least name of a service that is not less than the text. */
  firstServiceFrom(text: string): string | undefined {
    const sql = "SELECT service FROM catalog_instances WHERE service >= ? ORDER BY service LIMIT 1";
    return this.#column(sql, text)[0];
  }

  /** Pages of the keys of a service's instances. As in the next two, each page is read when it is taken. */
  *instancesOf(service: string, pageRows: number): Generator<readonly RowKey[], undefined> {
    const sql = `SELECT node, id, rowid FROM catalog_instances WHERE service = ? AND rowid > ?
      ORDER BY rowid LIMIT ${pageRows}`;
    for (let after = -Infinity; ; ) {
      const rows = this.snapshot(() => this.#rows<[string, string, number]>(sql, service, after));
      yield rows.map(([node, id]) => [node, id]);
      const last = rows[pageRows - 1];
      if (last === undefined) return;
      after = last[2];
    }
  }

  /** @param node null for all nodes */
  *instancesOn(node: string | null, pageRows: number): Generator<readonly RowKey[], undefined> {
    const sql = `SELECT node, id FROM catalog_instances
      WHERE ${node === null ? "(node, id) > (?, ?)" : "node = ? AND id > ?"} ORDER BY node, id LIMIT ${pageRows}`;
    // No instance has an empty id.
    for (let after: RowKey | undefined = [node ?? "", ""]; after !== undefined; ) {
      const from: RowKey = after;
      const keys = this.snapshot(() => this.#rows<RowKey>(sql, ...from));
      yield keys;
      after = keys[pageRows - 1];
    }
  }

  /** In order, and without the reserved keys. */
  *keysUnder(prefix: string, pageRows: number): Generator<readonly string[], undefined> {
    const sql = `${keysWithPrefix} ORDER BY key LIMIT ${pageRows + 1}`;
    for (let next: string | undefined = prefix; next !== undefined; ) {
      const from: string = next;
      const keys = this.snapshot(() => this.#column(sql, from, prefix));
      next = keys[pageRows];
      yield keys.slice(0, pageRows);
    }
  }

  isRemoved(node: string, registration: string): boolean {
    const sql = "SELECT 1 FROM catalog_removals WHERE node = ? AND registration = ?";
    return this.all(sql, node, registration).length > 0;
  }

  key(key: string): KeyRecord | null {
    const [row] = this.all<{ value: Buffer; flags: string }>(
      "SELECT CAST(value AS BLOB) AS value, CAST(flags AS TEXT) AS flags FROM catalog_keys WHERE key = ?",
      key,
    );
    if (row === undefined) return null;
    return { key, value: row.value, flags: BigInt.asUintN(64, BigInt(row.flags)) };
  }

  close(): void {
    this.#isClosed = true;
    this.#isInSnapshot = false;
    this.#connection.close();
  }

  #begin(): void {
    // The connection would open again, and stay open.
    if (this.#isClosed) throw new ServiceError("shutting_down", "the catalog is closed");
    this.#connection.begin();
    this.#isInSnapshot = true;
    this.#commit = null;
  }

  #end(): void {
    this.#isInSnapshot = false;
    this.#connection.end();
  }

  #rows<T>(sql: string, ...parameters: readonly (string | number)[]): T[] {
    return this.#connection
      .prepare(sql)
      .raw()
      .all(...parameters) as T[];
  }

  #column(sql: string, ...parameters: readonly string[]): string[] {
    return this.#connection
      .prepare(sql)
      .pluck()
      .all(...parameters) as string[];
  }

  #valueOf<T>(place: object, column: string, { value, flaw }: Parsed<T>): T {
    if (flaw === "unreadable")
      this.#warn(place, `skipped ${column}: not JSON, or larger than 1 MiB`);
    else if (flaw === "invalid") this.#warn(place, `skipped invalid items of ${column}`);
    return value;
  }

  #warn(place: object, message: string): void {
    const minute = Math.floor(performance.now() / 60_000);
    if (minute !== this.#warnings.minute) this.#warnings = { minute, count: 0 };
    if (++this.#warnings.count <= warningsPerMinute) this.#log.warn(place, message);
  }
}

function checkOf(node: string, row: CheckRow): CheckRecord {
  const [id, instance, name, type, status, output, notes, registration] = row;
  return { node, id, instance, name, type, status, output, notes, registration };
}

function shared<T>(parse: (text: string) => Parsed<T>): (text: Json) => Parsed<T> {
  const memoized = memoize(parse);
  return (text) =>
    text !== null && text.length <= maxSharedLength ? memoized(text) : parse(text ?? "");
}

/** The valid items of a JSON object or array. */
function validItems<T>(
  text: string,
  isValid: (item: unknown) => item is T,
): Parsed<Record<string, T>> {
  const value = parsed(text);
  const all = Object.entries(value ?? {});
  const valid = all.filter((entry): entry is [string, T] => isValid(entry[1]));
  if (value === null) return { value: {}, flaw: "unreadable" };
  return { value: Object.fromEntries(valid), flaw: valid.length < all.length ? "invalid" : null };
}

function parsed(text: string): object | null {
  const value = unlessThrown((): unknown => JSON.parse(text), null);
  return typeof value === "object" ? value : null;
}

function isAddress(value: unknown): value is { Address: string; Port: number } {
  const { Address, Port } = (value ?? {}) as { Address?: unknown; Port?: unknown };
  return isText(Address) && isUint16(Port);
}
