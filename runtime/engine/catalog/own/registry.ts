/**
 * The instances and checks that are registered at this node. They are the truth about this node's rows in the
 * catalog, which others may reap and a rebuild may lose. A change takes effect here at once, and `own-rows.ts` writes it.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "../../observe/logger.ts";
import { ServiceError } from "../../service/node-service.ts";
import { whyNotInDns } from "../dns-names.ts";
import type { NodeRecord, Status } from "../records.ts";
import {
  type Definitions,
  type Kind,
  type Own,
  type OwnCheck,
  type OwnInstance,
  type Registered,
  type Source,
  splitKey,
} from "./definitions.ts";
import { type OwnOptions, OwnRows } from "./own-rows.ts";
import { type StoredRow, storedRowOf } from "./stored.ts";
import { isDelay } from "../write-behind.ts";
import { endsWithin } from "../../../base/process/ends-within.ts";

/** Bounds the writes for one check's heartbeats. Across a restart its TTL may end this much too early. */
const renewEveryMs = 1000;

/** A client's change that is not committed yet. */
interface Attempt {
  readonly steps: { key: string; before: Own | undefined; after: Own | undefined }[];
  refusal: Error | null;
}

export class Registry {
  readonly self: NodeRecord;
  readonly rows: OwnRows;
  readonly #log: Logger;
  readonly #instances = new Map<string, OwnInstance>();
  readonly #checks = new Map<string, OwnCheck>();
  /** The ids of each instance's checks. */
  readonly #checksOf = new Map<string, Set<string>>();
  readonly #removed = new Map<string, Own>();
  readonly #listeners = new Set<(kind: Kind, id: string) => void>();
  /** Oldest first. */
  readonly #attempts = new Set<Attempt>();
  #recording: Attempt | null = null;
  /** Why registrations are refused; null if they are not. */
  conflict: string | null = null;

