/** Writes this node's registrations: to the local table and to the replicated ones, in one transaction. */
import { isDeepStrictEqual } from "node:util";
import type { Entry } from "../../../../core/catalog/view.ts";
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, Statement } from "../../service/node-service.ts";
import { type CheckRecord, type InstanceRecord, type NodeRecord, worse } from "../records.ts";
import type { CatalogState, NodeEntry } from "../state/catalog-state.ts";
import * as statements from "../statements.ts";
import { WriteBehind } from "../write-behind.ts";
import { type Kind, type Own, type OwnCheck, type OwnInstance, splitKey } from "./definitions.ts";
import { storeHeartbeat, storeRow } from "./stored.ts";

export interface OwnOptions {
  readonly self: NodeRecord;
  readonly node: Pick<NodeService, "transact">;
  readonly state: CatalogState;
  readonly log: Logger;
}

/** Keys are "KIND:ID". */
interface Registrations {
  readonly checks: ReadonlyMap<string, OwnCheck>;
  /** Also finds one that was removed for good. */
  find(kind: Kind, id: string): Own | undefined;
  /** The keys of each change that a client waits for. */
  awaited(): Iterable<readonly string[]>;
  /** Takes back the awaited changes of these keys. @returns whether there were any */
  undo(keys: readonly string[], why: Error): boolean;
}

const nodeKey = "node";

export class OwnRows {
  readonly #self: NodeRecord;
  readonly #state: CatalogState;
  readonly #own: Registrations;
  readonly #writes: WriteBehind;
  /** Nobody waits for these: if one is lost, the check only expires sooner after a restart. */
  readonly #heartbeats: WriteBehind;
  /** While this node may not write under its name: the rows to write when it may. */
  #held: Set<string> | null = new Set([nodeKey]);

  constructor({ self, node, state, log }: OwnOptions, own: Registrations) {
    this.#self = self;
    this.#state = state;
    this.#own = own;
    this.#writes = new WriteBehind(node, log, {
      statements: (keys) => keys.flatMap((key) => this.#statements(key)),
      ties: (keys) => [...own.awaited(), ...keys.map((key) => [key, this.#ownerOf(key)])],
      undo: (keys, why) => own.undo(keys, why),
      fallback: (keys) => keys.flatMap((key) => [...this.#local(key), ...this.#worsened(key)]),
    });
    this.#heartbeats = new WriteBehind(node, log, {
      statements: (ids) => ids.flatMap((id) => own.checks.get(id) ?? []).map(storeHeartbeat),
    });
  }

  get failure(): string | null {
    return this.#writes.failure;
  }

  /** Writes a row as it is registered, or deletes it if it is not. */
  mark(kind: Kind, id: string): void {
    this.#writes.mark(`${kind}:${id}`);
  }

  markHeartbeat(id: string): void {
    this.#heartbeats.mark(id);
  }

  /** Like `mark`, but leaves a refused row to its next retry. @param key the node's own row if absent */
  repair(key = nodeKey): void {
    if (!this.#writes.isRefused(key)) this.#writes.mark(key);
  }

  /** While it holds, changes go to the local table only, but for checks that get worse. It holds at first. */
  hold(holds: boolean): void {
    if (holds) this.#held ??= new Set();
    else {
      for (const key of this.#held ?? []) this.#writes.mark(key);
      this.#held = null;
    }
  }

  /** Compares a registration with its row in the catalog. */
  compare(key: string): Entry {
    const [kind, id] = splitKey(key);
    const row = (kind === "instance" ? this.#shown?.instances : this.#shown?.checks)?.get(id);
    const own = this.#record(kind, id);
    return {
      own: own?.registration ?? null,
      row: row?.registration ?? null,
      isCurrent: own === undefined ? row === undefined : agrees(row, own),
    };
  }

  isNodeCurrent(): boolean {
    return agrees(this.#shown?.record, this.#self);
  }

  /** With the tags that others have written since it was registered, if it allows that. */
  instanceRecord({ definition, registration }: OwnInstance): InstanceRecord {
    const row = this.#shown?.instances.get(definition.id);
    const { tags } =
      definition.tagOverride && row?.registration === registration ? row : definition;
    return { ...definition, tags, node: this.#self.name, registration };
  }

  checkRecord({ definition, registration, status, output }: OwnCheck): CheckRecord {
    const { id, instance, name, notes, probe } = definition;
    const node = this.#self.name;
    return { node, id, instance, name, type: probe.type, status, output, notes, registration };
  }

  /** Resolves when all changes so far are committed or refused. @throws ServiceError; the write is then retried */
  written(): Promise<void> {
    return this.#writes.written();
  }

  close(): void {
    this.#writes.close();
    this.#heartbeats.close();
  }

  get #shown(): NodeEntry | undefined {
    return this.#state.nodes.get(this.#self.name);
  }

  #record(kind: Kind, id: string): InstanceRecord | CheckRecord | undefined {
    const own = this.#own.find(kind, id);
    if (own === undefined || own.source === "removed") return undefined;
    return "status" in own ? this.checkRecord(own) : this.instanceRecord(own);
  }

  /** An instance that is written without its checks would pass. */
  #ownerOf(key: string): string {
    const [kind, id] = splitKey(key);
    const check = this.#own.checks.get(id)?.definition ?? this.#shown?.checks.get(id);
    return kind === "check" && check?.instance ? `instance:${check.instance}` : key;
  }

  #statements(key: string): Statement[] {
    this.#held?.add(key);
    return [...this.#local(key), ...(this.#held ? this.#worsened(key) : this.#replicated(key))];
  }

  #local(key: string): Statement[] {
    const [kind, id] = splitKey(key);
    return key === nodeKey ? [] : [storeRow(this.#self.name, kind, id, this.#own.find(kind, id))];
  }

  #replicated(key: string): Statement[] {
    if (key === nodeKey) return [statements.putNode(this.#self)];
    const [kind, id] = splitKey(key);
    const record = this.#record(kind, id);
    if (record !== undefined)
      return ["status" in record ? statements.putCheck(record) : statements.putInstance(record)];
    return (kind === "check" ? statements.dropCheck : statements.dropInstance)(this.#self.name, id);
  }

  /** Peers list this node's rows as soon as they see it alive, so a failure cannot wait until it is ready. */
  #worsened(key: string): Statement[] {
    const [kind, id] = splitKey(key);
    if (kind !== "check" || this.#shown?.record?.member !== this.#self.member) return [];
    const [own, row] = [this.#own.checks.get(id), this.#shown.checks.get(id)];
    if (!own || !row || worse(row.status, own.status) === row.status) return [];
    return [statements.putCheck({ ...row, status: own.status, output: own.output })];
  }
}

/** Whether the row has the record's values. A check's output is written only with its status, so it may be older. */
function agrees(row: object | null | undefined, record: object): boolean {
  if (row === null || row === undefined) return false;
  // Through JSON, as the row went: that drops prototypes and undefined values.
  const values: object = JSON.parse(JSON.stringify(record));
  return Object.entries(values).every(
    ([column, value]) =>
      column === "output" || !(column in row) || isDeepStrictEqual(Reflect.get(row, column), value),
  );
}
