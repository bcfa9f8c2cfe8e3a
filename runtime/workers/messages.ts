/**
 * Messages on the pipe between the main process and an API worker. A worker answers by itself whatever it can read from
 * the database, and asks the main process for the rest (`Asks`).
 */
import type { ApiConfig, NodeConfig, TokenConfig } from "../config/node-config.ts";
import type { ClientTimeouts } from "../http/server/client-timeouts.ts";
import type { ListenerTls } from "../http/server/protocol-sniffer.ts";
import type { Counts } from "../http/server/shared-limits.ts";
import type { CountedMetrics } from "../observe/metrics.ts";
import type { SpanOptions } from "../observe/spans.ts";
import type {
  LiveEvent,
  LiveInfo,
  LiveRequest,
  LiveStart,
  LiveSubscription,
  RowUpdate,
  ShownTables,
} from "../service/live.ts";
import type {
  CanaryOrder,
  MemberInfo,
  NodeService,
  NodeStatus,
  PeersWanted,
  SchemaInfo,
  SchemaPlan,
  SchemaUndoOptions,
  TransactRequest,
} from "../service/node-service.ts";
import type { PlainError, PlainResult } from "../service/result.ts";

export interface WorkerOptions {
  /** The database. */
  readonly path: string;
  /** The configuration at the node's start, which decides whether the API may be open to everybody. */
  readonly config: ApiConfig;
  /** The certificate as the main process has read it: the files may be about to change. */
  readonly tls: ListenerTls | null;
  readonly log: NodeConfig["log"] & { readonly name: string };
  /** Null if tracing is off. */
  readonly spans: SpanOptions | null;
  readonly patience: Partial<ClientTimeouts>;
}

/** Node state that is available without waiting. */
export interface NodeFacts {
  readonly actorId: string;
  readonly unready: string | null;
  readonly clockOffSeconds: number | null;
  readonly schemaDifferingPeers: number;
  /** By address. */
  readonly members: readonly MemberInfo[];
}

export function factsOf(node: NodeService): NodeFacts {
  const { actorId, unready, clockOffSeconds, schemaDifferingPeers = 0 } = node;
  return { actorId, unready, clockOffSeconds, schemaDifferingPeers, members: node.members() };
}

/** Identifies a subscriber within a worker. The worker assigns it. */
export type SinkNumber = number;

export type Found = Omit<LiveSubscription, "stop">;

interface Asked<Given, Got> {
  readonly given: Given;
  readonly got: Got;
}

export interface Asks {
  readonly transact: Asked<
    Omit<TransactRequest, "withdrawal">,
    { readonly result: PlainResult; readonly actorId: string }
  >;
  readonly waitApplied: Asked<Parameters<NodeService["waitApplied"]>, boolean>;
  readonly waitPeers: Asked<
    readonly [version: number, peers: PeersWanted, timeoutMs: number, author?: string],
    { readonly wanted: number; readonly applied: number }
  >;
  readonly facts: Asked<null, NodeFacts>;
  readonly status: Asked<null, NodeStatus>;
  readonly metrics: Asked<null, string>;
  readonly planSchema: Asked<Parameters<NodeService["planSchema"]>[0], SchemaPlan>;
  readonly changeSchema: Asked<Parameters<NodeService["changeSchema"]>, readonly string[]>;
  readonly undoSchema: Asked<SchemaUndoOptions, readonly string[]>;
  readonly adoptRows: Asked<null, readonly string[]>;
  readonly orderCanary: Asked<CanaryOrder, readonly string[]>;
  readonly backup: Asked<string, null>;
  readonly reload: Asked<null, readonly string[]>;
  readonly subscribe: Asked<
    { readonly request: LiveRequest; readonly start: LiveStart; readonly sink: SinkNumber },
    Found
  >;
  readonly resume: Asked<
    { readonly id: string; readonly start: LiveStart; readonly sink: SinkNumber },
    Found
  >;
  readonly watch: Asked<
    { readonly table: string; readonly from: number | null; readonly sink: SinkNumber },
    Found
  >;
  readonly find: Asked<string, LiveRequest | null>;
  readonly list: Asked<null, readonly LiveInfo[]>;
}

export type Ask = {
  [What in keyof Asks]: {
    readonly type: "ask";
    readonly call: number;
    readonly what: What;
    readonly given: Asks[What]["given"];
  };
}[keyof Asks];

/** An event for subscribers. All its recipients share the same object. */
export type Told = LiveEvent | ShownTables | readonly RowUpdate[];

/** A worker's load. */
export interface WorkerUse {
  /** The fraction of a core that its thread has used since the last poll. */
  readonly busy: number;
  readonly readers: number;
  readonly kills: number;
  readonly queries: number;
  readonly counts: Counts;
  /** Null unless metrics were requested. */
  readonly counted: CountedMetrics | null;
}

export type ToMain =
  /** The worker is ready for connections. */
  | { readonly type: "up" }
  | Ask
  /** Cancels a requested transaction if it has not started. */
  | { readonly type: "withdraw"; readonly call: number }
  | {
      readonly type: "trace";
      readonly sink: SinkNumber;
      readonly planes: ReadonlySet<string> | null;
    }
  /** The subscriber has unsubscribed. */
  | { readonly type: "stop"; readonly sink: SinkNumber }
  /** For each subscriber, whether it has fallen behind or caught up. */
  | { readonly type: "pace"; readonly behind: ReadonlyMap<SinkNumber, boolean> }
  /** Acknowledges that all events of this frame were delivered. */
  | { readonly type: "told"; readonly frame: number }
  | { readonly type: "counts"; readonly counts: Counts }
  | { readonly type: "use"; readonly use: WorkerUse };

export type ToWorker =
  | { readonly type: "open"; readonly options: WorkerOptions }
  | { readonly type: "got"; readonly call: number; readonly got: Asks[keyof Asks]["got"] }
  | { readonly type: "failed"; readonly call: number; readonly error: PlainError }
  | { readonly type: "facts"; readonly facts: NodeFacts }
  | { readonly type: "member"; readonly member: MemberInfo }
  | { readonly type: "schema"; readonly schema: SchemaInfo }
  | { readonly type: "tokens"; readonly tokens: readonly TokenConfig[] }
  | { readonly type: "certificate"; readonly tls: ListenerTls }
  | { readonly type: "level"; readonly level: NodeConfig["log"]["level"] }
  | {
      readonly type: "elsewhere";
      readonly counts: Counts;
      readonly readers: number;
      /** The limit for all processes together. */
      readonly mostReaders: number;
    }
  | {
      readonly type: "tell";
      readonly frame: number;
      readonly told: readonly (readonly [Told, readonly SinkNumber[]])[];
    }
  | { readonly type: "lines"; readonly sink: SinkNumber; readonly lines: readonly string[] }
  | { readonly type: "end"; readonly sink: SinkNumber; readonly error: PlainError }
  /** Polls the worker's load. @param counted include its metrics. @param isScraped the poll is for a metrics scrape. */
  | { readonly type: "look"; readonly counted: boolean; readonly isScraped: boolean }
  | { readonly type: "readerTooLarge"; readonly pid: number }
  | { readonly type: "closeAfterAnswer"; readonly connections: number }
  | { readonly type: "close"; readonly graceMs: number };
