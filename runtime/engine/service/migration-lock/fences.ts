/** Keeps the fence: the tables that a migration on any node is changing. This node's clients must wait for those tables. */
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { tablesOf } from "../../../../core/schema/schema-difference.ts";
import {
  type SchemaInfo,
  ServiceError,
  type TransactRequest,
  type TransactResult,
  type Withdrawal,
} from "../node-service.ts";
import { fencedCode, fencedMessage } from "../../store/database/fence.ts";
import type { OwnHeads } from "../../../../core/migration-lock/port.ts";
import { limitedWait } from "../locks/limited-wait.ts";
import { lockTimeout } from "../transaction-error.ts";
import { machineMs } from "../../../base/process/clock.ts";
import type { Claim } from "./claim.ts";

const tablePrefix = "table ";
/** A name with this prefix fences no table, and only says which session is migrating. */
const sessionPrefix = "session ";

export function fenceNames({ tables, session }: Claim): string[] {
  return [
    ...Array.from(tables, (id) => tablePrefix + id),
    ...(session === null ? [] : [`${sessionPrefix}${session.id} (${session.describe()})`]),
  ];
}

function isFenced(result: TransactResult): boolean {
  return result.type === "failed" && result.error.sqlite === fencedCode;
}

const idsByName = memoizeWeakly(
  ({ statements }: SchemaInfo) =>
    new Map(tablesOf(statements).map((table) => [foldCase(table.name), idOf(table)])),
);

/** The migration lock, as a member that has granted it sees it. */
export interface OpenMigrationLock {
  readonly node: string;
  /** Null for an operator's command. */
  readonly session: number | null;
  /** The node and the session, in words. */
  readonly who: string;
  /** The ids of the fenced tables. */
  readonly tables: readonly string[];
  readonly forMs: number;
}

interface FencedWriter {
  /** Whether a migration runs in the writer, or is kept open there for its next statement. */
  readonly hasMigration: boolean;
  transact(request: TransactRequest): Promise<TransactResult>;
  readonly fence: {
    set(tables: readonly string[]): Promise<{
      readonly heads: OwnHeads;
      readonly mergedMs: readonly (readonly [table: string, atMs: number])[];
    }>;
    interruptMigration(): void;
  };
}

export class Fences {
  /** The name of the other node that holds the migration lock; null if none has. */
  holder: string | null = null;
  /** Counts the changes of the fence, so that a blocked transaction can wait for the next one (see `changed`). */
  generation = 0;
  readonly #writer: FencedWriter;
  readonly #ownName: string;
  #names: ReadonlySet<string> = new Set();
  /** Since when each of the holder's sessions has held the migration lock; under null, an operator's command. */
  #sinceMs: ReadonlyMap<number | null, number> = new Map();
  readonly #waiting = new Set<() => void>();

  constructor(writer: FencedWriter, ownName: string) {
    this.#writer = writer;
    this.#ownName = ownName;
  }

