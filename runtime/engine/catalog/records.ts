/** The rows of the catalog's tables, as the rest of this folder and the front ends use them. */
import { isDeepStrictEqual } from "node:util";

export type Status = "passing" | "warning" | "critical";
export type Meta = Readonly<Record<string, string>>;

export interface NodeRecord {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly region: string;
  readonly meta: Meta;
  readonly taggedAddresses: Meta;
  /** The gossip address of the Patina node that owns the entry; null for a machine that runs none. */
  readonly member: string | null;
}

export interface InstanceDefinition {
  /** Unique within its node. */
  readonly id: string;
  readonly service: string;
  readonly tags: readonly string[];
  /** "" means the node's address. */
  readonly address: string;
  readonly port: number;
  readonly meta: Meta;
  readonly taggedAddresses: Readonly<Record<string, { Address: string; Port: number }>>;
  readonly weights: { readonly passing: number; readonly warning: number };
  /** Whether tags that others write into the table survive when the owner writes the row again. */
  readonly tagOverride: boolean;
}

export interface InstanceRecord extends InstanceDefinition {
  readonly node: string;
  /** Identifies the owner's registration. "" if no Patina node registered the row. */
  readonly registration: string;
}

export interface CheckRecord {
  readonly node: string;
  readonly id: string;
  /** The instance's id; "" for a check of the node, which counts for all its instances. */
  readonly instance: string;
  readonly name: string;
  readonly type: string;
  readonly status: Status;
  readonly output: string;
  readonly notes: string;
  readonly registration: string;
}

/** A row that a Patina node writes under its own name. */
export type AnyRecord = NodeRecord | InstanceRecord | CheckRecord;

export interface KeyRecord {
  readonly key: string;
  readonly value: Buffer;
  /** Unsigned, 64 bits. */
  readonly flags: bigint;
}

/** When this node first and last saw a row change. The numbers mean nothing on another node. */
export type Indexed<Row> = Row & { readonly createIndex: number; readonly modifyIndex: number };

export function worse(a: Status, b: Status): Status {
  return a === "critical" || b === "passing" ? a : b;
}

export function isStatus(text: unknown): text is Status {
  return text === "passing" || text === "warning" || text === "critical";
}

/** Whether the row has the record's values. A check's output is written only with its status, so it may be older. */
export function agrees(row: object | null | undefined, record: object): boolean {
  if (row === null || row === undefined) return false;
  // Through JSON, as the row went: that drops prototypes and undefined values.
  const values: object = JSON.parse(JSON.stringify(record));
  return Object.entries(values).every(
    ([column, value]) =>
      column === "output" || !(column in row) || isDeepStrictEqual(Reflect.get(row, column), value),
  );
}
