/** Reads rows of the catalogue's tables by key. SQL and merges can put any JSON into them, so it drops what does not fit. */
import { ReadConnection } from "../../readers/read-connection.ts";
import type { CheckRecord, InstanceRecord, KeyRecord, Meta, NodeRecord } from "../records.ts";

const cacheKiB = 2048;

type Row<Columns extends string> = Readonly<Record<Columns, string>>;

export class TableReader {
  readonly #connection: ReadConnection;

  constructor(path: string) {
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

  /** Within a snapshot, like the methods below. */
  all<T>(sql: string, ...parameters: readonly string[]): T[] {
    return this.#connection.prepare(sql).all(...parameters) as T[];
  }

  node(name: string): NodeRecord | null {
    const [row] = this.all<Row<"id" | "address" | "region" | "meta" | "tagged" | "member">>(
      "SELECT id, address, region, meta, tagged_addresses AS tagged, member FROM catalog_nodes WHERE name = ?",
      name,
    );
    if (row === undefined) return null;
    const { id, address, region, member } = row;
    return {
      name,
      id,
      address,
      region,
      member,
      meta: metaOf(row.meta),
      taggedAddresses: metaOf(row.tagged),
    };
  }

  instance(node: string, id: string): InstanceRecord | null {
    const [row] = this.all<
      Row<"service" | "tags" | "address" | "meta" | "tagged" | "registration"> &
        Record<"port" | "passing" | "warning" | "override", number>
    >(
      `SELECT service, tags, address, port, meta, tagged_addresses AS tagged, weight_passing AS passing,
         weight_warning AS warning, tag_override AS override, registration
       FROM catalog_instances WHERE node = ? AND id = ?`,
      node,
      id,
    );
    // An update that arrives before its insert shows a row without a service.
    if (row === undefined || row.service === "") return null;
    const tags = parsed(row.tags);
    const tagged = Object.entries(objectOf(row.tagged)).filter(([, one]) => isAddress(one));
    return {
      node,
      id,
      service: row.service,
      tags: Array.isArray(tags) ? tags.filter((tag) => typeof tag === "string") : [],
      address: row.address,
      port: row.port,
      meta: metaOf(row.meta),
      taggedAddresses: Object.fromEntries(tagged) as InstanceRecord["taggedAddresses"],
      weights: { passing: row.passing, warning: row.warning },
      tagOverride: row.override !== 0,
      registration: row.registration,
    };
  }

  /** @param instance "" for the node's own checks */
  checks(node: string, instance: string): CheckRecord[] {
    return this.all<CheckRecord>(
      `SELECT node, id, instance, name, type, status, output, notes, registration
       FROM catalog_checks INDEXED BY catalog_checks_instance WHERE node = ? AND instance = ? ORDER BY id`,
      node,
      instance,
    );
  }

  instanceOfCheck(node: string, id: string): string | undefined {
    const sql = "SELECT instance FROM catalog_checks WHERE node = ? AND id = ?";
    return this.all<Row<"instance">>(sql, node, id)[0]?.instance;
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
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function objectOf(text: string): object {
  const value = parsed(text);
  return typeof value === "object" && value !== null && !Array.isArray(value) ? value : {};
}

function metaOf(text: string): Meta {
  return Object.fromEntries(
    Object.entries(objectOf(text)).filter(([, one]) => typeof one === "string"),
  );
}

function isAddress(value: unknown): boolean {
  const { Address, Port } = (value ?? {}) as { Address?: unknown; Port?: unknown };
  return typeof Address === "string" && typeof Port === "number";
}
