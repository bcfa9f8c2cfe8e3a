/**
 * Reads the service catalog's rows from the database file as answers show them: with Consul's change indexes, and an instance with
 * its checks and its node. The file may be ahead of the changes that `CatalogState` has published to its listeners. A caller that
 * caches what it reads is notified of those changes later.
 */
import { isDeepStrictEqual } from "node:util";
import type { Indexed, KeyRecord } from "../records.ts";
import { type Check, type Host, type Instance, noHost, type Placed } from "./listing.ts";
import { RowIndexes } from "./row-indexes.ts";
import { spellingsOf } from "./spellings.ts";
import type { RowKey, TableReader } from "./table-reader.ts";

export type Key = Indexed<KeyRecord>;
export type RowKind = "instance" | "check" | "key";

/** Instances from one state of the database. */
export interface Page {
  readonly instances: readonly Placed[];
  readonly isLast: boolean;
}

/** Reading this many rows takes one or two slices of time. */
export const pageRows = 512;

const keyOf = (kind: RowKind, name: string, id = ""): string =>
  [kind[0], name.length, ":", name, id].join("");

export class CatalogFile {
  readonly reader: TableReader;
  readonly #indexes: RowIndexes;
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #index: () => number;
  /** The last commit whose changed rows all have change indexes (the numbers on which Consul's blocking queries wait). */
  reportedCommit = -1;
  /** The last commit whose changes have all been published; -1 while any change waits. */
  publishedCommit = -1;

  /** @param hosts as they were last published @param index returns the catalog's current change index */
  constructor(
    reader: TableReader,
    hosts: ReadonlyMap<string, Host>,
    index: () => number,
    generationRows: number,
  ) {
    this.reader = reader;
    this.#hosts = hosts;
    this.#index = index;
    this.#indexes = new RowIndexes(index(), generationRows);
  }

  /** Whether a read may show changes that have not been published. */
  get isAhead(): boolean {
    const { reader } = this;
    return this.publishedCommit < 0 || reader.snapshot(() => reader.commit) > this.publishedCommit;
  }

  /** Gives a changed row the next change index. Call before the row is read to be published to the listeners. */
  reported(kind: RowKind, name: string, id: string, isNew: boolean): void {
    this.#indexes.reported(keyOf(kind, name, id), this.#index() + 1, isNew);
  }

  reportedAll(): void {
    this.#indexes.reportedAll(this.#index() + 1);
  }

