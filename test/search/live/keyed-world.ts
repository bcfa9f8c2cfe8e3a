/**
 * Live queries that are followed by key, over tables whose few values make most writes matter to most queries. Each
 * transaction writes several tables, so that rows on one path change together. An overlay comes and goes.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { actorId } from "../../../core/base/ids.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { LiveProcess } from "../../../runtime/engine/live/host/live-process.ts";
import type { RunLimits } from "../../../runtime/engine/live/process/limits.ts";
import { cellsOf } from "../../../runtime/engine/live/process/scheduling/query-runner.ts";
import { CurrentOverlay, type Overlay } from "../../../runtime/engine/readers/overlay.ts";
import { ReadConnection } from "../../../runtime/engine/readers/read-connection.ts";
import { SqlInspector } from "../../../runtime/engine/rights/sql-inspector.ts";
import type { LiveInfo } from "../../../runtime/engine/service/live.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { ChangeListeners, listenTo } from "../../../runtime/engine/writer/change-listeners.ts";
import { inThread } from "../../support/live-in-thread.ts";
import { Subscriber } from "./subscriber.ts";
import { alwaysReadable } from "../../support/always-readable.ts";

const settleMs = 20_000;

export class KeyedWorld {
  readonly #folder = mkdtempSync(join(tmpdir(), "patina-keys-"));
  readonly store: SqliteStore;
  readonly #other: SqliteStore;
  readonly #inspector: SqlInspector;
  readonly #reader: ReadConnection;
  readonly #overlay = new CurrentOverlay();
  readonly #listeners: ChangeListeners = new ChangeListeners((order) => {
    listenTo(this.store, order, {
      take: (...report) => {
        if (this.#heldReports === null) this.#listeners.take(...report);
        else this.#heldReports.push(() => this.#listeners.take(...report));
      },
    });
  });
  #heldReports: (() => void)[] | null = null;
  readonly #live: LiveProcess;
  readonly #clients = new Map<string, { readonly sql: string; readonly client: Subscriber }>();
  #wallMs = 1_780_000_000_000;
  /** What was done, to be read when something is wrong. */
  readonly story: string[] = [];

  /** @param readers as of `inThread`. */
  constructor(schema: readonly string[], readers = 0, limits?: RunLimits) {
    const path = join(this.#folder, "a.db");
    const options = { schema: [...schema], synchronous: "off" } as const;
    this.store = new SqliteStore({ ...options, path, actor: actorId("a".repeat(32)) });
    this.#other = new SqliteStore({ ...options, path: ":memory:", actor: actorId("b".repeat(32)) });
    this.#inspector = new SqlInspector(() => schema);
    this.#reader = new ReadConnection(path, 1024);
    this.#live = new LiveProcess({
      node: {
        ...alwaysReadable,
        onChange: (changed, wish = { tables: null }) => this.#listeners.add(changed, wish),
        schema: () => ({ statements: schema, hash: "", tables: [], version: 0 }),
        onSchema: () => () => {},
      },
      path,
      logPath: null,
      keepMs: 600_000,
      logBytes: 1e9,
      overlay: this.#overlay,
      start: inThread(readers, limits),
    });
  }

  close(): void {
    this.#live.abandon();
    this.#inspector.close();
    this.#reader.close();
    this.store.close();
    this.#other.close();
    rmSync(this.#folder, { recursive: true });
  }

  /** A query with ORDER BY must have no ties. */
  async follow(sql: string, parameters: readonly Value[] = []): Promise<Subscriber> {
    const found = this.#inspector.inspect(sql);
    if (found.type !== "statement") throw new Error(`${sql}: ${JSON.stringify(found)}`);
    const ordered = / ORDER BY [^()]*$/.test(sql);
    const client = new Subscriber(ordered);
    const request = { statement: { sql, parameters }, reads: found.reads, schemaVersion: 0 };
    const start = { from: null, skipRows: false, ordered, versions: false };
    const { id } = await this.#live.subscribe({ ...request, prompt: true, ordered }, start, client);
    let next = 0;
    const literal = (): string => JSON.stringify(parameters[next++]).replaceAll('"', "'");
    this.#clients.set(id, { sql: sql.replaceAll("?", literal), client });
    return client;
  }

  write(statements: readonly string[], isElsewhere = false): void {
    this.story.push(`${isElsewhere ? "elsewhere: " : ""}${statements.join("; ")}`);
    (isElsewhere ? this.#other : this.store).commitSql((this.#wallMs += 7), [...statements]);
  }

  /** Each of the two databases gets what the other has written. */
  merge(): void {
    this.story.push("merge");
    for (const [from, to] of [
      [this.#other, this.store],
      [this.store, this.#other],
    ] as const) {
      const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
      const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
      to.receive(this.#wallMs, chunks, overwritten);
    }
  }

  /** Both databases purge their deleted rows. */
  purge(): void {
    this.merge();
    this.story.push("purge");
    const stable = this.store.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    const era = this.store.collection.era + 1;
    for (const store of [this.store, this.#other]) {
      store.keepCollection({ era, stable, members: [], free: true, erases: true, agreed: null });
      while (store.forgetDead(100));
    }
  }

  overlay(overlay: Overlay | null): void {
    this.story.push(`overlay: ${JSON.stringify(overlay?.tables)}`);
    this.#overlay.set(overlay);
  }

  /** Keeps the store's reports from the live queries. @returns a function that passes them on. */
  holdReports(): () => void {
    const held: (() => void)[] = [];
    this.#heldReports = held;
    return () => {
      this.#heldReports = null;
      for (const report of held) report();
    };
  }

  /** Waits until all changes are sent. @throws Error that says what a client has, and what it should have. */
  async check(): Promise<readonly LiveInfo[]> {
    const infos = await this.#settle();
    for (const { sql, client } of this.#clients.values()) {
      const wrong = client.problem ?? client.ended?.message;
      if (wrong !== undefined) throw new Error(`${sql}\n${wrong}`);
      const [told, fresh] = [client.rows.map(({ cells }) => cells), this.#fresh(sql)];
      const [a, b] = client.ordered ? [told, fresh] : [told.toSorted(), fresh.toSorted()];
      if (a.join(" ") !== b.join(" "))
        throw new Error(`${sql}\nhas   ${a.join(" ")}\nnot   ${b.join(" ")}`);
    }
    return infos;
  }

  #fresh(sql: string): string[] {
    this.#reader.beginFor(sql, this.#overlay.value);
    const rows = this.#reader.prepare(sql).raw().safeIntegers().all() as unknown[][];
    this.#reader.end();
    return rows.map(cellsOf);
  }

  async #settle(): Promise<readonly LiveInfo[]> {
    const untilMs = performance.now() + settleMs;
    while (performance.now() < untilMs) {
      await new Promise((resolve) => setImmediate(resolve));
      const infos = await this.#live.list();
      const isSent = ({ id, lagSeconds, change }: LiveInfo): boolean => {
        const client = this.#clients.get(id)?.client;
        return client?.problem !== null || (lagSeconds === 0 && change === client.change);
      };
      if (infos.every(isSent)) return infos;
    }
    throw new Error("some client is not told all");
  }
}
