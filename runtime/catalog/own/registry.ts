/**
 * The instances and checks that are registered at this node. They are the truth about this node's rows in the
 * catalogue, which others may reap and a rebuild may lose. A change takes effect here at once, and is written to the
 * local table `catalog_registrations` and to the replicated tables in one transaction.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Entry } from "../../../core/catalog/view.ts";
import type { Logger } from "../../observe/logger.ts";
import { type NodeService, ServiceError, type Statement } from "../../service/node-service.ts";
import { whyNotInDns } from "../dns-names.ts";
import type {
  CheckRecord,
  InstanceDefinition,
  InstanceRecord,
  NodeRecord,
  Status,
} from "../records.ts";
import type { CatalogState } from "../state/catalog-state.ts";
import { dropCheck, dropInstance, putCheck, putInstance, putNode } from "../statements.ts";
import { WriteBehind } from "../write-behind.ts";
import type { CheckDefinition, Definitions } from "./definitions.ts";

export type Kind = "instance" | "check";

/** `removed`: defined in a file, but removed for good. It stays out until its definition changes. */
export type Source = "api" | "file" | "removed";

interface Registered<Definition> {
  readonly definition: Definition;
  /** Random, and new whenever the definition changes, so that a removal applies only to what its author saw. */
  readonly registration: string;
  readonly source: Source;
}

export type OwnInstance = Registered<InstanceDefinition>;

export interface OwnCheck extends Registered<CheckDefinition> {
  status: Status;
  /** The latest output. The catalogue has that of the first result or of the last change of status. */
  output: string;
  /** False until the check's first result. */
  hasResult: boolean;
}

/** A row of `catalog_registrations`. */
export interface StoredRegistration {
  readonly kind: Kind;
  readonly id: string;
  readonly node: string;
  readonly registration: string;
  readonly source: Source;
  readonly definition: string;
}

export interface RegistryOptions {
  readonly self: NodeRecord;
  readonly node: Pick<NodeService, "transact">;
  readonly state: CatalogState;
  readonly log: Logger;
}

type Key = `${Kind}:${string}` | "node";

export class Registry {
  readonly self: NodeRecord;
  readonly #state: CatalogState;
  readonly #log: Logger;
  readonly #writes: WriteBehind<Key>;
  readonly #instances = new Map<string, OwnInstance>();
  readonly #checks = new Map<string, OwnCheck>();
  /** The ids of each instance's checks. */
  readonly #checksOf = new Map<string, Set<string>>();
  readonly #removed = new Map<Key, Registered<unknown>>();
  readonly #listeners = new Set<(kind: Kind, id: string) => void>();
  /** While this node may not write under its name: the rows to write when it may. */
  #held: Set<Key> | null = new Set(["node"]);
  /** Why registrations are refused; null if they are not. */
  conflict: string | null = null;

  constructor({ self, node, state, log }: RegistryOptions) {
    this.self = self;
    this.#state = state;
    this.#log = log;
    this.#writes = new WriteBehind(
      node,
      (keys) => [...keys].flatMap((key) => this.#statements(key)),
      log,
    );
  }

  get instances(): ReadonlyMap<string, OwnInstance> {
    return this.#instances;
  }

  get checks(): ReadonlyMap<string, OwnCheck> {
    return this.#checks;
  }

  get failure(): string | null {
    return this.#writes.failure;
  }