  /** Reads a node's row and its own checks. Returns the already published object if they are unchanged. */
  host(name: string): Host {
    const before = this.#hosts.get(name) ?? noHost;
    const [record, checks] = this.reader.snapshot(
      () => [this.reader.node(name), this.reader.checks(name, "")] as const,
    );
    const known = new Map(before.checks.map((check) => [check.id, check]));
    const host = {
      record: record && this.#compared(record, before.record ?? undefined),
      checks: checks.map((check) => this.#compared(check, known.get(check.id))),
    };
    const isSame =
      host.record === before.record &&
      host.checks.length === before.checks.length &&
      host.checks.every((check, i) => check === before.checks[i]);
    return isSame ? before : host;
  }

  instance(node: string, id: string): Instance | null {
    return this.reader.snapshot(() => {
      const record = this.reader.instance(node, id);
      return record && this.#stamped(keyOf("instance", node, id), record);
    });
  }

  /** The checks of an instance, which may itself be missing. */
  checks(node: string, id: string): Check[] {
    return this.reader.snapshot(() =>
      this.reader
        .checks(node, id)
        .map((check) => this.#stamped(keyOf("check", node, check.id), check)),
    );
  }

  key(key: string): Key | null {
    return this.reader.snapshot(() => {
      const record = this.reader.key(key);
      if (record === null) this.#indexes.discard(keyOf("key", key));
      return record && this.#stamped(keyOf("key", key), record);
    });
  }

  /**
   * As `key`, for a client that blocks on the key's own index. That must not be less than an index under which the key
   * had another value, or was missing.
   * @param fresh gives an index above all that clients have
   */
  watchedKey(key: string, fresh: () => number): Key | null {
    return this.reader.snapshot(() => {
      const record = this.#isReported ? null : this.reader.key(key);
      if (record !== null && !this.#indexes.isUnchanged(keyOf("key", key), record))
        this.#indexes.reported(keyOf("key", key), fresh(), false);
      return this.key(key);
    });
  }

  /** A service's instances in any letter case. */
  *pagesOfService(name: string): Generator<Page, undefined> {
    for (const { instances, isLast } of this.#pages(this.#keysOfService(name), pageRows)) {
      const own = instances.filter(({ instance }) => instance.service.toLowerCase() === name);
      yield { instances: own, isLast };
    }
  }

  /** The instances of a service in exactly this spelling, read only as far as they are taken. */
  ofService(service: string): IteratorObject<Placed> {
    // The first is usually enough.
    const keys = this.reader.instancesOf(service, 16).flatMap((page) => page);
    return this.#pages(keys, 1)
      .flatMap(({ instances }) => instances)
      .filter(({ instance }) => instance.service === service);
  }

  /** The instances of a node, or of all nodes. @param hasChecks false leaves out the instances' checks */
  ofNode(node: string | null, hasChecks: boolean): IteratorObject<Placed> {
    const keys = this.reader.instancesOn(node, pageRows).flatMap((page) => page);
    return this.#pages(keys, pageRows, hasChecks).flatMap(({ instances }) => instances);
  }

  *#keysOfService(name: string): Generator<RowKey, undefined> {
    const { reader } = this;
    for (const spelling of spellingsOf(name, (text) => reader.firstServiceFrom(text)))
      for (const page of reader.instancesOf(spelling, pageRows)) yield* page;
  }

  *#pages(keys: Iterator<RowKey>, maxRows: number, hasChecks = true): Generator<Page, undefined> {
    for (let page: Page | undefined; page?.isLast !== true; )
      yield (page = this.reader.snapshot(() => this.#page(keys, maxRows, hasChecks)));
  }

  #page(keys: Iterator<RowKey>, maxRows: number, hasChecks: boolean): Page {
    const { isAhead } = this;
    const hosts = new Map<string, Host>();
    const instances: Placed[] = [];
    for (let rows = 0; rows < maxRows; rows++) {
      const next = keys.next();
      if (next.done === true) return { instances, isLast: true };
      const [node, id] = next.value;
      // The published node may lack a failure that was written before this instance.
      if (isAhead && !hosts.has(node)) hosts.set(node, this.host(node));
      const host = hosts.get(node) ?? this.#hosts.get(node) ?? noHost;
      // All rows of a node share one copy of its name.
      const name = host.record?.name ?? node;
      const instance = this.instance(name, id);
      if (instance === null) continue;
      const checks = hasChecks ? this.checks(name, id) : [];
      instances.push({ host, instance, checks });
      rows += checks.length;
    }
    return { instances, isLast: false };
  }

  get #isReported(): boolean {
    return this.reader.commit <= this.reportedCommit;
  }

  #stamped<Row extends object>(key: string, row: Row): Indexed<Row> {
    return this.#indexes.stamp(key, row, this.#isReported);
  }

  /** Returns `before` if the row is unchanged. */
  #compared<Row extends object>(row: Row, before: Indexed<Row> | undefined): Indexed<Row> {
    const modifyIndex = this.#index() + 1;
    if (before === undefined) return Object.assign(row, { createIndex: modifyIndex, modifyIndex });
    const after = { ...row, createIndex: before.createIndex, modifyIndex: before.modifyIndex };
    if (isDeepStrictEqual(after, before)) return before;
    // No answer shows the registration, so registering the same again wakes no client.
    const looksSame = isDeepStrictEqual(
      { ...after, registration: "" },
      { ...before, registration: "" },
    );
    return looksSame ? after : { ...after, modifyIndex };
  }
}
