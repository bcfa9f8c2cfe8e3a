/**
 * Messages on the pipe between the main process and an API worker. A worker answers by itself whatever it can read from
 * the database, and asks the main process for the rest (`MainCalls`).
 */
import type { ApiConfig, NodeConfig, TokenConfig } from "../../engine/config/node-config.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Answer, Question } from "../../engine/service/agreement-service.ts";
import type { ClientTimeouts } from "../common/client-timeouts.ts";
import type { TlsPem } from "../common/server-tls.ts";
import type { Counts } from "../common/shared-limits.ts";
import type { CountedMetrics } from "../../engine/observe/metrics.ts";
import type { SpanOptions } from "../../engine/observe/spans.ts";
import type {
  LiveEvent,
  LiveQueries,
  LiveRequest,
  LiveStart,
  LiveSubscription,
  RowUpdate,
  ShownTables,
} from "../../engine/service/live.ts";
import type {
  MemberInfo,
  NodeService,
  SchemaInfo,
  TransactRequest,
} from "../../engine/service/node-service.ts";
import type { PlainError, PlainResult } from "../../engine/service/result.ts";
import type { Call, Reply } from "../../base/process/rpc.ts";
import type { TokenUses } from "../../engine/rights/token-uses.ts";
import type { Overlay } from "../../engine/readers/overlay.ts";

export interface WorkerOptions {
  readonly path: string;
  /** The configuration at the node's start. */
  readonly config: ApiConfig;
  /** Whether the API may serve clients without a token while no API token exists. */
  readonly mayBeOpen: boolean;
  /** The certificate as the main process has read it: the files may be about to change. */
  readonly tls: TlsPem | null;
  readonly log: NodeConfig["log"] & { readonly name: string };
  /** The options for exporting spans; null if tracing is off. */
  readonly spans: SpanOptions | null;
  readonly timeouts: Partial<ClientTimeouts>;
}

/** The properties of `NodeService` that are read synchronously. A worker keeps a copy, which the main process updates. */
export interface NodeFacts {
  readonly actorId: string;
  readonly unready: string | null;
  readonly unreadable: string | null;
  readonly clockOffSeconds: number | null;
  readonly sheds: boolean;
  readonly schemaDifferingPeers: number;
  readonly catalogFailure: string | null;
  readonly group: Group | null;
  /** The cluster's members, sorted by address. */
  readonly members: readonly MemberInfo[];
}

export function factsOf(node: NodeService): NodeFacts {
  return {
    actorId: node.actorId,
    unready: node.unready,
    unreadable: node.unreadable,
    clockOffSeconds: node.clockOffSeconds,
    sheds: node.sheds,
    schemaDifferingPeers: node.schemaDifferingPeers,
    catalogFailure: node.catalogFailure,
    group: node.agreement.group,
    members: node.members(),
  };
}

/** Identifies a subscriber within a worker. The worker assigns it. */
export type SinkNumber = number;

export type Found = Omit<LiveSubscription, "stop">;

/** The calls that differ from those of `NodeService`, because callbacks and errors cannot cross the pipe. */
export interface AdaptedCalls extends Pick<LiveQueries, "find" | "list"> {
  /** @param ticket names the transaction in a `withdraw` message */
  transact(
    request: Omit<TransactRequest, "withdrawal">,
    ticket: number,
  ): Promise<{ readonly result: PlainResult; readonly actorId: string }>;
  facts(): NodeFacts;
  /** The metrics of the whole node, in Prometheus' text format. */
  metrics(): Promise<string>;
  subscribe(request: LiveRequest, start: LiveStart, sink: SinkNumber): Promise<Found>;
  resume(id: string, start: LiveStart, sink: SinkNumber): Promise<Found>;
  watch(table: string, from: number | null, sink: SinkNumber): Promise<Found>;
}

/** What a worker may call in the main process: the adapted calls, and every other method of the node unchanged. */
export type MainCalls = AdaptedCalls & Required<Omit<NodeService, keyof AdaptedCalls>>;

/** An event for subscribers. All its recipients share the same object. */
export type SinkEvent = LiveEvent | ShownTables | readonly RowUpdate[];

export interface WorkerUse {
  /** The fraction of a core that its thread has used since the last poll. */
  readonly busy: number;
  readonly readers: number;
  readonly kills: number;
  readonly queries: number;
  readonly counts: Counts;
  /** The worker's metrics; null unless they were requested. */
  readonly metrics: CountedMetrics | null;
}

export type ToMain =
  /** The worker is ready for connections. */
  | { readonly type: "up" }
  | Call<MainCalls>
  | Question
  /** Cancels a requested transaction if it has not started, or with `interrupts` even then. */
  | { readonly type: "withdraw"; readonly ticket: number; readonly interrupts?: boolean }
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
  | { readonly type: "delivered"; readonly frame: number }
  | { readonly type: "counts"; readonly counts: Counts }
  /** Sent before each `use` that has metrics. */
  | { readonly type: "tokenUses"; readonly uses: TokenUses }
  | { readonly type: "use"; readonly use: WorkerUse };

export type ToWorker =
  | { readonly type: "open"; readonly options: WorkerOptions }
  | Reply<PlainError>
  | Answer
  | { readonly type: "facts"; readonly facts: NodeFacts }
  | { readonly type: "member"; readonly member: MemberInfo }
  | { readonly type: "schema"; readonly schema: SchemaInfo }
  | { readonly type: "overlay"; readonly overlay: Overlay | null }
  | { readonly type: "tokens"; readonly tokens: readonly TokenConfig[] }
  /** Makes the tokens of open requests count as used now, before the next poll is answered. */
  | { readonly type: "noteOpenRequests" }
  | { readonly type: "certificate"; readonly tls: TlsPem }
  | { readonly type: "level"; readonly level: NodeConfig["log"]["level"] }
  | {
      // The requests, connections and readers of all other processes, which count against the limits that they share.
      readonly type: "elsewhere";
      readonly counts: Counts;
      readonly readers: number;
      /** The limit on reader processes, for all processes together. */
      readonly maxReaders: number;
    }
  | {
      readonly type: "deliver";
      readonly frame: number;
      readonly events: readonly (readonly [SinkEvent, readonly SinkNumber[]])[];
    }
  | { readonly type: "lines"; readonly sink: SinkNumber; readonly lines: readonly string[] }
  | { readonly type: "end"; readonly sink: SinkNumber; readonly error: PlainError }
  /** Polls the worker's load. @param isScraped the poll is for a metrics scrape. */
  | { readonly type: "poll"; readonly wantsMetrics: boolean; readonly isScraped: boolean }
  | { readonly type: "readerTooLarge"; readonly pid: number }
  /** Closes this many connections after their next response, so that their clients reconnect to another process. */
  | { readonly type: "closeAfterAnswer"; readonly connections: number }
  | { readonly type: "close"; readonly graceMs: number };