  /** Listens for registrations that are added, replaced or removed. Returns a function that unsubscribes. */
  onChange(listener: (kind: Kind, id: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Takes over the registrations of the last run. Checks keep the status that the catalogue has. */
  load(rows: readonly StoredRegistration[]): void {
    const shown = this.#state.nodes.get(this.self.name)?.checks;
    for (const { kind, id, node, registration, source, definition: text } of rows) {
      // The database may be a backup of another node.
      if (node !== this.self.name) continue;
      const entry = { definition: JSON.parse(text), registration, source };
      // SQL can write this table, and must not make the node run a program.
      if (source !== "removed" && entry.definition.probe?.type === "script") continue;
      if (source === "removed") this.#removed.set(`${kind}:${id}`, entry);
      else if (kind === "instance") this.#instances.set(id, entry);
      else {
        const { status, output = "" } = shown?.get(id) ?? entry.definition;
        this.#putCheck({ ...entry, status, output, hasResult: output !== "" });
      }
    }
  }

  /**
   * Adds or replaces instances and checks. A check that is registered again keeps its status.
   * @param replacesChecks also removes the other checks of these instances, except maintenance
   * @throws ServiceError, and then nothing has changed
   */
  register(
    { instances, checks }: Definitions,
    source: "api" | "file",
    replacesChecks = false,
  ): void {
    if (this.conflict !== null && source === "api")
      throw new ServiceError("refused", this.conflict);
    const added = new Set(instances.map(({ id }) => id));
    for (const { id, instance } of checks) {
      if (instance === "" || added.has(instance) || this.#instances.has(instance)) continue;
      throw new ServiceError(
        "not_found",
        `check "${id}": no such service instance on this node: ${instance}`,
      );
    }
    const named = new Set(checks.map(({ id }) => id));
    for (const definition of instances) {
      const entry = this.#entry("instance", definition, this.#instances.get(definition.id), source);
      if (entry !== null) {
        this.#instances.set(definition.id, entry);
        this.#changed("instance", definition.id);
        const why = whyNotInDns(definition);
        if (why !== null)
          this.#log.warn({ instance: definition.id, why }, "DNS cannot answer with an instance");
      }
      for (const id of replacesChecks ? (this.#checksOf.get(definition.id) ?? []) : []) {
        const isMaintenance = this.#checks.get(id)?.definition.probe.type === "maintenance";
        if (!named.has(id) && !isMaintenance) this.deregister("check", id);
      }
    }
    for (const definition of checks) {
      if (definition.instance !== "" && !this.#instances.has(definition.instance)) continue;
      const before = this.#checks.get(definition.id);
      const entry = this.#entry("check", definition, before, source);
      if (entry === null) continue;
      if (before !== undefined && before.definition.instance !== definition.instance) {
        this.#log.warn(
          { check: definition.id, from: before.definition.instance, to: definition.instance },
          "a check has replaced another instance's check of the same id; give each its own id",
        );
      }
      this.#putCheck({
        ...entry,
        status: before?.status ?? definition.status,
        output: before?.output ?? "",
        hasResult: false,
      });
      this.#changed("check", definition.id);
    }
  }

  /** Makes the registrations from files equal to these. @throws ServiceError, and then nothing has changed */
  registerFiles(definitions: Definitions): void {
    this.register(definitions, "file");
    const named = new Set<string>([
      ...definitions.instances.map(({ id }) => `instance:${id}`),
      ...definitions.checks.map(({ id }) => `check:${id}`),
    ]);
    for (const kind of ["instance", "check"] as const) {
      for (const [id, { source }] of this.#entries(kind)) {
        if (source === "file" && !named.has(`${kind}:${id}`)) this.deregister(kind, id);
      }
    }
    for (const key of this.#removed.keys()) {
      if (!named.has(key) && this.#removed.delete(key)) this.#writes.mark(key);
    }
  }

  /**
   * Removes a check, or an instance with its checks. One from a file returns with the next reload, unless `forGood`.
   * @returns false if there is none with this id
   */
  deregister(kind: Kind, id: string, forGood = false): boolean {
    const entry = this.#entries(kind).get(id);
    if (entry === undefined) return false;
    if (kind === "instance") {
      for (const check of this.#checksOf.get(id) ?? []) this.deregister("check", check);
      this.#instances.delete(id);
    } else this.#deleteCheck(id);
    if (forGood && entry.source === "file") {
      this.#removed.set(`${kind}:${id}`, { ...entry, source: "removed" });
      this.#warnRemoved(kind, id);
    }
    this.#changed(kind, id);
    return true;
  }

  /** Records a check's result. Only a change of status is written, and a first result that says why it does not pass. */
  setStatus(id: string, status: Status, output: string): void {
    const check = this.#checks.get(id);
    if (check === undefined) return;
    const explains = !check.hasResult && status !== "passing" && output !== check.output;
    if (check.status !== status || explains) this.#writes.mark(`check:${id}`);
    check.hasResult = true;
    check.status = status;
    check.output = output;
  }

  /** Writes a row again as it is registered, or deletes it if it is not. */
  rewrite(kind: Kind, id: string): void {
    this.#writes.mark(`${kind}:${id}`);
  }

  /** While it holds, changes go to the local table only. It holds at first. */
  hold(holds: boolean): void {
    if (holds) this.#held ??= new Set();
    else {
      for (const key of this.#held ?? []) this.#writes.mark(key);
      this.#held = null;
    }
  }

  /** The ids of an instance's checks; with "", of the node's. */
  checksOf(instance: string): Iterable<string> {
    return this.#checksOf.get(instance) ?? [];
  }

  /** Compares a registration with its row in the catalogue. */
  compare(kind: Kind, id: string): Entry {
    const shown = this.#state.nodes.get(this.self.name);
    const row = (kind === "instance" ? shown?.instances : shown?.checks)?.get(id);
    const own = kind === "instance" ? this.#instanceRecord(id) : this.#checkRecord(id);
    return {
      own: own?.registration ?? null,
      row: row?.registration ?? null,
      isCurrent: own === undefined ? row === undefined : agrees(row, own),
    };
  }

  isNodeCurrent(): boolean {
    return agrees(this.#state.nodes.get(this.self.name)?.record, this.self);
  }

  rewriteNode(): void {
    this.#writes.mark("node");
  }

  /** Resolves when all changes so far are committed. @throws ServiceError; the write is then retried */
  written(): Promise<void> {
    return this.#writes.written();
  }

  close(): void {
    this.#writes.close();
  }

  #entries(kind: Kind): ReadonlyMap<string, Registered<unknown>> {
    return kind === "instance" ? this.#instances : this.#checks;
  }

  /** Null if the definition changes nothing. */
  #entry<Definition extends { readonly id: string }>(
    kind: Kind,
    definition: Definition,
    before: Registered<unknown> | undefined,
    source: Source,
  ): Registered<Definition> | null {
    const text = JSON.stringify(definition);
    const key: Key = `${kind}:${definition.id}`;
    if (source === "file" && JSON.stringify(this.#removed.get(key)?.definition) === text) {
      this.#warnRemoved(kind, definition.id);
      return null;
    }
    if (before?.source === source && JSON.stringify(before.definition) === text) return null;
    this.#removed.delete(key);
    return { definition, registration: randomBytes(8).toString("hex"), source };
  }

  #warnRemoved(kind: Kind, id: string): void {
    this.#log.warn(
      { [kind]: id },
      `the ${kind} was removed although a file defines it; change its definition and reload to register it again`,
    );
  }

  #putCheck(check: OwnCheck): void {
    const { id, instance } = check.definition;
    this.#deleteCheck(id);
    this.#checks.set(id, check);
    this.#checksOf.set(instance, (this.#checksOf.get(instance) ?? new Set<string>()).add(id));
  }

  #deleteCheck(id: string): void {
    const instance = this.#checks.get(id)?.definition.instance ?? "";
    this.#checks.delete(id);
    this.#checksOf.get(instance)?.delete(id);
    if (this.#checksOf.get(instance)?.size === 0) this.#checksOf.delete(instance);
  }

  #changed(kind: Kind, id: string): void {
    this.#writes.mark(`${kind}:${id}`);
    for (const listener of this.#listeners) listener(kind, id);
  }

  #statements(key: Key): Statement[] {
    this.#held?.add(key);
    if (key === "node") return this.#held === null ? [putNode(this.self)] : [];
    const kind = key.startsWith("check:") ? "check" : "instance";
    const id = key.slice(kind.length + 1);
    const entry = this.#entries(kind).get(id) ?? this.#removed.get(key);
    const local: Statement =
      entry === undefined
        ? {
            sql: "DELETE FROM catalog_registrations WHERE kind = ? AND id = ?",
            parameters: [kind, id],
          }
        : {
            sql: "REPLACE INTO catalog_registrations (kind, id, node, registration, source, definition) VALUES (?, ?, ?, ?, ?, ?)",
            parameters: [
              kind,
              id,
              this.self.name,
              entry.registration,
              entry.source,
              JSON.stringify(entry.definition),
            ],
          };
    if (this.#held !== null) return [local];
    const { name } = this.self;
    if (kind === "check") {
      const check = this.#checkRecord(id);
      return [local, ...(check === undefined ? dropCheck(name, id) : [putCheck(check)])];
    }
    const instance = this.#instanceRecord(id);
    return [local, ...(instance === undefined ? dropInstance(name, id) : [putInstance(instance)])];
  }

  #instanceRecord(id: string): InstanceRecord | undefined {
    const node = this.self.name;
    const own = this.#instances.get(id);
    if (own === undefined) return undefined;
    const { definition, registration } = own;
    const shown = definition.tagOverride
      ? this.#state.nodes.get(node)?.instances.get(id)
      : undefined;
    return { ...definition, tags: shown?.tags ?? definition.tags, node, registration };
  }

  #checkRecord(id: string): CheckRecord | undefined {
    const own = this.#checks.get(id);
    if (own === undefined) return undefined;
    const { definition, registration, status, output } = own;
    const { instance, name, notes, probe } = definition;
    const node = this.self.name;
    return { node, id, instance, name, type: probe.type, status, output, notes, registration };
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