  constructor(options: OwnOptions) {
    this.self = options.self;
    this.#log = options.log;
    this.rows = new OwnRows(options, {
      instances: this.#instances,
      checks: this.#checks,
      find: (kind, id) => this.#find(kind, id),
      awaited: () => Array.from(this.#attempts, ({ steps }) => steps.map(({ key }) => key)),
      undo: (keys, why) => this.#undo(new Set(keys), why),
    });
  }

  get instances(): ReadonlyMap<string, OwnInstance> {
    return this.#instances;
  }

  get checks(): ReadonlyMap<string, OwnCheck> {
    return this.#checks;
  }

  /** The instances that a file defines, but that were removed for good. */
  get removedInstances(): OwnInstance[] {
    return [...this.#removed.values()].filter((own): own is OwnInstance => !("status" in own));
  }

  /** Listens for registrations that are added, replaced or removed. Returns a function that unsubscribes. */
  onChange(listener: (kind: Kind, id: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Takes over a registration of the last run. */
  load(kind: Kind, own: Own): void {
    this.#put(kind, own.definition.id, own);
  }

  /**
   * Runs a client's calls of `register` and `deregister`, and resolves when they are committed or `waitMs` is over.
   * @throws ServiceError; if the schema has refused a row, nothing has changed
   */
  async attempt<T>(change: () => T, waitMs: number): Promise<{ result: T; isCommitted: boolean }> {
    const attempt: Attempt = { steps: [], refusal: null };
    let result: T;
    try {
      this.#recording = attempt;
      result = change();
    } finally {
      this.#recording = null;
    }
    this.#attempts.add(attempt);
    const isCommitted = await endsWithin(this.rows.written(), waitMs)
      .catch((error: ServiceError) =>
        isDelay(error) || error.code === "disk_full" ? false : Promise.reject(error),
      )
      .finally(() => this.#attempts.delete(attempt));
    if (attempt.refusal !== null) throw attempt.refusal;
    return { result, isCommitted };
  }

  /** What the local table has once everything is written. */
  storedRows(): StoredRow[] {
    const all = [...this.#instances.values(), ...this.#checks.values(), ...this.#removed.values()];
    return all.map((own) =>
      storedRowOf(this.self.name, "status" in own ? "check" : "instance", own),
    );
  }

  /**
   * Adds or replaces instances and checks. A check that is registered again keeps its status, and its TTL starts anew.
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
      const entry = this.#entry("instance", definition, source);
      if (entry !== null) {
        const isNew = !isDeepStrictEqual(
          this.#instances.get(definition.id)?.definition,
          definition,
        );
        this.#change("instance", definition.id, entry);
        const why = isNew ? whyNotInDns(definition) : null;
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
      const entry = this.#entry("check", definition, source);
      if (entry === null) continue;
      if (before !== undefined && before.definition.instance !== definition.instance) {
        this.#log.warn(
          { check: definition.id, from: before.definition.instance, to: definition.instance },
          "a check has replaced another instance's check of the same id; give each its own id",
        );
      }
      this.#change("check", definition.id, {
        ...entry,
        status: before?.status ?? definition.status,
        output: before?.output ?? "",
        hasResult: before?.hasResult === true && isDeepStrictEqual(before.definition, definition),
        renewedAtMs: Date.now(),
      });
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
      if (!named.has(key)) this.#change(...splitKey(key), undefined);
    }
  }

  /**
   * Removes a check, or an instance with its checks. One from a file returns with the next reload, unless `forGood`.
   * @returns false if there is none with this id
   */
  deregister(kind: Kind, id: string, forGood = false): boolean {
    const entry = this.#entries(kind).get(id);
    if (entry === undefined) return false;
    for (const check of kind === "instance" ? this.checksOf(id) : [])
      this.deregister("check", check);
    const staysOut = forGood && entry.source === "file";
    if (staysOut) this.#warnRemoved(kind, id);
    this.#change(kind, id, staysOut ? { ...entry, source: "removed" } : undefined);
    return true;
  }

  /** Records a check's result. Only a change of status is written, and a first result that says why it does not pass. */
  setStatus(id: string, status: Status, output: string): void {
    const check = this.#checks.get(id);
    if (check === undefined) return;
    const explains = !check.hasResult && status !== "passing" && output !== check.output;
    if (check.status !== status || explains) this.rows.mark("check", id);
    check.hasResult = true;
    check.status = status;
    check.output = output;
  }

  /** Records that a check's TTL starts anew. */
  renew(id: string): void {
    const check = this.#checks.get(id);
    if (check === undefined || Math.abs(Date.now() - check.renewedAtMs) < renewEveryMs) return;
    check.renewedAtMs = Date.now();
    this.rows.markHeartbeat(id);
  }

  /** The ids of an instance's checks; with "", of the node's. */
  checksOf(instance: string): Iterable<string> {
    return this.#checksOf.get(instance) ?? [];
  }

  #find(kind: Kind, id: string): Own | undefined {
    return this.#entries(kind).get(id) ?? this.#removed.get(`${kind}:${id}`);
  }

  #entries(kind: Kind): ReadonlyMap<string, Own> {
    return kind === "instance" ? this.#instances : this.#checks;
  }

  /** A new registration for the definition; null if it comes from a file and is unchanged. */
  #entry<Definition extends { readonly id: string }>(
    kind: Kind,
    definition: Definition,
    source: Source,
  ): Registered<Definition> | null {
    const before = this.#find(kind, definition.id);
    const isRepeated = source === "file" && before?.source !== "api";
    if (isRepeated && isDeepStrictEqual(before?.definition, definition)) {
      if (before?.source === "removed") this.#warnRemoved(kind, definition.id);
      return null;
    }
    return { definition, registration: randomBytes(8).toString("hex"), source };
  }

  #warnRemoved(kind: Kind, id: string): void {
    this.#log.warn(
      { [kind]: id },
      `the ${kind} was removed although a file defines it; change its definition and reload to register it again`,
    );
  }

  #put(kind: Kind, id: string, own: Own | undefined): void {
    this.#removed.delete(`${kind}:${id}`);
    if (kind === "check") this.#deleteCheck(id);
    else this.#instances.delete(id);
    if (own === undefined) return;
    if (own.source === "removed") this.#removed.set(`${kind}:${id}`, own);
    else if ("status" in own) {
      const { instance } = own.definition;
      this.#checks.set(id, own);
      this.#checksOf.set(instance, (this.#checksOf.get(instance) ?? new Set<string>()).add(id));
    } else this.#instances.set(id, own);
  }

  #deleteCheck(id: string): void {
    const instance = this.#checks.get(id)?.definition.instance ?? "";
    this.#checks.delete(id);
    this.#checksOf.get(instance)?.delete(id);
    if (this.#checksOf.get(instance)?.size === 0) this.#checksOf.delete(instance);
  }

  #change(kind: Kind, id: string, after: Own | undefined): void {
    this.#recording?.steps.push({ key: `${kind}:${id}`, before: this.#find(kind, id), after });
    this.#put(kind, id, after);
    this.rows.mark(kind, id);
    for (const listener of this.#listeners) listener(kind, id);
  }

  #undo(keys: ReadonlySet<string>, why: Error): boolean {
    const refused = [...this.#attempts].filter(({ steps }) =>
      steps.some(({ key }) => keys.has(key)),
    );
    for (const attempt of refused) {
      attempt.refusal = why;
      this.#attempts.delete(attempt);
    }
    for (const { key, before, after } of refused.flatMap(({ steps }) => steps).reverse()) {
      const [kind, id] = splitKey(key);
      // What a reload, a removal or a check's result has changed meanwhile stays.
      if (this.#find(kind, id) !== after) continue;
      if (before !== undefined && "status" in before) {
        const { instance } = before.definition;
        if (instance !== "" && !this.#instances.has(instance)) continue;
        const { status, output } = this.#checks.get(id) ?? before;
        Object.assign(before, { status, output });
      }
      if (before === undefined) this.deregister(kind, id);
      else this.#change(kind, id, before);
    }
    return refused.length > 0;
  }
}
