/**
 * Checks and starts clients' requests for live queries and updates of tables. Thousands may come at once, so they count as streams
 * and not as running requests. A stream is also ended if its caller loses permission.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { everything } from "../rights/authenticator.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { ownPrefix } from "../../../core/schema/schema-source.ts";
import { type HeldRights, withCurrentSchema } from "./held-rights.ts";
import { holdStream } from "./held-stream.ts";
import { GuardedSink } from "./guarded-sink.ts";
import type { LiveInfo, LiveSink, LiveStart, LiveSubscription, UpdateSink } from "./live.ts";
import { type NodeService, ServiceError, type Statement } from "./node-service.ts";
import type { ParameterBinder } from "./parameter-binder.ts";
import type { Caller, Permissions, Permitted } from "./permissions.ts";
import { sizeOfStatements } from "./query-rules.ts";
import { isReadable } from "./readable.ts";
import { schemaDigest } from "./schema-digest.ts";

export interface LiveServiceParts {
  readonly node: NodeService;
  readonly permissions: Permissions;
  readonly binder: ParameterBinder;
  readonly held: HeldRights;
}

/** The live query process keeps each statement, and parsing one blocks all other subscriptions. */
const maxStatementLength = 1_000_000;

export class LiveService {
  readonly #parts: LiveServiceParts;

  constructor(parts: LiveServiceParts) {
    this.#parts = parts;
  }

  /** @param left see `signal` of `LiveQueries.subscribe` @throws ServiceError */
  async subscribe(
    caller: Caller,
    asked: Statement,
    start: LiveStart,
    sink: LiveSink,
    left?: AbortSignal,
  ): Promise<LiveSubscription> {
    const { node, binder, held, permissions } = this.#parts;
    if (sizeOfStatements([asked]) > maxStatementLength) throw tooLong();
    if (!isReadable(node)) await node.awaitReadable();
    const statement = binder.bind(asked);
    const check = this.#readCheck(caller, statement);
    const guarded = new GuardedSink(sink, permissions, caller);
    const found = await holdStream(held, check, guarded, (lost) =>
      withCurrentSchema(node, check, ({ inspection, prompt, moderate }, schemaVersion) => {
        const request = {
          statement,
          prompt: moderate ?? prompt,
          reads: readsOf(inspection),
          schemaVersion,
          // An inspection always reflects the schema that is current when it finishes.
          schemaDigest: schemaDigest(node.schema().statements),
          ordered: start.ordered,
        };
        const signal = left === undefined ? lost : AbortSignal.any([lost, left]);
        return node.live.subscribe(request, this.#startOf(caller, start), guarded, signal);
      }),
    );
    return guarded.follows(found);
  }

  /** Joins an existing subscription by its id. @throws ServiceError */
  async resume(
    caller: Caller,
    id: string,
    start: LiveStart,
    sink: LiveSink,
  ): Promise<LiveSubscription> {
    const { node, permissions, held } = this.#parts;
    permissions.access(caller, "token");
    if (!isReadable(node)) await node.awaitReadable();
    const request = await node.live.find(id);
    if (request === null) {
      throw new ServiceError("not_found", `could not find subscription with id ${id}`);
    }
    const check = this.#readCheck(caller, request.statement);
    const guarded = new GuardedSink(sink, permissions, caller);
    const found = await holdStream(held, check, guarded, async () => {
      await check();
      return await node.live.resume(id, this.#startOf(caller, start), guarded);
    });
    return guarded.follows(found);
  }

  #startOf(caller: Caller, start: LiveStart): LiveStart {
    const { admin, read } = this.#parts.permissions.principalOf(caller);
    return { ...start, mayRead: admin ? everything : read };
  }

  /** Reports which rows of a table are written. @param from see `LiveQueries.watch` @throws ServiceError */
  async watch(
    caller: Caller,
    table: string,
    from: number | null,
    sink: UpdateSink,
  ): Promise<LiveSubscription> {
    const { node, permissions, held } = this.#parts;
    if (!isReadable(node)) await node.awaitReadable();
    const statement = { sql: `SELECT 1 FROM ${quoteName(table)}`, parameters: [] };
    const check = async (): Promise<string> => {
      const { inspection } = await permissions.statement(caller, statement, "stream");
      const reads = inspection.type === "statement" ? inspection.reads : [];
      if (reads.length === 1 && reads[0] === foldCase(table)) return reads[0];
      throw noTable(table);
    };
    return await holdStream(held, check, sink, async () => {
      const name = await check().catch((error: unknown) => {
        throw error instanceof ServiceError && error.code === "sql" ? noTable(table) : error;
      });
      return await node.live.watch(name, from, sink);
    });
  }

  /** @throws ServiceError */
  async list(caller: Caller): Promise<readonly LiveInfo[]> {
    this.#parts.permissions.access(caller, "admin");
    return await this.#parts.node.live.list();
  }

  /** A separate method, so that the closure keeps nothing else of the request in memory. */
  #readCheck(caller: Caller, statement: Statement): () => Permitted | Promise<Permitted> {
    return () => this.#parts.permissions.read(caller, statement, "stream");
  }
}

/** The tables that a statement reads; null if unknown. */
function readsOf(inspection: Permitted["inspection"]): readonly string[] | null {
  if (inspection.type === "statement") return inspection.reads;
  return inspection.own ? [ownPrefix] : null;
}

function tooLong(): ServiceError {
  return new ServiceError(
    "refused",
    "live query is too long: the limit is 1000000 characters, including parameters",
    {
      hint: "store long values in a table and join it",
    },
  );
}

function noTable(table: string): ServiceError {
  return new ServiceError("sql", `table not found in schema: ${table}`);
}
