/** Reads rows of the catalog's tables by key. SQL and peers can write them, so what does not fit is left out and logged. */
import type { Logger } from "../../observe/logger.ts";
import { ReadConnection } from "../../readers/read-connection.ts";
import type { CheckRecord, InstanceRecord, KeyRecord, NodeRecord } from "../records.ts";

const cacheKiB = 2048;
/** More than any request can register. */
const maxJsonBytes = 2 ** 20;
/** One statement can spoil every row. */
const warningsPerMinute = 20;

/** The column as standard JSON, since the tables' constraints also admit JSON5; NULL if it is too large. */
const json = (column: string): string =>
  `iif(octet_length(${column}) <= ${maxJsonBytes} AND json_valid(${column}, 2), json(${column}), NULL) AS ${column}`;
const nodeSql = `SELECT id, address, region, ${json("meta")}, ${json("tagged_addresses")}, member
  FROM catalog_nodes WHERE name = ?`;
const instanceSql = `SELECT service, ${json("tags")}, address, port, ${json("meta")}, ${json("tagged_addresses")},
    weight_passing AS passing, weight_warning AS warning, tag_override AS override, registration
  FROM catalog_instances WHERE node = ? AND id = ?`;
const checkSql =
  "SELECT node, id, instance, name, type, status, output, notes, registration FROM catalog_checks";

const isText = (value: unknown): value is string => typeof value === "string";
const isUint16 = (value: unknown): boolean =>
  typeof value === "number" && value === (value & 0xffff);

type Row<Columns extends string> = Readonly<Record<Columns, string>>;

export class TableReader {
  readonly #connection: ReadConnection;
  readonly #log: Logger;
  #warnings = { minute: 0, count: 0 };

  constructor(path: string, log: Logger) {
    this.#log = log;
    this.#connection = new ReadConnection(path, cacheKiB);
  }

  /** All reads of `work` see one state of the database. */
  snapshot<T>(work: () => T): T {
    this.#connection.begin();
    try {
      return work();
    } finally {
      this.#connection.end();
    }
  }

  /** Like `snapshot`, over several turns of the event loop. `work` gets the number of the snapshot's last commit. */
  async longSnapshot<T>(work: (commit: number) => Promise<T>): Promise<T> {
    this.#connection.begin();
    try {
      return await work(this.#connection.commit);
    } finally {
      this.#connection.end();
    }
  }

  /** Within a snapshot, like the methods below. */
  all<T>(sql: string, ...parameters: readonly string[]): T[] {
    return this.#connection.prepare(sql).all(...parameters) as T[];
  }

  node(name: string): NodeRecord | null {
    const [row] = this.all<
      Row<"id" | "address" | "region" | "meta" | "tagged_addresses" | "member">
    >(nodeSql, name);
    if (row === undefined) return null;
    const { id, address, region, member } = row;
    const place = { table: "catalog_nodes", node: name };
    return {
      name,
      id,
      address,
      region,
      member,
      meta: this.#items(place, row, "meta", isText),
      taggedAddresses: this.#items(place, row, "tagged_addresses", isText),
    };
  }

  instance(node: string, id: string): InstanceRecord | null {
    const [row] = this.all<
      Row<"service" | "tags" | "address" | "meta" | "tagged_addresses" | "registration"> &
        Record<"port" | "passing" | "warning" | "override", number>
    >(instanceSql, node, id);
    // Releases up to 0.4.0 may have stored an update without its insert, and so without a service.
    if (row === undefined || row.service === "") return null;
    const place = { table: "catalog_instances", node, id };
    if (![row.port, row.passing, row.warning].every(isUint16)) {
      this.#warn(place, "skipped an instance whose port or weight is not from 0 to 65535");
      return null;
    }
    return {
      node,
      id,
      service: row.service,
      tags: Object.values(this.#items(place, row, "tags", isText)),
      address: row.address,
      port: row.port,
      meta: this.#items(place, row, "meta", isText),
      taggedAddresses: this.#items(place, row, "tagged_addresses", isAddress),
      weights: { passing: row.passing, warning: row.warning },
      tagOverride: row.override !== 0,
      registration: row.registration,
    };
  }

  /** @param instance "" for the node's own checks */
  checks(node: string, instance: string): CheckRecord[] {
    return this.all<CheckRecord>(
      `${checkSql} INDEXED BY catalog_checks_instance WHERE node = ? AND instance = ? ORDER BY id`,
      node,
      instance,
    );
  }

  check(node: string, id: string): CheckRecord | null {
    return this.all<CheckRecord>(`${checkSql} WHERE node = ? AND id = ?`, node, id)[0] ?? null;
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
    this.#connection.close();
  }

  /** The valid items of a column's JSON object or array. */
  #items<Column extends string, T>(
    place: object,
    row: Readonly<Record<NoInfer<Column>, string | null>>,
    column: Column,
    isValid: (item: unknown) => item is T,
  ): Record<string, T> {
    const value = parsed(row[column] ?? "");
    const all = Object.entries(value ?? {});
    const valid = all.filter((entry): entry is [string, T] => isValid(entry[1]));
    if (value === null) this.#warn(place, `skipped ${column}: not JSON, or larger than 1 MiB`);
    else if (valid.length < all.length) this.#warn(place, `skipped invalid items of ${column}`);
    return Object.fromEntries(valid);
  }

  #warn(place: object, message: string): void {
    const minute = Math.floor(performance.now() / 60_000);
    if (minute !== this.#warnings.minute) this.#warnings = { minute, count: 0 };
    if (++this.#warnings.count <= warningsPerMinute) this.#log.warn(place, message);
  }
}

function parsed(text: string): object | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? value : null;
  } catch {
    return null;
  }
}

function isAddress(value: unknown): value is { Address: string; Port: number } {
  const { Address, Port } = (value ?? {}) as { Address?: unknown; Port?: unknown };
  return isText(Address) && isUint16(Port);
}