  /** Replaces the fence with `names` (see `fenceNames`). Resolves with this node's last versions once the writer enforces it. */
  async set(holder: string | null, names: readonly string[]): Promise<OwnHeads> {
    const earlier = holder === this.holder && this.#names.size > 0 ? this.#sinceMs : undefined;
    this.holder = holder;
    this.#names = new Set(names);
    this.generation++;
    const sessions = this.#named(sessionPrefix).map((text) => Number.parseInt(text, 10));
    this.#sinceMs = new Map(
      [...sessions, this.#blockingSession()].map((id) => [id, earlier?.get(id) ?? machineMs()]),
    );
    // Another node holds the migration lock, so interrupt any migration that still runs here. Its versions must not be reported.
    if (holder !== null) this.catchUp();
    const fenced = this.confirm();
    for (const wake of this.#waiting) wake();
    return (await fenced).heads;
  }

  /** When other nodes' writes last changed each table here, as `machineMs` times by folded name. @throws TransactionError */
  async mergedMs(signal: AbortSignal): Promise<Map<string, number>> {
    return new Map((await this.limited(this.confirm(), Infinity, signal)).mergedMs);
  }

  /** Resolves when the writer has the fence, and has run all that was sent before. */
  confirm(): ReturnType<FencedWriter["fence"]["set"]> {
    return this.#writer.fence.set(this.#named(tablePrefix));
  }

  catchUp(): void {
    this.#writer.fence.interruptMigration();
  }

  /** Null if no client migrates. */
  get migrationLock(): OpenMigrationLock | null {
    if (this.#names.size === 0) return null;
    const node = this.holder ?? this.#ownName;
    const session = this.#blockingSession();
    const who = this.describeSession(session) ?? `node ${node}`;
    const tables = this.#named(tablePrefix);
    const forMs = machineMs() - (this.#sinceMs.get(session) ?? machineMs());
    return { node, session, who, tables, forMs };
  }

  /**
   * Chooses the session that messages name as the blocker: the first that has fenced tables, or else the first of all. (A node's
   * sessions share its migration lock, and some only wait or hold an advisory lock.) `fenceNames` lists each session after its
   * tables.
   */
  #blockingSession(): number | null {
    const names = [...this.#names];
    const firstTable = names.findIndex((name) => name.startsWith(tablePrefix));
    const name = names.find((one, i) => i > firstTable && one.startsWith(sessionPrefix));
    return name === undefined ? null : Number.parseInt(name.slice(sessionPrefix.length), 10);
  }

  /** Null unless this session holds the migration lock. */
  describeSession(id: number | null): string | null {
    const text = this.#named(sessionPrefix).find((one) => one.startsWith(`${id} `));
    return text === undefined ? null : `session ${text} on node ${this.holder ?? this.#ownName}`;
  }

  #named(prefix: string): string[] {
    return [...this.#names].flatMap((name) =>
      name.startsWith(prefix) ? name.slice(prefix.length) : [],
    );
  }

  /** Resolves once the fence is no longer that of this generation. @throws TransactionError */
  async changed(generation: number, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    if (generation !== this.generation) return;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    this.#waiting.add(wake);
    await this.limited(promise, timeoutMs, signal).finally(() => this.#waiting.delete(wake));
  }

  /** @param timeoutMs may be Infinity @throws TransactionError at the timeout, or when the signal aborts */
  limited<T>(wait: Promise<T>, timeoutMs: number, signal?: AbortSignal): Promise<T> {
    return limitedWait(wait, timeoutMs, signal, () => lockTimeout(this.hint));
  }

  get hint(): string {
    const node = this.holder === null ? "this node" : `node ${this.holder}`;
    const session = this.migrationLock?.session;
    const place = session ? `${node}, in session ${session}` : node;
    return `a migration is running on ${place}; try again when it has ended`;
  }

  /** Runs a one-request transaction, waiting while it is fenced. Longer transactions wait by themselves, since they hold locks. */
  async transact(request: TransactRequest, schema: SchemaInfo): Promise<TransactResult> {
    const { timeoutMs, atFence } = request;
    const untilMs = machineMs() + (timeoutMs ?? Infinity);
    let fence = typeof atFence === "number" ? atFence : null;
    for (let next = request; ; ) {
      if (fence !== null) {
        const error = await this.#awaitChange(fence, untilMs, request.withdrawal);
        if (error !== null) return { type: "failed", statement: 0, error, seconds: 0, fence };
        next = { ...request, timeoutMs: timeoutMs === null ? null : untilMs - machineMs() };
      }
      fence = this.generation;
      const result = this.#failEarly(request, schema) ?? (await this.#writer.transact(next));
      if (result.type === "committed" || !isFenced(result)) return result;
      if (request.replay || atFence === "fail") return { ...result, fence };
    }
  }

  /**
   * The writer would fail a write to a fenced table only once the migration lets it run. Until then the write would count as waiting
   * for the writer, and many such writes would keep out those to other tables.
   */
  #failEarly({ tables }: TransactRequest, schema: SchemaInfo): TransactResult | null {
    if (this.#names.size === 0 || this.holder !== null) return null;
    const isFencedTable = (name: string): boolean =>
      this.#names.has(tablePrefix + idsByName(schema).get(foldCase(name)));
    const table = tables?.find(isFencedTable);
    if (table === undefined || !this.#writer.hasMigration) return null;
    const error = new ServiceError("sql", fencedMessage(table), { sqlite: fencedCode });
    return { type: "failed", statement: 0, error, seconds: 0 };
  }

  /** @returns why the transaction must not run; null if it may */
  async #awaitChange(
    generation: number,
    untilMs: number,
    withdrawal?: Withdrawal,
  ): Promise<ServiceError | null> {
    if (withdrawal?.why) return withdrawal.why;
    const withdrawn = new AbortController();
    if (withdrawal !== undefined) withdrawal.withdrawn = () => withdrawn.abort();
    try {
      await this.changed(generation, untilMs - machineMs(), withdrawn.signal);
      return null;
    } catch {
      const message = "a table is locked by a migration";
      return withdrawal?.why ?? new ServiceError("timeout", message, { hint: this.hint });
    }
  }
}
